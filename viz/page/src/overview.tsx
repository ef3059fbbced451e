/** The first view: the incident timeline of a finding, and one of its requests beside a typical one. */

import { useMemo, useState } from "preact/hooks";
import { isEverything } from "./address.ts";
import type { Overview } from "./data.ts";
import { IncidentTimeline } from "./incident.tsx";
import { useLoaded } from "./loaded.ts";
import { dataUrl } from "./picture.tsx";
import { TraceLink, useTimeline } from "./request.tsx";
import { rowsOf, slowFirst, TAIL } from "./selection.ts";
import type { Store } from "./store.ts";
import { count, duration, plain } from "./units.ts";

/** What the root spans of a Raft store stand for. */
const RAFT_REQUESTS = new Map([
  ["async_snapshot", "read"],
  ["raft.read", "read"],
  ["async_write", "write"],
  ["raft.write", "write"],
]);

export function FindingOverview({ store, data }: { store: Store; data: Overview }) {
  const finding = Math.max(store.finding(), 0);
  const incident = useLoaded(store, finding, () => store.source.incident(finding));
  const ids = useMemo(() => examples(store, data), [data, store.rows()]);

  // A new selection starts at its own first request.
  const selection = JSON.stringify(store.view.selection);
  const [chosen, setChosen] = useState({ selection, id: "" });
  const id = (chosen.selection === selection && chosen.id) || ids[0] || "";
  const show = (id: string) => setChosen({ selection, id });

  if (incident === undefined) return <p class="nothing">Drawing…</p>;
  return (
    <section class="overview" aria-label="Overview">
      {incident && (
        <IncidentTimeline store={store} data={data} incident={incident} shown={id} onShow={show} />
      )}
      {id && <Example store={store} data={data} id={id} ids={ids} onShow={show} />}
    </section>
  );
}

/** Returns the trace IDs of the selection, or else of the finding. The report's example comes first. */
function examples(store: Store, data: Overview): string[] {
  const answer = data.answers[store.finding()];
  const example = answer?.example ?? -1;
  const { selection } = store.view;
  const isOfFinding =
    answer && isEverything({ ...selection, answer: "" }) && selection.answer !== TAIL;
  const rows = isOfFinding
    ? [...rowsOf(data, selection.answer || answer.word).add(example)]
    : [...store.subject().rows];

  const order = slowFirst(data);
  rows.sort((a, b) => Number(b === example) - Number(a === example) || order(a, b));
  return rows.flatMap((row) => data.rows.id[row] ?? []);
}

interface ExampleProps {
  store: Store;
  data: Overview;
  id: string;
  ids: string[];
  onShow: (id: string) => void;
}

function Example({ store, data, id, ids, onShow }: ExampleProps) {
  const { timeline, state } = useTimeline(store, id);
  const [row, at] = [store.row(id), ids.indexOf(id)];
  const name = data.ops[data.rows.op[row] ?? -1]?.name ?? "request";
  const step = (by: number) => onShow(ids.at((at + by) % ids.length) ?? id);
  // A culprit is outside the request, so only the lanes of the waterfall show it.
  const lanes = data.answers[store.finding()]?.culprit !== undefined;
  const open = (sequence: boolean) => store.go({ request: id, beside: "", sequence, lanes });

  return (
    <figure class="example">
      <figcaption>
        <h2>
          One request: {RAFT_REQUESTS.get(name) ?? plain(name, 60)},{" "}
          {duration(data.rows.took[row] ?? 0)}
        </h2>
        <span class="detail">trace {id}</span>
        <button type="button" aria-label="Previous example" onClick={() => step(-1)}>
          ‹
        </button>
        {at >= 0 && (
          <span class="position">
            {at + 1} of {count(ids.length)}
          </span>
        )}
        <button type="button" aria-label="Next example" onClick={() => step(1)}>
          ›
        </button>
        <button type="button" disabled={!timeline?.sequence} onClick={() => open(true)}>
          Sequence diagram
        </button>
        <button type="button" class="open" onClick={() => open(false)}>
          Spans
        </button>
        <TraceLink store={store} id={id} />
      </figcaption>
      {timeline?.sequence && (
        <img
          src={dataUrl("image/svg+xml", timeline.sequence.strip)}
          alt={timeline.sequence.title}
        />
      )}
      {state !== "loading" && !timeline?.sequence && (
        <p class="nothing">
          This page has no diagram of this request; <code>raftlens explain -o</code> draws it.
        </p>
      )}
    </figure>
  );
}
