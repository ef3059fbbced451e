/** A lane for each process, on the clock of the waterfall: what else it served while the request ran. */

import type { Culprit, Lane, LaneSpan } from "./data.ts";
import type { Store } from "./store.ts";
import { duration, plain } from "./units.ts";

const ROW_PX = 15;
/** Concurrent spans beyond this many rows of a lane are only counted. */
const MAX_ROWS = 4;

interface Props {
  store: Store;
  lanes: Lane[];
  culprit: Culprit | undefined;
  /** From nanoseconds to percent of the width. */
  at: (ns: number) => number;
}

export function Lanes({ store, lanes, culprit, at }: Props) {
  // The lane that explains the request must be visible without scrolling.
  const rank = (lane: Lane) => Number(lane.service !== culprit?.service);
  const sorted = lanes.slice().sort((a, b) => rank(a) - rank(b));
  return (
    <section class="lanes" aria-label="Processes">
      {sorted.map((lane, index) => (
        <One key={index} store={store} lane={lane} culprit={culprit} at={at} />
      ))}
      <p class="legend">
        <span>
          <i class="own" />
          this request
        </span>
        <span>
          <i class="concurrent" />
          other requests
        </span>
      </p>
    </section>
  );
}

function One({ store, lane, culprit, at }: Omit<Props, "lanes"> & { lane: Lane }) {
  const isBlamed = lane.service === culprit?.service;
  const isStalled = isBlamed && culprit.is_stall;
  const isHolder = (span: LaneSpan) => isBlamed && culprit.holders.includes(span.trace ?? "");
  const rank = (span: LaneSpan) => (span.trace ? (isHolder(span) ? 1 : 2) : 0);
  const visible = lane.spans.filter((span) => at(span.at) < 100 && at(span.at + span.took) > 0);
  const rows = pack(visible.sort((a, b) => rank(a) - rank(b) || b.took - a.took));
  const hidden = visible.length - rows.flat().length;
  return (
    <div class={`lane ${isStalled ? "stalled" : ""}`}>
      <span class="name" title={`${lane.service} ${lane.instance}`}>
        {isStalled && <b>stalled: </b>}
        {plain(lane.service, 60)} {hidden > 0 && <small>(+{hidden} not shown) </small>}
        <small>{plain(lane.instance, 60)}</small>
      </span>
      <span class="track" style={{ height: `${Math.max(rows.length, 1) * ROW_PX}px` }}>
        {rows.flatMap((spans, row) =>
          spans.map((span) => {
            const { trace, name, took } = span;
            const left = Math.max(at(span.at), 0);
            const width = Math.min(at(span.at + took), 100) - left;
            const text = `${isHolder(span) ? (isStalled ? "blocking: " : "lock holder: ") : ""}${plain(name, 100)} ${duration(took)}`;
            return (
              <button
                key={`${row} ${span.at}`}
                type="button"
                class={trace ? (isHolder(span) ? "holder" : "concurrent") : "own"}
                style={{ left: `${left}%`, width: `${width}%`, top: `${row * ROW_PX}px` }}
                title={text}
                disabled={!trace}
                onClick={() => trace && store.go({ request: trace, beside: "" })}
              >
                {text}
              </button>
            );
          }),
        )}
      </span>
    </div>
  );
}

/** Puts each span into the first row in which it overlaps no other. */
function pack(spans: LaneSpan[]): LaneSpan[][] {
  const rows: LaneSpan[][] = [];
  for (const span of spans) {
    const isFree = (row: LaneSpan[]) =>
      row.every((other) => other.at >= span.at + span.took || other.at + other.took <= span.at);
    const row = rows.find(isFree);
    if (row) row.push(span);
    else if (rows.length < MAX_ROWS) rows.push([span]);
  }
  return rows;
}
