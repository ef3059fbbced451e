/** What requests can be found by: every value of their spans and processes. */

import type { Column, Known, Values } from "./data.ts";

/** Longest text that is known; `viz/src/page/search.rs` cuts in the same way. */
const MAX_TEXT = 200;

const further = new WeakMap<Column, Map<number, number[]>>();

/** All values that a row has in a column, as indices. */
export function valuesOf(column: Column, row: number): number[] {
  const first = column.of[row] ?? -1;
  if (first < 0) return [];
  if (!column.more) return [first];
  let all = further.get(column);
  if (!all) {
    all = new Map();
    for (const [of, value] of column.more)
      all.set(of, [...(all.get(of) ?? [column.of[of] ?? -1]), value]);
    further.set(column, all);
  }
  return all.get(row) ?? [first];
}

export class Index {
  readonly version: number;
  readonly leftOut: number;
  private readonly keys = new Map<string, Known>();
  private readonly found = new Map<string, Uint8Array>();

  constructor(
    values: Values,
    private readonly rows: number,
  ) {
    this.version = values.version;
    this.leftOut = values.left_out;
    for (const known of values.keys) this.keys.set(known.key, known);
  }

  names(): string[] {
    return [...this.keys.keys()];
  }

  /** An attribute, in any letter case if it is not there as it is written. */
  key(name: string): Known | undefined {
    const exact = this.keys.get(name);
    if (exact) return exact;
    const wanted = name.toLowerCase();
    return [...this.keys.values()].find((it) => it.key.toLowerCase() === wanted);
  }

  /** The rows that have a value of this attribute which is meant, as marks; `name` is what was asked. */
  having(name: string, known: Known, isMeant: (value: string | number) => boolean): Uint8Array {
    return this.once(`${known.key} ${name}`, (marks) => mark(marks, known, isMeant));
  }

  /** The rows that have a word in any value. */
  containing(word: string): Uint8Array {
    const has = (value: string | number) => String(value).toLowerCase().includes(word);
    return this.once(word, (marks) => {
      for (const known of this.keys.values()) mark(marks, known, has);
    });
  }

  /** What was found of the last words is kept: some are looked for at each letter that is typed. */
  private once(name: string, fill: (marks: Uint8Array) => void): Uint8Array {
    const known = this.found.get(name);
    if (known) return known;
    const marks = new Uint8Array(this.rows);
    fill(marks);
    if (this.found.size >= 50) this.found.clear();
    this.found.set(name, marks);
    return marks;
  }
}

function mark(marks: Uint8Array, known: Known, isMeant: (value: string | number) => boolean) {
  const meant = known.values.map(isMeant);
  if (!meant.includes(true)) return;
  let row = 0;
  known.rows.forEach((distance, at) => {
    row += distance;
    if (meant[known.of[at] ?? -1]) marks[row] = 1;
  });
}

/** Text as the index has it: cut where it is long. */
export function asKnown(text: string): string {
  const [, begin, whole] = /^(.*)… \((\d+) characters\)$/s.exec(text) ?? [];
  const letters = [...(begin ?? text)];
  if (letters.length <= MAX_TEXT) return text;
  return `${letters.slice(0, MAX_TEXT).join("")}… (${whole ?? letters.length} characters)`;
}
