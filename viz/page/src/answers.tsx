/** The findings of `raftlens slow`, in its order, and the slow requests that have none. */

import { useMemo, useState } from "preact/hooks";
import { Choice } from "./choice.tsx";
import type { Overview } from "./data.ts";
import { answersOf, rowsOf, TAIL } from "./selection.ts";
import type { Store } from "./store.ts";
import { counted, plain } from "./units.ts";

/** Findings shown before the list is expanded. */
const FEW = 3;

export function Answers({ store, data }: { store: Store; data: Overview }) {
  const [isWhole, setWhole] = useState(false);
  const tail = useMemo(() => rowsOf(data, TAIL).size, [data]);
  const { answers } = data;
  const chosen = answersOf(data, store.view.selection.answer).map((it) => it.word);
  const shown = store.finding();
  const listed = answers.filter((_, rank) => isWhole || rank < FEW || rank === shown);

  return (
    <section class="answers" aria-label="Findings">
      <h2>Findings</h2>
      {answers.length + tail === 0 && <p class="nothing">None</p>}
      <ul>
        {listed.map(({ word, label, headline, summary, size }) => (
          <Choice
            key={word}
            store={store}
            by="answer"
            value={word}
            isChosen={chosen.includes(word)}
          >
            <span class="sentence">
              <b>{plain(label)}:</b> {plain(headline, 160)}
            </span>
            <span class="detail">
              {summary[0]}
              {size && ` · ${size}`}
            </span>
          </Choice>
        ))}
        {tail > 0 && (
          <Choice store={store} by="answer" value={TAIL}>
            <span class="sentence">{data.live ? "Other slow requests" : "No common cause"}</span>
            <span class="detail">
              {counted(tail, data.streamed ? "listed request" : "request")} without a finding
            </span>
          </Choice>
        )}
      </ul>
      {answers.length > FEW && (
        <button type="button" class="more" onClick={() => setWhole(!isWhole)}>
          {isWhole ? "Fewer" : `${answers.length - FEW} more`}
        </button>
      )}
    </section>
  );
}
