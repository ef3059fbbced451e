/** The finding of the open request or of the selection, or else the first of `raftlens slow`. */

import { EVERYTHING, isEverything } from "./address.ts";
import type { Overview } from "./data.ts";
import { findingOf } from "./selection.ts";
import type { Store } from "./store.ts";
import { count, counted, plain } from "./units.ts";

export function Headline({ store, data }: { store: Store; data: Overview }) {
  const answer = data.answers[store.finding()];
  if (!answer) {
    return (
      <section class="headline none" aria-label="Main finding">
        <h2>{withoutFinding(store, data)}</h2>
      </section>
    );
  }

  const { word, label, headline, summary, evidence, help, rows, affected } = answer;
  // The list omits affected requests that are not slow, or not in the sample.
  const listed =
    rows.length < affected
      ? `${count(rows.length)} of ${counted(affected, "request")}`
      : counted(rows.length, "request");
  const select = () =>
    store.go({
      selection: { ...EVERYTHING, answer: word },
      tab: "requests",
      request: "",
      beside: "",
    });
  // An open request needs the room.
  const isBrief = store.view.request !== "";
  const { selection } = store.view;
  const selected = store.rows().rows;
  const part = isEverything({ ...selection, answer: "" })
    ? []
    : [`${count(findingOf(data, selected)[1])} of the ${count(selected.length)} selected`];

  return (
    <section class="headline" aria-label="Main finding">
      <div>
        <h2>
          <b class="kind">{plain(label, 80)}: </b>
          <span class="sentence">{plain(headline)}</span>
        </h2>
        {!isBrief && (
          <details class="evidence">
            <summary title="Evidence">{[...part, ...summary].join(" · ")}</summary>
            {evidence.slice(summary.length).map((line) => (
              <p key={line}>{plain(line)}</p>
            ))}
          </details>
        )}
        {!isBrief && help[0] && <p class="step">{plain(help[0])}</p>}
      </div>
      {rows.length > 0 && (
        <button type="button" class="select" onClick={select}>
          List {listed}
        </button>
      )}
    </section>
  );
}

function withoutFinding({ view }: Store, data: Overview): string {
  if (data.answers.length > 0)
    return view.request ? "This request is in no finding" : "No selected request is in a finding";
  return data.whys.length > 0
    ? "No finding explains the slow requests"
    : "No slow or failed requests";
}
