/** Two selections side by side: how long they took, and in which operations they differ. */

import { EVERYTHING, isEverything, type Selection } from "./address.ts";
import type { Overview } from "./data.ts";
import { period, relative } from "./moments.ts";
import { answersOf, others } from "./selection.ts";
import { meanTimes, summarize } from "./series.ts";
import type { Store } from "./store.ts";
import { count, duration, plain } from "./units.ts";

const MAX_LINES = 40;

export function Compare({ store }: { store: Store }) {
  const { data, work, view } = store;
  if (!data || !work) return <p class="nothing">Comparing…</p>;
  const { rows, words } = store.subject();
  const rest = view.against
    ? store.find("against", view.against).rows
    : others(data.rows.id.length, rows);
  const [mine, theirs] = [meanTimes(data, work, rows), meanTimes(data, work, rest)];
  const lines = mine
    .map((ns, op) => ({ op, mine: ns, theirs: theirs[op] ?? 0 }))
    .filter((line) => line.mine > 0 || line.theirs > 0)
    .sort((a, b) => Math.abs(b.mine - b.theirs) - Math.abs(a.mine - a.theirs))
    .slice(0, MAX_LINES);
  const most = Math.max(...lines.map((line) => Math.max(line.mine, line.theirs)), 1);
  return (
    <section class="compare" aria-label="Two selections side by side">
      <div class="sides">
        <Side
          name="A"
          words={
            view.selection && !isEverything(view.selection)
              ? describe(data, view.selection)
              : `${words} requests`
          }
          data={data}
          rows={rows}
        />
        <Side
          name="B"
          words={view.against ? describe(data, view.against) : "all others"}
          data={data}
          rows={rest}
        />
        <p class="tools">
          <button
            type="button"
            onClick={() => store.go({ against: view.selection, selection: EVERYTHING })}
            title="Keep this selection as B, then select A"
          >
            Compare with another selection
          </button>
          {view.against && (
            <button type="button" onClick={() => store.go({ against: null })}>
              Compare with all others
            </button>
          )}
          {view.against && (
            <button
              type="button"
              onClick={() =>
                store.go({ against: view.selection, selection: view.against ?? EVERYTHING })
              }
            >
              Swap
            </button>
          )}
        </p>
      </div>
      {rest.length === 0 && (
        <p class="nothing">All requests are selected: nothing is left to compare them with.</p>
      )}
      {view.against && isEverything(view.selection) && (
        <p class="nothing">Now select A, with the filter, a finding or the heatmap.</p>
      )}
      <table>
        <thead>
          <tr>
            <th scope="col">Mean self time or wait per request</th>
            <th scope="col" class="number">
              A
            </th>
            <th scope="col" class="number">
              B
            </th>
            <th scope="col" class="number">
              A − B
            </th>
            <th scope="col">A (top), B</th>
          </tr>
        </thead>
        <tbody>
          {lines.map((line) => {
            const op = data.ops[line.op];
            return (
              <tr key={line.op}>
                <th scope="row">
                  {plain(op?.name ?? "", 80)} <small>{plain(op?.service ?? "", 40)}</small>
                </th>
                <td class="number">{duration(line.mine)}</td>
                <td class="number">{duration(line.theirs)}</td>
                <td class={`number ${line.mine > line.theirs ? "more" : ""}`}>
                  {line.mine >= line.theirs ? "+" : "−"}
                  {duration(Math.abs(line.mine - line.theirs))}
                </td>
                <td>
                  <svg
                    class="pair"
                    viewBox="0 0 100 8"
                    preserveAspectRatio="none"
                    aria-hidden="true"
                  >
                    <rect class="mine" width={(line.mine / most) * 100} height="4" />
                    <rect class="theirs" y="4" width={(line.theirs / most) * 100} height="4" />
                  </svg>
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

function describe(data: Overview, { time, took, step, answer, find }: Selection): string {
  const base = BigInt(data.base_ns);
  const words = [
    answersOf(data, answer)[0]?.headline,
    step,
    time && period(base, relative(base, time)),
    took && `${duration(took[0])} to ${duration(took[1])}`,
    find,
  ];
  return words.filter(Boolean).join(", ") || "all requests";
}

function Side({
  name,
  words,
  data,
  rows,
}: {
  name: string;
  words: string;
  data: Overview;
  rows: Uint32Array;
}) {
  const { requests, p50, p99 } = summarize(data, rows);
  return (
    <div class={`side ${name}`}>
      <b>{name}</b> {plain(words, 120)}
      <span class="detail">
        {rows.length === 0
          ? "none"
          : `${count(requests)} · p50 ${duration(p50)} · p99 ${duration(p99)}`}
      </span>
    </div>
  );
}
