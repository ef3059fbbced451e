/**
 * What some requests have in common and others do not: values of attributes, and ranges of numbers.
 *
 * A line is told only if the difference is far beyond chance, given how many values were tried. Lines
 * that mean nearly the same requests are told as one.
 */

import type { Column, Overview } from "./data.ts";
import { condition } from "./filter.ts";
import { valuesOf } from "./values.ts";

export interface Difference {
  /** The same as a filter. */
  condition: string;
  key: string;
  /** `eu-2`, or `≥ 500`. */
  value: string;
  with: number;
  of: number;
  othersWith: number;
  othersOf: number;
  /** What goes along with it. */
  along: string[];
  has: (row: number) => boolean;
}

/** How many times the usual scatter a difference must be. */
const MIN_SIGMAS = 4.5;
/** Requests must have something so much more often, as a share of them, for it to matter. */
const MIN_LEAD = 0.15;
/** What fewer requests have says nothing; `raftlens slow` draws the line at the same place. */
const MIN_WITH = 4;
const MAX_LINES = 12;
/** Times that were measured: whoever was slow has larger ones, which explains nothing. */
const MEASURED = /^wait\.|duration|latency|elapsed|[._](ns|us|ms|s|secs?|seconds|millis)$/i;
/** Attributes that the readers of raftlens add: they say where a request was read from, not what it was. */
const ADDED = /^(log|raftlens)\./;
/** Times that somebody chose may be why. */
const CHOSEN = /timeout|limit|deadline|delay|ttl|interval|after/i;
/** Numbers whose order means nothing, such as ephemeral ports. */
const IDENTIFIER = /(^|[._])(port|pid|id)$/i;
/** Linux assigns client ports from here on; one stands for a connection, not for a cause. */
const EPHEMERAL_PORTS = 32_768;
/** Of the changes of a number, so many must go up for it to be a clock. */
const RISES = 0.9;
/** Rows that two lines must share to be told as one. */
const SAME = 0.9;

interface Candidate extends Difference {
  lead: number;
}

/** `known` is the filter that the rows were selected by: what it says is no news. */
export function contrast(
  data: Overview,
  rows: Uint32Array,
  others: Uint32Array,
  known = "",
): Difference[] {
  if (rows.length < 3 || others.length < 3) return [];
  const found: Candidate[] = [];
  for (const column of [...data.columns, operations(data)]) {
    if (isMeasured(column.key) || ADDED.test(column.key)) continue;
    found.push(...values(column, rows, others));
    const range =
      IDENTIFIER.test(column.key) || isClock(column, data) ? null : numbers(column, rows, others);
    if (range) found.push(range);
  }
  // Of attributes that select the same requests, show the one that a finding names.
  const named = new Set(data.answers.map((answer) => answer.key));
  const rank = ({ key, lead }: Candidate) => lead + (named.has(key) ? 1 - SAME : 0);
  found.sort((a, b) => rank(b) - rank(a));
  const told: Candidate[] = [];
  for (const candidate of found) {
    if (known.includes(candidate.condition)) continue;
    const same = told.find((it) => overlap(it, candidate, rows) >= SAME);
    // A value that far more of the other requests have is another fact about the same rows.
    if (!same || (same.key !== candidate.key && !isAsRare(candidate, same))) told.push(candidate);
    else if (same.key !== candidate.key && same.along.length < 3) {
      same.along.push(`${candidate.key} ${candidate.value}`);
    }
    if (told.length >= MAX_LINES) break;
  }
  return told;
}

/** Whether few more of the other requests have `a` than have `b`. */
function isAsRare(a: Difference, b: Difference): boolean {
  return a.othersWith - b.othersWith <= (1 - SAME) * (b.with + b.othersWith);
}

/** Whether an attribute is a time that was measured. */
export function isMeasured(key: string): boolean {
  return MEASURED.test(key) && !CHOSEN.test(key);
}

/** The rows of what was read in the order of their beginnings. */
const orders = new WeakMap<Overview, Uint32Array>();
const clocks = new WeakMap<Column, boolean>();

/** Whether a number only counts up, as the index of a log or the line of a file does: it says when a
 * request began, not what it was. */
export function isClock(column: Column, data: Overview): boolean {
  let known = clocks.get(column);
  if (known === undefined) {
    known = isNumeric(column) && countsUp(column, data);
    clocks.set(column, known);
  }
  return known;
}

function countsUp({ values, of }: Column, data: Overview): boolean {
  const { at } = data.rows;
  const order =
    orders.get(data) ?? Uint32Array.from(at.keys()).sort((a, b) => (at[a] ?? 0) - (at[b] ?? 0));
  orders.set(data, order);
  let [ups, changes, last] = [0, 0, Number.NaN];
  for (const row of order) {
    const value = values[of[row] ?? -1];
    if (typeof value !== "number") continue;
    changes += Number(value !== last && !Number.isNaN(last));
    ups += Number(value > last);
    last = value;
  }
  return ups >= changes * RISES;
}

