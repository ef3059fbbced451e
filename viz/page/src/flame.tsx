/** A flame graph of the critical paths of the selected requests, and self and total time by operation. */

import { useMemo, useState } from "preact/hooks";
import { useEscape } from "./escape.ts";
import { byOperation, type Frame, frames, summarize } from "./series.ts";
import { type Field, Sortable } from "./sortable.tsx";
import type { Store } from "./store.ts";
import { count, duration, percent, plain } from "./units.ts";

const ROW_PX = 20;
/** Narrower frames are not drawn; in percent of the width. */
const MIN_WIDTH = 0.15;
/** Shades for the share of self time, as in the call flow. */
const HEATS = 5;

interface Placed {
  index: number;
  frame: Frame;
  depth: number;
  /** In percent of the width. */
  left: number;
  width: number;
}

export function Flame({ store }: { store: Store }) {
  const { data, work } = store;
  const selected = store.rows().rows;
  const { rows, words } = useMemo(() => store.subject(), [store, selected]);
  const all = useMemo(
    () => (data && work ? frames(data, work.stacks, rows) : []),
    [data, work, rows],
  );
  const [zoomed, setZoomed] = useState(-1);
  const root = all[zoomed]?.total ? zoomed : -1;
  useEscape(root >= 0, () => setZoomed(-1));
  if (!data || !work) return <p class="nothing">Loading…</p>;
  const whole = all.reduce((sum, frame) => sum + frame.self, 0) || 1;
  const placed = place(all, root);
  const depth = placed.reduce((max, it) => Math.max(max, it.depth + 1), 0);
  const time = (title: string, key: "self" | "total"): Field<Frame> => ({
    title,
    value: (frame) => frame[key],
    cell: (frame) => (
      <>
        {duration(frame[key])} <small>{percent(frame[key] / whole)}</small>
      </>
    ),
  });
  const name = (frame: Frame) => (
    <>
      {plain(frame.name, 100)} <small>{plain(frame.service, 40)}</small>
    </>
  );
  const fields = [
    { title: "Operation", value: (frame: Frame) => frame.name, cell: name },
    time("Self", "self"),
    time("Total", "total"),
  ];
  return (
    <section class="panel flame" aria-label="Flame graph">
      <p class="tools">
        <span class="detail">
          Critical paths of {count(summarize(data, rows).requests)} requests ({words}). Width is
          total time, orange is self time; click to zoom.
        </span>
        {root >= 0 && (
          <button type="button" title="Escape" onClick={() => setZoomed(-1)}>
            Reset zoom
          </button>
        )}
      </p>
      <div class="frames" style={{ height: `${depth * ROW_PX}px` }}>
        {placed.map(({ index, frame, depth, left, width }) => {
          const { service, name, self, total, isWait } = frame;
          const isSameService = isWait || all[frame.parent]?.service === service;
          const heat = self / whole < 0.005 ? 0 : Math.ceil(Math.sqrt(self / whole) * HEATS);
          return (
            <button
              key={index}
              type="button"
              class={`heat${heat}`}
              style={{ left: `${left}%`, width: `${width}%`, top: `${depth * ROW_PX}px` }}
              title={`${plain(`${service} ${name}`.trim())}\ntotal ${duration(total)} (${percent(total / whole)}), self ${duration(self)}`}
              onClick={() => setZoomed(index === root ? frame.parent : index)}
            >
              {plain(`${isSameService ? "" : service} ${name}`.trim(), 100)}
            </button>
          );
        })}
      </div>
      <Sortable rows={byOperation(all)} fields={fields} initial="Self" />
    </section>
  );
}

/** Lays out the frames from `root` down (-1 for all), widest first. */
function place(all: Frame[], root: number): Placed[] {
  const children = new Map<number, number[]>();
  all.forEach(({ parent, total }, index) => {
    if (total === 0) return;
    if (!children.get(parent)?.push(index)) children.set(parent, [index]);
  });
  const total = (index: number) => all[index]?.total ?? 0;
  const tops = root < 0 ? (children.get(-1) ?? []) : [root];
  const whole = tops.reduce((sum, index) => sum + total(index), 0);
  const placed: Placed[] = [];
  const add = (siblings: number[], depth: number, from: number) => {
    let left = from;
    for (const index of siblings.sort((a, b) => total(b) - total(a))) {
      const [frame, width] = [all[index], (total(index) / whole) * 100];
      if (!frame || width < MIN_WIDTH) break;
      placed.push({ index, frame, depth, left, width });
      add(children.get(index) ?? [], depth + 1, left);
      left += width;
    }
  };
  add(tops, 0, 0);
  return placed;
}
