/** What the author says about the selected step, its source lines, and the text of the recipe. */

import { useState } from "preact/hooks";
import { type Annotation, type Annotations, key, type Listing, type View } from "./data.ts";
import type { Editor } from "./editor.ts";
import { Field, Toggle } from "./field.tsx";
import { useMatches } from "./search.tsx";

interface Props {
  editor: Editor;
  view: View;
}

type Annotate = (annotation: Annotation) => Promise<boolean>;

export function StepPane({ editor, view }: Props) {
  const step = view.selected;
  if (!step) {
    return (
      <p class="quiet">
        Tick the calls to draw, or find a function and choose a route to it. Select a step in the
        tree or in the chart to read its source, and to give it a label or a note.
      </p>
    );
  }

  const { path, annotations, definition } = step;
  const annotate: Annotate = (annotation) => editor.edit({ kind: "annotate", path, annotation });
  return (
    <div key={key(path)} class="step" inert={editor.isSelecting}>
      <h2>{step.title}</h2>
      {annotations && <Texts editor={editor} view={view} own={annotations} annotate={annotate} />}
      {step.can_fold && (
        <Toggle
          label="Hide, and keep its callees"
          isOn={step.presence === "folded"}
          set={(isOn) => editor.pick(path, isOn ? "folded" : "drawn")}
        />
      )}
      {annotations && <Edges editor={editor} view={view} own={annotations} annotate={annotate} />}
      {step.presence === "absent" && <p class="quiet">Tick it to give it a label or a note.</p>}

      {step.listings.map((listing) => (
        <Lines key={`${listing.file} ${listing.first_line}`} listing={listing} />
      ))}
      {step.listings.length === 0 && definition && (
        <p class="quiet">
          {definition.file}:{definition.line}
        </p>
      )}
    </div>
  );
}

function Texts({ editor, view, own, annotate }: Props & { own: Annotations; annotate: Annotate }) {
  const field = (kind: "label" | "note" | "group" | "quote") => ({
    editor,
    value: own[kind] ?? "",
    commit: (text: string) => annotate({ kind, text }),
  });
  return (
    <>
      <Field label="Label" {...field("label")} />
      <Field label="Note" rows={2} {...field("note")} />
      {own.quote !== null && (
        <Field label="Quote" rows={2} placeholder="Code from its function" {...field("quote")} />
      )}
      <Field label="Group" list="groups" {...field("group")} />
      <Options id="groups" values={view.recipe.groups} />
      <Toggle
        label="Highlight"
        isOn={own.is_highlighted}
        set={(is_on) => annotate({ kind: "highlight", is_on })}
      />
      {own.is_body_quoted !== null && (
        <Toggle
          label="Quote its body"
          isOn={own.is_body_quoted}
          set={(is_on) => annotate({ kind: "quote_body", is_on })}
        />
      )}
    </>
  );
}

function Edges({ editor, view, own, annotate }: Props & { own: Annotations; annotate: Annotate }) {
  const [to, setTo] = useState("");
  const [label, setLabel] = useState("");

  const matches = useMatches(editor, to);
  const titles = [...view.chart.boxes, ...(matches ?? [])].map((step) => step.title);

  const add = async (event: Event) => {
    event.preventDefault();
    if (!(await annotate({ kind: "edge", to, label }))) return;
    setTo("");
    setLabel("");
  };
  const input = (name: string, value: string, set: (text: string) => void, list?: string) => (
    <label class="field">
      <span>{name}</span>
      <input type="text" list={list} value={value} onInput={(it) => set(it.currentTarget.value)} />
    </label>
  );

  return (
    <form onSubmit={add}>
      {input("Edge to", to, setTo, "steps")}
      <Options id="steps" values={titles} />
      {input("Edge text", label, setLabel)}
      <button type="submit" disabled={to.trim() === ""}>
        Add edge
      </button>
      <ul>
        {own.edges.map((edge) => (
          <li key={edge.position}>
            {edge.from} → {edge.to}
            {edge.label && `: ${edge.label}`}{" "}
            <button
              type="button"
              onClick={() => editor.edit({ kind: "remove_edge", position: edge.position })}
            >
              Remove edge
            </button>
          </li>
        ))}
      </ul>
    </form>
  );
}

function Options({ id, values }: { id: string; values: string[] }) {
  return (
    <datalist id={id}>
      {[...new Set(values)].map((value) => (
        <option key={value} value={value} />
      ))}
    </datalist>
  );
}

function Lines({ listing: { file, first_line, marked_line, lines } }: { listing: Listing }) {
  const digits = String(first_line + lines.length).length;
  return (
    <figure>
      <figcaption class="quiet">
        {file}:{marked_line}
      </figcaption>
      <pre tabIndex={0}>
        {lines.map((line, at) => (
          <div key={first_line + at} class={first_line + at === marked_line ? "marked" : undefined}>
            <span class="quiet">{String(first_line + at).padStart(digits)} </span>
            {line}
          </div>
        ))}
      </pre>
    </figure>
  );
}

export function RecipeText({ editor, text }: { editor: Editor; text: string }) {
  return (
    <details class="recipe">
      <summary>Recipe</summary>
      <Field
        editor={editor}
        label="TOML"
        rows={16}
        value={text}
        commit={(written) => editor.act({ kind: "write", text: written })}
      />
    </details>
  );
}