/** Whether ranges of it make sense. */
function isNumeric({ values }: Column): boolean {
  return values.length >= 8 && values.every((value) => typeof value === "number");
}

/** What was asked for is an attribute like any other. */
export function operations(data: Overview): Column {
  const names = [...new Set(data.ops.map((op) => op.name))];
  const places = new Map(names.map((name, index) => [name, index]));
  const of = data.ops.map((op) => places.get(op.name) ?? -1);
  return { key: "operation", values: names, of: data.rows.op.map((op) => of[op] ?? -1) };
}

function values(column: Column, rows: Uint32Array, others: Uint32Array): Candidate[] {
  const mine = tally(column, rows);
  const theirs = tally(column, others);
  const found: Candidate[] = [];
  for (let value = 0; value < column.values.length; value++) {
    const counts: Counts = [mine[value] ?? 0, rows.length, theirs[value] ?? 0, others.length];
    const lead = leadOf(counts);
    const isEphemeral =
      column.key.endsWith("port") && Number(column.values[value]) >= EPHEMERAL_PORTS;
    if (lead === 0 || isEphemeral) continue;
    const name = String(column.values[value]);
    const has = (row: number) => valuesOf(column, row).includes(value);
    found.push(candidate(column.key, name, condition(column.key, name), counts, lead, has));
  }
  return found;
}

function tally(column: Column, rows: Uint32Array): Uint32Array {
  const counts = new Uint32Array(column.values.length);
  for (const row of rows) {
    for (const value of valuesOf(column, row)) counts[value] = (counts[value] ?? 0) + 1;
  }
  return counts;
}

/** The border that tells most apart, of some that lie between the values of `rows`. */
function numbers(column: Column, rows: Uint32Array, others: Uint32Array): Candidate | null {
  if (!isNumeric(column)) return null;
  const { values, key } = column;
  // As in the filter, one value of a request is enough.
  const extreme = (row: number, how: string) => {
    const all = valuesOf(column, row).map((value) => Number(values[value]));
    return all.length === 0 ? Number.NaN : how === ">=" ? Math.max(...all) : Math.min(...all);
  };
  let best: { border: number; how: string; counts: Counts; lead: number } | null = null;
  for (const how of [">=", "<="]) {
    const sorted = (all: Uint32Array) =>
      Float64Array.from(all, (row) => extreme(row, how))
        .filter((it) => !Number.isNaN(it))
        .sort();
    const [mine, theirs] = [sorted(rows), sorted(others)];
    for (let tenth = 0; tenth < 10; tenth++) {
      const border = mine[Math.floor((tenth * mine.length) / 10)];
      if (border === undefined) break;
      const among = (all: Float64Array) =>
        how === ">=" ? all.length - below(all, border, false) : below(all, border, true);
      const counts: Counts = [among(mine), rows.length, among(theirs), others.length];
      const lead = leadOf(counts);
      if (lead > (best?.lead ?? 0)) best = { border, how, counts, lead };
    }
  }
  if (!best) return null;
  const { border, how, counts, lead } = best;
  const has = (row: number) =>
    how === ">=" ? extreme(row, how) >= border : extreme(row, how) <= border;
  const words = `${how === ">=" ? "≥" : "≤"} ${border}`;
  return candidate(key, words, condition(key, border, how), counts, lead, has);
}

/** How many of `sorted` are below `border`, or with `isWith` no more than it. */
function below(sorted: Float64Array, border: number, isWith: boolean): number {
  let [from, to] = [0, sorted.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    const value = sorted[middle] ?? 0;
    if (value < border || (isWith && value === border)) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** Of the rows with something: how many, of how many, and the same of the others. */
type Counts = readonly [number, number, number, number];

/** By how much more often the rows have it; 0 where that may be chance. */
function leadOf([mine, of, theirs, othersOf]: Counts): number {
  const lead = mine / of - theirs / othersOf;
  if (mine < MIN_WITH || lead < MIN_LEAD) return 0;
  // With one more on each side, so that nothing is certain from few.
  const all = (mine + theirs + 1) / (of + othersOf + 2);
  const scatter = Math.sqrt(all * (1 - all) * (1 / of + 1 / othersOf));
  return lead < MIN_SIGMAS * scatter ? 0 : lead;
}

function candidate(
  key: string,
  value: string,
  condition: string,
  [mine, of, theirs, othersOf]: Counts,
  lead: number,
  has: (row: number) => boolean,
): Candidate {
  const counts = { with: mine, of, othersWith: theirs, othersOf };
  return { condition, key, value, ...counts, along: [], lead, has };
}

function overlap(a: Candidate, b: Candidate, rows: Uint32Array): number {
  let both = 0;
  let any = 0;
  for (const row of rows) {
    const [inA, inB] = [a.has(row), b.has(row)];
    both += Number(inA && inB);
    any += Number(inA || inB);
  }
  return any === 0 ? 0 : both / any;
}
