/** From what is asked for to the rows that are meant, and what their time went to. */

import { isEverything, type Selection } from "./address.ts";
import type { Overview, Work } from "./data.ts";
import { filter, type Sources } from "./filter.ts";

export interface Selected {
  rows: Uint32Array;
  /** What could not be understood, or why nothing is found. */
  fault: string | null;
  /** Whether the filter waits for what comes a little later. */
  needsWork: boolean;
  needsValues: boolean;
}

export function select(sources: Sources, selection: Selection): Selected {
  const { rows, whys } = sources.data;
  const { time, took, why, answer, find } = selection;
  // A cause may be gone from a page that is live, or be of another file.
  const cause = why ? whys.findIndex((it) => it.cause === why) : -1;
  const isGone = why !== "" && cause < 0;
  const answered = answer ? rowsOf(sources.data, answer) : null;
  const found = filter(find, sources);
  const all = new Uint32Array(rows.id.length);
  let length = 0;
  for (let row = 0; row < all.length && !isGone; row++) {
    const at = rows.at[row] ?? 0;
    const ns = rows.took[row] ?? 0;
    if (time && (at < time[0] || at > time[1])) continue;
    if (took && (ns < took[0] || ns > took[1])) continue;
    if (why && rows.why[row] !== cause) continue;
    if (answered && !answered.has(row)) continue;
    if (!found.test(row)) continue;
    all[length++] = row;
  }
  const { needsWork, needsValues } = found;
  let fault = found.fault;
  if (isGone || (answered?.size === 0 && !sources.data.answers.some((it) => it.word === answer)))
    fault = "no request has this cause any more";
  else if (length === 0 && !fault && found.terms.length > 1)
    fault = apart(found.terms, rows.id.length);
  return { rows: all.subarray(0, length), fault, needsWork, needsValues };
}

/** Why several words find nothing together. */
function apart(terms: { words: string; test: (row: number) => boolean }[], rows: number): string {
  const counts = terms.map(({ words, test }) => {
    let found = 0;
    for (let row = 0; row < rows; row++) found += Number(test(row));
    return `${words} (${found})`;
  });
  return `no request has all of this at once: ${counts.join(", ")}`;
}

/** Selects the slow and failed requests that are part of no finding. */
export const TAIL = "tail";

function tailRows(data: Overview): Set<number> {
  const found = new Set([...data.rows.id.keys()].filter((row) => isWrong(data, row)));
  for (const { word } of data.answers) {
    for (const row of rowsOf(data, word)) found.delete(row);
  }
  return found;
}

/** The requests that an answer is about. */
export function rowsOf(data: Overview, word: string): Set<number> {
  if (word === TAIL) return tailRows(data);

  const found = new Set<number>();
  let row = 0;
  for (const distance of data.answers.find((it) => it.word === word)?.rows ?? []) {
    row += distance;
    found.add(row);
  }
  return found;
}

/** Whether something was wrong with a request: it was slow, or failed. */
export function isWrong({ rows }: Overview, row: number): boolean {
  return rows.slow[row] === 1 || rows.failed[row] === 1;
}

/** Orders rows: what was slow or failed first, and then what took longest. */
export function slowFirst(data: Overview): (a: number, b: number) => number {
  const { took } = data.rows;
  return (a, b) =>
    Number(isWrong(data, b)) - Number(isWrong(data, a)) || (took[b] ?? 0) - (took[a] ?? 0);
}

/** What charts and comparisons are about: the selection, or what was slow if nothing is selected. */
export interface Subject {
  rows: Uint32Array;
  /** "44 slow requests", without the number. */
  words: string;
}

export function subject(data: Overview, selection: Selection, selected: Uint32Array): Subject {
  if (!isEverything(selection)) return { rows: selected, words: "selected" };
  const wrong = selected.filter((row) => isWrong(data, row));
  return wrong.length > 0
    ? { rows: wrong, words: "slow or failed" }
    : { rows: selected, words: "all" };
}

/** All rows that are not among `rows`, which are sorted. */
export function others(count: number, rows: Uint32Array): Uint32Array {
  const rest = new Uint32Array(count - rows.length);
  let next = 0;
  let length = 0;
  for (let row = 0; row < count; row++) {
    if (rows[next] === row) next++;
    else rest[length++] = row;
  }
  return rest;
}

/** What an operation was to some requests. */
export interface Share {
  ns: number;
  calls: number;
  /** Requests that called it. */
  requests: number;
}

/** What each operation took of the time of `rows`. */
export function shares(data: Overview, work: Work, rows: Uint32Array): Share[] {
  const all: Share[] = data.ops.map(() => ({ ns: 0, calls: 0, requests: 0 }));
  for (const row of rows) {
    const to = work.start[row + 1] ?? 0;
    for (let at = work.start[row] ?? to; at < to; at++) {
      const share = all[work.op[at] ?? -1];
      if (!share) continue;
      share.ns += work.ns[at] ?? 0;
      share.calls += work.calls[at] ?? 0;
      share.requests += 1;
    }
  }
  return all;
}

/** The value that `share` of all are below, by nearest rank; 0 of none. */
export function quantile(sorted: Float64Array, share: number): number {
  const rank = Math.max(1, Math.ceil(share * sorted.length));
  return asReported(sorted[rank - 1] ?? 0, rank, sorted.length, [
    sorted[0] ?? 0,
    sorted.at(-1) ?? 0,
  ]);
}

/** Rounds the duration of a rank among `count` as `tracer/model/src/sketch.rs` does, so that a percentile
 * here equals that of `raftlens slow`: to the middle of its bucket, of which a power of two has 64. */
export function asReported(
  ns: number,
  rank: number,
  count: number,
  [min, max]: [number, number],
): number {
  if (count <= 64 || rank >= count || ns < 128) return ns;
  const width = 2 ** (Math.floor(Math.log2(ns)) - 6);
  return Math.min(max, Math.max(min, ns - (ns % width) + Math.floor((width - 1) / 2)));
}

export function sortedTimes(data: Overview, rows: Uint32Array): Float64Array {
  return Float64Array.from(rows, (row) => data.rows.took[row] ?? 0).sort();
}
