/** The filter's language: words that all must hold, such as `region=eu duration>100ms "GET /cart" -slow`. */

import type { Overview, Work } from "./data.ts";
import { parseMoment } from "./moments.ts";
import { parseDuration } from "./units.ts";
import type { Index } from "./values.ts";

/** Whether a row is meant. */
export type Test = (row: number) => boolean;

type Comparison = "=" | "!=" | ">" | "<" | ">=" | "<=";

/** What is known of the requests; all but the first comes a little later. */
export interface Sources {
  data: Overview;
  work: Work | null;
  values: Index | null;
}

export interface Term {
  /** As it was written. */
  words: string;
  test: Test;
}

export interface Filter {
  test: Test;
  terms: Term[];
  /** What could not be understood, or is nowhere, in words for the reader. */
  fault: string | null;
  /** Whether it waits for the operations that requests called, or for their values. */
  needsWork: boolean;
  needsValues: boolean;
}

const WORD = /(?:[^\s"]|"(?:[^"\\]|\\.)*"?)+/g;
const PARTS = /^((?:"(?:[^"\\]|\\.)*"|[^"=<>!])+)(!=|>=|<=|=|>|<)(.*)$/s;
const UNIT = /^(ns|us|µs|ms|s|m|min|h)$/i;
/** What is no attribute. */
const OWN = [
  "duration",
  "status",
  "took",
  "spans",
  "since",
  "until",
  "last",
  "calls",
  "service",
  "operation",
];

/** Span status as TraceQL and Jaeger write it, and whether it means an error. */
const STATUS = new Map([
  ["status=error", true],
  ["status=ok", false],
  ["error=true", true],
  ["error=false", false],
]);

/** Words, with what stands in quotes as one. */
export function split(text: string): string[] {
  return (text.match(WORD) ?? []).map(unquoted);
}

function unquoted(word: string): string {
  const inner = (text: string) => text.replace(/\\(.)/g, "$1");
  return word.replace(/"((?:[^"\\]|\\.)*)"?/g, (_, text) => inner(text));
}

