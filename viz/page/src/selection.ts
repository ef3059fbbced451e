/** From a selection to its rows. */

import { isEverything, type Selection } from "./address.ts";
import type { Answer, Chart, Overview } from "./data.ts";
import { filter, type Sources } from "./filter.ts";
import { relative } from "./moments.ts";

export interface Selected {
  rows: Uint32Array;
  /** What could not be understood, or why nothing is found. */
  fault: string | null;
  /** Whether the filter waits for what comes a little later. */
  needsWork: boolean;
  needsValues: boolean;
}

/** `chart` is needed only for a step, and is `undefined` while it loads. */
export function select(sources: Sources, selection: Selection, chart?: Chart | null): Selected {
  const { data } = sources;
  const { rows } = data;
  const { took, step, answer, find } = selection;
  const time = selection.time && relative(BigInt(data.base_ns), selection.time);
  const answered = answer ? rowsOf(data, answer) : null;
  const box = chart?.boxes.find((it) => it.identity === step);
  const passed = step ? rowsOfStep(data, box?.rows ?? [], chart?.ids) : null;
  const found = filter(find, sources);
  const all = new Uint32Array(rows.id.length);
  let length = 0;
  for (let row = 0; row < all.length; row++) {
    const at = rows.at[row] ?? 0;
    const ns = rows.took[row] ?? 0;
    if (time && (at < time[0] || at > time[1])) continue;
    if (took && (ns < took[0] || ns > took[1])) continue;
    if (passed && !passed.has(row)) continue;
    if (answered && !answered.has(row)) continue;
    if (!found.test(row)) continue;
    all[length++] = row;
  }
  const { needsWork, needsValues } = found;
  let fault = found.fault;
  if (answer && answer !== TAIL && answersOf(data, answer).length === 0)
    fault = "the latest requests do not have this finding";
  else if (step && chart !== undefined && !box) fault = `the call flow has no step ${step}`;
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

/** The finding with this word or, if new data has changed its places, those that share one of them. */
export function answersOf({ answers }: Overview, word: string): Answer[] {
  const exact = answers.filter((it) => it.word === word);
  if (exact.length > 0 || !word) return exact;

  const [cause, subject, ...places] = word.split("|");
  return answers.filter((answer) => {
    const [ownCause, ownSubject, ...own] = answer.word.split("|");
    return ownCause === cause && ownSubject === subject && own.some((it) => places.includes(it));
  });
}

/** The requests that a finding is about. */
export function rowsOf(data: Overview, word: string): Set<number> {
  if (word === TAIL) return tailRows(data);
  return new Set(answersOf(data, word).flatMap((answer) => decoded(answer.rows)));
}

/** The requests that a node counts. `ids` are those of the rows when its chart was drawn. */
function rowsOfStep(data: Overview, distances: number[], ids?: string[]): Set<number> {
  if (!ids) return new Set(decoded(distances));

  const length = data.rows.id[0]?.length;
  const now = new Map(data.rows.id.map((id, row) => [id, row]));
  return new Set(
    decoded(distances).flatMap((row) => now.get(ids[row]?.slice(0, length) ?? "") ?? []),
  );
}

function decoded(distances: number[]): number[] {
  let row = 0;
  return distances.map((distance) => {
    row += distance;
    return row;
  });
}

/** Returns the index of the finding that has most of these rows, or -1, and how many it has. */
export function findingOf(data: Overview, rows: Iterable<number>): [number, number] {
  const wanted = new Set(rows);
  const counts = data.answers.map((it) => decoded(it.rows).filter((row) => wanted.has(row)).length);
  const most = Math.max(0, ...counts);
  return [most > 0 ? counts.indexOf(most) : -1, most];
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
