/** The picture that the command drew, with a button on each step, and the keys of the whole chart. */

import { dataUrl } from "../picture.tsx";
import { type Chart, key, type Switch, type View } from "./data.ts";
import type { Editor } from "./editor.ts";
import { Field, Toggle } from "./field.tsx";

const LABELS: Record<Switch, string> = {
  indented: "Indented",
  guards: "Guards",
  comments: "Comments",
  footer: "Footer",
};

export function ChartPane({ editor, view }: { editor: Editor; view: View }) {
  const { chart, recipe } = view;
  return (
    <section class="chart" aria-label="Chart">
      <div class="tools">
        <Field
          editor={editor}
          label="Title"
          value={chart.title}
          commit={(text) => editor.edit({ kind: "title", text })}
        />
        {recipe.switches.map(([name, isOn]) => (
          <Toggle
            key={name}
            label={LABELS[name]}
            isOn={isOn}
            set={(is_on) => editor.edit({ kind: "switch", switch: name, is_on })}
          />
        ))}
      </div>
      <ul class="warnings" aria-live="polite">
        {chart.warnings.map((warning) => (
          <li key={warning}>{warning}</li>
        ))}
      </ul>
      <div class="scroll">
        <Picture
          editor={editor}
          chart={chart}
          selected={view.selected && key(view.selected.path)}
        />
      </div>
    </section>
  );
}

/** As an image, the SVG runs no script and loads nothing, whatever text a source or a span put into it. */
function Picture({
  editor,
  chart,
  selected,
}: {
  editor: Editor;
  chart: Chart;
  selected: string | null;
}) {
  const [width, height] = chart.size ?? [1, 1];
  const percent = (part: number, whole: number) => `${(100 * part) / whole}%`;

  return (
    <figure>
      <img src={dataUrl("image/svg+xml", chart.svg)} alt={chart.title} />
      {chart.boxes.map(({ path, title, rect: [x, y, w, h] }, position) => (
        <button
          key={`${key(path)} ${position}`}
          type="button"
          class="box"
          aria-label={title}
          aria-pressed={key(path) === selected}
          style={{
            left: percent(x, width),
            top: percent(y, height),
            width: percent(w, width),
            height: percent(h, height),
          }}
          onClick={() => editor.reveal(path)}
        />
      ))}
    </figure>
  );
}
