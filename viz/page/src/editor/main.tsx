/** The editor of charts: the call tree, the chart, and the selected step. */

import { render } from "preact";
import { ChartPane } from "./chart.tsx";
import { Editor } from "./editor.ts";
import { Header, Notices } from "./header.tsx";
import { Search } from "./search.tsx";
import { RecipeText, StepPane } from "./step.tsx";
import { Tree } from "./tree.tsx";

function App({ editor }: { editor: Editor }) {
  const { view } = editor;
  if (!view) return <Notices editor={editor} />;

  return (
    <>
      <Header editor={editor} view={view} />
      <main aria-busy={editor.pending > 0}>
        <Notices editor={editor} />
        <section class="calls" aria-label="Calls">
          <Search editor={editor} />
          <Tree editor={editor} view={view} />
        </section>
        <ChartPane editor={editor} view={view} />
        <section class="side" aria-label="Selected step">
          <StepPane editor={editor} view={view} />
          <RecipeText editor={editor} text={view.recipe.text} />
        </section>
      </main>
    </>
  );
}

function handleShortcut(editor: Editor, event: KeyboardEvent) {
  const letter = event.key.toLowerCase();
  const isCommand = event.ctrlKey || event.metaKey;
  const isInField =
    event.target instanceof Element && event.target.matches("textarea, [type=text]");

  if (isCommand && letter === "s") {
    editor.save();
  } else if (isCommand && (letter === "z" || letter === "y") && !editor.isTyping) {
    // While it has new text, a field has its own undo.
    editor.act({ kind: letter === "y" || event.shiftKey ? "redo" : "undo" });
  } else if (letter === "/" && !isCommand && !isInField) {
    document.getElementById("search")?.focus();
  } else {
    return;
  }
  event.preventDefault();
}

const place = document.getElementById("app");
if (place) {
  const editor = new Editor();
  place.textContent = "";
  editor.onChange = () => {
    document.title = `${editor.view?.recipe.path ?? "Editor"} · raftlens`;
    render(<App editor={editor} />, place);
  };

  addEventListener("keydown", (event) => handleShortcut(editor, event));
  addEventListener("beforeunload", (event) => {
    if (editor.hasUnsavedEdits) event.preventDefault();
  });
  editor.act({ kind: "show" });
}