/** `key=value`, in quotes where it must be. */
export function condition(key: string, value: string | number, how = "="): string {
  const word = (text: string) =>
    /[\s"\\=<>!]/.test(text) || text === "" ? `"${text.replace(/["\\]/g, "\\$&")}"` : text;
  return `${word(key)}${how}${word(String(value))}`;
}

/** The words of a filter as they are meant: `took > 20 ms` is one. */
export function terms(text: string): string[] {
  const found: string[] = [];
  for (const word of text.match(WORD) ?? []) {
    const last = found.at(-1) ?? "";
    const value = PARTS.exec(last)?.[3];
    const isUnit = UNIT.test(word) && /^\d+(\.\d+)?$/.test(value ?? "");
    const isTime = /^\d{4}-\d\d-\d\d$/.test(value ?? "") && /^\d\d?:\d\d/.test(word);
    const isMoment = /^(since|until)$/i.test(last) && /^\d/.test(word);
    if (last && (/^(!=|[=<>])/.test(word) || value === "" || isUnit || isTime)) {
      found[found.length - 1] = `${last}${isTime ? "T" : ""}${word}`;
    } else if (isMoment) found[found.length - 1] = `${last}=${word}`;
    else found.push(word);
  }
  return found;
}

export function filter(text: string, sources: Sources): Filter {
  const found: Filter = {
    test: () => true,
    terms: [],
    fault: null,
    needsWork: false,
    needsValues: false,
  };
  for (const words of terms(text)) {
    const isNot = words.length > 1 && words.startsWith("-");
    const test = term(isNot ? words.slice(1) : words, sources, found);
    if (test) found.terms.push({ words, test: isNot ? (row) => !test(row) : test });
  }
  found.test = (row) => found.terms.every((it) => it.test(row));
  return found;
}

function term(words: string, sources: Sources, found: Filter): Test | null {
  const parts = PARTS.exec(words);
  if (!parts) return word(unquoted(words), sources, found);
  const key = unquoted(parts[1] ?? "");
  const value = unquoted(parts[3] ?? "");
  const how = parts[2] as Comparison;
  const { data } = sources;
  const own = key.toLowerCase();
  // Programs also use these words as attributes, with other values.
  const isError = STATUS.get(`${own}=${value.toLowerCase()}`);
  if (isError !== undefined && (how === "=" || how === "!=")) {
    return (row) => ((data.rows.failed[row] === 1) === isError) === (how === "=");
  }
  if (own === "duration") {
    const isAttribute = parseDuration(value) === null && data.columns.some((it) => it.key === key);
    if (!isAttribute) return number(own, how, value, data, found);
  }
  switch (own) {
    case "took":
    case "spans":
      return number(own, how, value, data, found);
    case "since":
    case "until":
    case "last":
      return time(own, how, value, data, found);
    case "calls":
      return calls(value, how, sources, found);
    case "service":
    case "operation": {
      const of = data.ops.map((op) =>
        compareText(own === "service" ? op.service : op.name, how, value),
      );
      if (how === "=" && !of.includes(true)) found.fault = nowhere(own, value, names(data, own));
      return (row) => of[data.rows.op[row] ?? -1] ?? false;
    }
    default:
      return attribute(key, how, value, sources, found);
  }
}

function names(data: Overview, key: "service" | "operation"): string[] {
  return [...new Set(data.ops.map((op) => (key === "service" ? op.service : op.name)))];
}

function number(
  key: "duration" | "took" | "spans",
  how: Comparison,
  value: string,
  data: Overview,
  found: Filter,
): Test | null {
  const numbers = data.rows[key === "spans" ? key : "took"];
  const wanted = key !== "spans" ? parseDuration(value) : Number(value);
  if (value === "" || wanted === null || Number.isNaN(wanted)) {
    const example = key !== "spans" ? "a time with its unit, such as 20ms" : "a number, such as 20";
    found.fault = `${key}${how}${value}: expected ${example}`;
    return null;
  }
  return (row) => compare(numbers[row] ?? 0, how, wanted);
}

/** `since=14:02`, `until=14:10`, and `last=15min`, which moves along with what comes. */
function time(
  key: string,
  how: Comparison,
  value: string,
  data: Overview,
  found: Filter,
): Test | null {
  if (how !== "=") {
    found.fault = `${key}${how}${value}: expected ${key}=${value}`;
    return () => false;
  }
  const { at } = data.rows;
  const length = key === "last" ? parseDuration(value) : null;
  const wanted =
    key === "last" ? length && end(data) - length : parseMoment(value, BigInt(data.base_ns));
  if (wanted === null) {
    found.fault = `${key}=${value}: expected ${key === "last" ? "a time such as 15min" : "a time such as 14:02"}`;
    return null;
  }
  return (row) => (key === "until" ? (at[row] ?? 0) < wanted : (at[row] ?? 0) >= wanted);
}

const ends = new WeakMap<Overview, number>();

/** When the last request began. */
export function end(data: Overview): number {
  let known = ends.get(data);
  if (known === undefined) {
    known = data.rows.at.reduce((most, it) => Math.max(most, it), 0);
    ends.set(data, known);
  }
  return known;
}

function attribute(
  key: string,
  how: Comparison,
  value: string,
  { values }: Sources,
  found: Filter,
): Test | null {
  found.needsValues = true;
  if (!values) return null;
  const known = values.key(key);
  if (!known && key.toLowerCase() === "status") {
    found.fault = `status${how}${value}: expected error or ok`;
    return () => false;
  }
  if (!known) {
    const like = alike(key, [...values.names(), ...OWN]);
    const hint = like.length > 0 ? `; there is ${list(like)}` : "";
    const left = values.leftOut > 0 ? " among those indexed" : "";
    found.fault = `no request has an attribute ${key}${left}${hint}`;
    return () => false;
  }
  // Of several values one is enough; `!=` means that none of them is it.
  const isNot = how === "!=";
  const same = isNot ? "=" : how;
  const marks = values.having(`${same}${value}`, known, (it) => compareValue(it, same, value));
  if (!isNot && value !== "" && !marks.includes(1)) {
    found.fault = nowhere(known.key, how === "=" ? value : `${how} ${value}`, known.values);
  }
  return (row) => (marks[row] === 1) !== isNot;
}

/** `region is never eu-9, but eu-1, eu-2 or us-1`. */
function nowhere(key: string, value: string, values: (string | number)[]): string {
  const like = alike(value, values.map(String));
  const few = like.length > 0 ? like : values.slice(0, 4).map(String);
  const more = like.length === 0 && values.length > few.length ? " and others" : "";
  const short = few.map((it) => (it.length > 60 ? `${it.slice(0, 60)}…` : it));
  return `${key} is never ${value}${short.length > 0 ? `, but ${list(short)}${more}` : ""}`;
}

function list(words: string[]): string {
  return words.length < 2
    ? (words[0] ?? "")
    : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;
}

/** Up to three words that somebody may have meant. */
function alike(word: string, known: string[]): string[] {
  const wanted = word.toLowerCase();
  if (wanted.length < 2) return [];
  const far = (it: string) => {
    const text = it.toLowerCase();
    return text.includes(wanted) || wanted.includes(text) ? 0 : edits(wanted, text.slice(0, 60));
  };
  const near = known
    .filter((it) => it.length > 1)
    .slice(0, 20_000)
    .map((it) => ({ it, far: far(it) }))
    .filter(({ far }) => far <= Math.min(2, wanted.length / 3));
  return near
    .sort((a, b) => a.far - b.far || a.it.length - b.it.length)
    .slice(0, 3)
    .map(({ it }) => it);
}

/** Letters that must change to make one word the other; words that differ much in length need no count. */
function edits(a: string, b: string): number {
  if (Math.abs(a.length - b.length) > 2) return 9;
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const changed = (row[j - 1] ?? 0) + Number(a[i - 1] !== b[j - 1]);
      next.push(Math.min(changed, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 9;
}

/** Requests that called an operation: `calls="GET /cart"`. */
function calls(
  value: string,
  how: Comparison,
  { data, work }: Sources,
  found: Filter,
): Test | null {
  found.needsWork = true;
  if (!work) return null;
  // Charts write a placeholder such as {id} for the part of a name that varies.
  const literals = value.split(/\{\w*\}/).map((it) => it.replace(/[^\w\s]/g, "\\$&"));
  const pattern = new RegExp(`^${literals.join("[^/ ]+")}$`, "i");
  const isMeant = data.ops.map((op) =>
    [op.name, `${op.service} ${op.name}`, op.service].some((it) => pattern.test(it)),
  );
  if (!isMeant.includes(true)) {
    found.fault = nowhere("calls", value, [...names(data, "operation"), ...names(data, "service")]);
  }
  const has = calling(work, isMeant);
  return (row) => has(row) === (how !== "!=");
}

function calling(work: Work, isMeant: boolean[]): Test {
  return (row) => {
    const [from, to] = [work.start[row] ?? 0, work.start[row + 1] ?? 0];
    for (let at = from; at < to; at++) if (isMeant[work.op[at] ?? -1]) return true;
    return false;
  };
}

/** A word alone is looked for in names, in verdicts, in values, and at the beginning of ids. */
function word(text: string, { data, work, values }: Sources, found: Filter): Test | null {
  const { rows } = data;
  const wanted = text.toLowerCase();
  if (wanted === "slow") return (row) => rows.slow[row] === 1;
  if (wanted === "failed" || wanted === "error") return (row) => rows.failed[row] === 1;
  if (wanted === "") return null;
  found.needsWork = true;
  found.needsValues = true;
  if (!work || !values) return null;
  const isId = /^[0-9a-f]{6,32}$/.test(wanted);
  const has = (it: string) => it.toLowerCase().includes(wanted);
  const ops = data.ops.map((op) => has(op.name) || has(op.service));
  const calls = ops.includes(true) ? calling(work, ops) : () => false;
  const titles = data.whys.map((it) => has(it.title) || has(it.cause));
  const sentences = data.sentences.map(has);
  const marks = values.containing(wanted);
  const test: Test = (row) =>
    marks[row] === 1 ||
    calls(row) ||
    titles[rows.why[row] ?? -1] ||
    sentences[rows.sentence[row] ?? -1] ||
    (isId && isSameId(rows.id[row] ?? "", wanted));
  if (!rows.id.some((_, row) => test(row))) {
    const like = alike(text, [
      ...names(data, "operation"),
      ...names(data, "service"),
      ...values.names(),
    ]);
    found.fault = `no request has “${text}” in it${like.length > 0 ? `; there is ${list(like)}` : ""}`;
  }
  return test;
}

function compare(value: number, how: Comparison, wanted: number): boolean {
  switch (how) {
    case "=":
      return value === wanted;
    case "!=":
      return value !== wanted;
    case ">":
      return value > wanted;
    case "<":
      return value < wanted;
    case ">=":
      return value >= wanted;
    case "<=":
      return value <= wanted;
  }
}

/** Equal in any letter case; texts are neither more nor less than others. */
function compareText(value: string, how: Comparison, wanted: string): boolean {
  const isIt = value.toLowerCase() === wanted.toLowerCase();
  return how === "!=" ? !isIt : how === "=" && isIt;
}

function compareValue(value: string | number, how: Comparison, wanted: string): boolean {
  // Many programs write numbers as text.
  const mine = typeof value === "number" || how !== "=" ? asNumber(value) : Number.NaN;
  const theirs = asNumber(wanted);
  if (!Number.isNaN(mine) && !Number.isNaN(theirs)) return compare(mine, how, theirs);
  return compareText(String(value), how, wanted);
}

function asNumber(value: string | number): number {
  if (typeof value === "number") return value;
  return value.trim() === "" ? Number.NaN : (parseDuration(value) ?? Number(value));
}

/** Ids are cut to what tells them apart; a whole one, or less, means the same. */
export function isSameId(known: string, wanted: string): boolean {
  return known !== "" && (known.startsWith(wanted) || wanted.startsWith(known));
}
