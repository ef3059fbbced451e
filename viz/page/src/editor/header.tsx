/** The file, undo and save, and what went wrong. */

import type { Recipe, View } from "./data.ts";
import type { Editor } from "./editor.ts";

function status({ is_on_disk, has_edits, picture_path }: Recipe): string {
  if (has_edits) return "has unsaved edits";
  return is_on_disk ? `is saved; its picture is ${picture_path}` : "is not saved yet";
}

export function Header({ editor, view: { recipe } }: { editor: Editor; view: View }) {
  return (
    <header>
      <h1>{recipe.path}</h1>
      <p role="status">{status(recipe)}</p>
      <button
        type="button"
        disabled={!recipe.can_undo}
        onClick={() => editor.act({ kind: "undo" })}
      >
        Undo
      </button>
      <button
        type="button"
        disabled={!recipe.can_redo}
        onClick={() => editor.act({ kind: "redo" })}
      >
        Redo
      </button>
      <button type="button" class="primary" onClick={() => editor.save()}>
        Save
      </button>
    </header>
  );
}

export function Notices({ editor }: { editor: Editor }) {
  const { isStopped, refusal, view } = editor;
  if (isStopped) {
    return (
      <div class="notice" role="alert">
        <p>
          raftlens has stopped, so your last action had no effect.
          {view && ` To keep the earlier edits, copy this recipe to ${view.recipe.path}:`}
        </p>
        {view && <textarea readOnly rows={6} aria-label="Last recipe" value={view.recipe.text} />}
      </div>
    );
  }
  if (!refusal) return null;

  return (
    <div class="notice" role="alert">
      <p>{refusal.message}</p>
      {refusal.is_changed_on_disk && (
        <p>
          <button type="button" onClick={() => editor.act({ kind: "reload" })}>
            Load the file
          </button>{" "}
          Undo then brings your version back, and Save replaces the file with it.
        </p>
      )}
    </div>
  );
}
