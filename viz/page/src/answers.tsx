/** The findings of `raftlens slow` after the first, which is the headline. */

import { useState } from "preact/hooks";
import { Choice } from "./choice.tsx";
import type { Answer, Overview } from "./data.ts";
import { inShownZone } from "./moments.ts";
import type { Store } from "./store.ts";
import { plain } from "./units.ts";

/** Findings shown before the list is expanded. */
const FEW = 2;

export function Answers({ store }: { store: Store }) {
  const [isWhole, setWhole] = useState(false);
  const { data } = store;
  const answers = data?.answers?.slice(1) ?? [];
  if (!data || answers.length === 0) return null;
  const chosen = store.view.selection.answer;
  return (
    <section class="answers" aria-label="Other findings">
      <h2>Other findings</h2>
      <ul>
        {answers
          .filter((answer, place) => isWhole || place < FEW || answer.word === chosen)
          .map((answer) => (
            <Line key={answer.word} store={store} data={data} answer={answer} />
          ))}
      </ul>
      {answers.length > FEW && (
        <button type="button" class="more" onClick={() => setWhole(!isWhole)}>
          {isWhole ? "Fewer" : `${answers.length - FEW} more`}
        </button>
      )}
    </section>
  );
}

/** Opens the example of a finding, with lanes if its culprit is outside the request. */
export function openExample(store: Store, { example, culprit }: Answer) {
  const request = store.data?.rows.id[example ?? -1] ?? "";
  store.go({ request, beside: "", lanes: culprit !== undefined });
}

function Line({ store, data, answer }: { store: Store; data: Overview; answer: Answer }) {
  const { word, label, headline, evidence, example } = answer;
  const open = example !== null && (
    <button type="button" class="link" onClick={() => openExample(store, answer)}>
      Open example ›
    </button>
  );
  const isChosen = store.view.selection.answer === word;
  return (
    <Choice store={store} by="answer" value={word} beside={open}>
      <span class="sentence">
        <b>{plain(label)}:</b> {plain(inShownZone(headline, BigInt(data.base_ns)))}
      </span>
      {isChosen &&
        evidence.map((line) => (
          <span key={line} class="detail" title={line}>
            {plain(line)}
          </span>
        ))}
    </Choice>
  );
}
