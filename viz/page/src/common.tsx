/** What the selected requests have in common and the others do not: for whom it was slow. */

import { useEffect, useState } from "preact/hooks";
import { isEverything } from "./address.ts";
import { contrast, type Difference } from "./contrast.ts";
import { others } from "./selection.ts";
import { weights } from "./series.ts";
import type { Store } from "./store.ts";
import { count, percent, plain } from "./units.ts";

let last: { rows: Uint32Array; lines: Difference[] } | null = null;

export function Common({ store }: { store: Store }) {
  const { data, view } = store;
  // The first paint does not wait for the comparison.
  const [isPainted, setPainted] = useState(false);
  useEffect(() => void requestAnimationFrame(() => setTimeout(() => setPainted(true))), []);
  if (!isPainted) return null;
  // A sample from a backend favours slow requests, so its shares would contradict the findings.
  if (!data || (data.all && isEverything(view.selection))) return null;
  const { rows, words } = store.subject();
  if (rows.length === 0 || rows.length === data.rows.id.length) return null;
  // What they were selected by is no news.
  const known = `${view.selection.find} ${view.selection.answer}`;
  if (last?.rows !== store.rows().rows) {
    const rest = others(data.rows.id.length, rows);
    const sum = (some: Uint32Array) =>
      Math.round(some.reduce((all, row) => all + weights(data)(row), 0));
    const lines = contrast(data, rows, rest, known).map((line) => ({
      ...line,
      with: sum(rows.filter(line.has)),
      of: sum(rows),
      othersWith: sum(rest.filter(line.has)),
      othersOf: sum(rest),
    }));
    last = { rows: store.rows().rows, lines };
  }
  return (
    <section class="common" aria-label="What they have in common">
      <h2>
        In common{" "}
        <small>
          {count(rows.length)} {words} / the rest
        </small>
      </h2>
      {last.lines.length === 0 && (
        <p class="nothing">
          No {known.trim() ? "other " : ""}attribute is significantly correlated.
        </p>
      )}
      <ul>
        {last.lines.map((line) => (
          <Line key={line.condition} line={line} onChoose={(word) => store.toggle(word)} />
        ))}
      </ul>
    </section>
  );
}

function Line({ line, onChoose }: { line: Difference; onChoose: (word: string) => void }) {
  const [mine, theirs] = [line.with / line.of, line.othersWith / line.othersOf];
  const counts = `${count(line.with)}/${count(line.of)} against ${count(line.othersWith)}/${count(line.othersOf)}`;
  return (
    <li>
      <button type="button" title="Add to the filter" onClick={() => onChoose(line.condition)}>
        <span class="what">
          <span class="key">{plain(line.key, 60)}</span> {plain(line.value, 60)}
        </span>
        <span class="shares">
          <b>{percent(mine)}</b> / {percent(theirs)}
        </span>
        <svg class="pair" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
          <rect class="mine" width={mine * 100} height="3" />
          <rect class="theirs" y="3" width={theirs * 100} height="3" />
        </svg>
        <span class="along">{counts}</span>
        {line.along.length > 0 && (
          <span class="along">Also {plain(line.along.join(", "), 120)}</span>
        )}
      </button>
    </li>
  );
}
