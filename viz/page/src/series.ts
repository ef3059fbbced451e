/** Aggregates requests for the metrics, the breakdown, the comparison and the flame graph. */

import type { Column, Overview, Stacks, Work } from "./data.ts";
import { isWrong } from "./selection.ts";
import { valuesOf } from "./values.ts";

/** Count, errors and latency percentiles of some requests. Times are in nanoseconds. */
export interface Summary {
  requests: number;
  slow: number;
  failed: number;
  p50: number;
  p95: number;
  p99: number;
  total: number;
}

const weightsOf = new WeakMap<Overview, (row: number) => number>();

/** Returns how many requests each row stands for. Slow and normal ones are sampled apart (stratified). */
export function weights(data: Overview): (row: number) => number {
  const known = weightsOf.get(data);
  if (known) return known;

  const listed = data.rows.id.filter((_, row) => isWrong(data, row)).length;
  const counted = data.budgets.reduce(
    (all, it) => all + it.slow + it.failed - it.slow_and_failed,
    0,
  );
  const wrong = data.streamed ? Math.max(counted, listed) : listed;
  const normal = Math.max(1, (data.requests - wrong) / (data.rows.id.length - listed));
  const weight = (row: number) => (isWrong(data, row) ? wrong / listed : normal);
  weightsOf.set(data, weight);
  return weight;
}

/** Rounds the duration of a rank among `count` as `tracer/model/src/sketch.rs` does, so that a percentile
 * here equals that of `raftlens slow`: to the middle of its bucket, of which a power of two has 64. */
function asReported(ns: number, rank: number, count: number, [min, max]: [number, number]): number {
  if (count <= 64 || rank >= count || ns < 128) return ns;
  const width = 2 ** (Math.floor(Math.log2(ns)) - 6);
  return Math.min(max, Math.max(min, ns - (ns % width) + Math.floor((width - 1) / 2)));
}

/** Summarizes rows by nearest rank. */
export function summarize(data: Overview, rows: Iterable<number>): Summary {
  const { took, slow, failed } = data.rows;
  const weight = weights(data);
  const sorted = [...rows].sort((a, b) => (took[a] ?? 0) - (took[b] ?? 0));
  const sum = (of: (row: number) => number) => sorted.reduce((all, row) => all + of(row), 0);
  const requests = sum(weight);
  const percentile = (share: number) => {
    let seen = 0;
    const at = sorted.find((row) => {
      seen += weight(row);
      return seen >= share * requests;
    });
    const ns = (row: number | undefined) => took[row ?? -1] ?? 0;
    return asReported(ns(at), seen, requests, [ns(sorted[0]), ns(sorted.at(-1))]);
  };
  return {
    requests: Math.round(requests),
    slow: Math.round(sum((row) => (slow[row] ?? 0) * weight(row))),
    failed: Math.round(sum((row) => (failed[row] ?? 0) * weight(row))),
    p50: percentile(0.5),
    p95: percentile(0.95),
    p99: percentile(0.99),
    total: sum((row) => (took[row] ?? 0) * weight(row)),
  };
}

/** Summarizes rows by start time, in `count` buckets of equal width up to `end_ns`. */
export function overTime(
  data: Overview,
  rows: Uint32Array,
  end_ns: number,
  count: number,
): Summary[] {
  const buckets = Array.from({ length: count }, (): number[] => []);
  for (const row of rows) {
    const bucket = Math.floor(((data.rows.at[row] ?? 0) / end_ns) * count);
    buckets[Math.min(bucket, count - 1)]?.push(row);
  }
  return buckets.map((bucket) => summarize(data, bucket));
}

/** Summarizes rows by value; `null` is for rows without one. A row counts under each of its values. */
export function byValue(
  data: Overview,
  rows: Uint32Array,
  column: Column,
): (Summary & { value: string | number | null })[] {
  const groups = new Map<number, number[]>();
  for (const row of rows) {
    const values = valuesOf(column, row);
    for (const value of values.length > 0 ? values : [-1]) {
      const group = groups.get(value);
      if (group) group.push(row);
      else groups.set(value, [row]);
    }
  }
  return [...groups].map(([value, group]) => ({
    value: column.values[value] ?? null,
    ...summarize(data, group),
  }));
}

/** Returns the mean time of each operation or wait in some requests, in nanoseconds. */
export function meanTimes(data: Overview, work: Work, rows: Uint32Array): number[] {
  const weight = weights(data);
  const requests = rows.reduce((all, row) => all + weight(row), 0);
  const means = data.ops.map(() => 0);
  for (const row of rows) {
    const to = work.start[row + 1] ?? 0;
    for (let at = work.start[row] ?? to; at < to; at++) {
      const op = work.op[at] ?? 0;
      means[op] = (means[op] ?? 0) + ((work.ns[at] ?? 0) * weight(row)) / requests;
    }
  }
  return means;
}

/** A call stack with its time on the critical paths of some requests, in nanoseconds. */
export interface Frame {
  /** An index into the result of `frames`; -1 for none. */
  parent: number;
  service: string;
  name: string;
  isWait: boolean;
  self: number;
  total: number;
}

/** Sums the stacks of rows; a parent comes before its children. */
export function frames(data: Overview, stacks: Stacks, rows: Uint32Array): Frame[] {
  const all = stacks.frames.map(([parent, op, wait]): Frame => {
    const { service = "", name = "" } = data.ops[op] ?? {};
    return { parent, service, name: wait ?? name, isWait: wait !== undefined, self: 0, total: 0 };
  });
  for (const row of rows) {
    const weight = weights(data)(row);
    const to = stacks.start[row + 1] ?? 0;
    for (let at = stacks.start[row] ?? to; at < to; at++) {
      const frame = all[stacks.frame[at] ?? -1];
      if (frame) frame.self += (stacks.ns[at] ?? 0) * weight;
    }
  }
  for (const frame of all.slice().reverse()) {
    frame.total += frame.self;
    const parent = all[frame.parent];
    if (parent) parent.total += frame.total;
  }
  return all;
}

/** Sums frames by operation, as `pprof -top` does: a recursive call adds no total time. */
export function byOperation(all: Frame[]): Frame[] {
  const sums = new Map<string, Frame>();
  const keyOf = ({ service, name }: Frame) => JSON.stringify([service, name]);
  for (const frame of all.filter((it) => it.total > 0)) {
    const sum = sums.get(keyOf(frame)) ?? { ...frame, parent: -1, self: 0, total: 0 };
    sums.set(keyOf(frame), sum);
    sum.self += frame.self;
    let above = all[frame.parent];
    while (above && (above.name !== frame.name || above.service !== frame.service))
      above = all[above.parent];
    if (!above) sum.total += frame.total;
  }
  return [...sums.values()];
}
