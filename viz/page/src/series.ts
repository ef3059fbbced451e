/** Aggregates requests for the metrics, the breakdown and the flame graph. */

import type { Column, Overview, Stacks } from "./data.ts";
import { asReported, isWrong } from "./selection.ts";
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

/** Summarizes rows by nearest rank. Where normal requests are sampled, each stands for `every`. */
export function summarize(data: Overview, rows: Iterable<number>): Summary {
  const { took, slow, failed } = data.rows;
  const weight = (row: number) => (isWrong(data, row) ? 1 : data.every);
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
    requests,
    slow: sum((row) => slow[row] ?? 0),
    failed: sum((row) => failed[row] ?? 0),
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
    const weight = isWrong(data, row) ? 1 : data.every;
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
