/** Requests to test with. */

import type { Known, Overview, Work } from "../src/data.ts";
import { Index } from "../src/values.ts";

export interface Made {
  took: number;
  op?: number;
  why?: number;
  failed?: boolean;
  attributes?: Record<string, string | number>;
}

export function overview(made: Made[]): Overview {
  const keys = [...new Set(made.flatMap((it) => Object.keys(it.attributes ?? {})))];
  const columns = keys.map((key) => {
    const cells = made.map((it) => it.attributes?.[key]);
    const values = [...new Set(cells.filter((cell) => cell !== undefined))];
    return { key, values, of: cells.map((it) => (it === undefined ? -1 : values.indexOf(it))) };
  });
  return {
    version: 1,
    title: "test",
    base_ns: "1700000000000000000",
    spans: made.length,
    requests: made.length,
    every: 1,
    rows: {
      id: made.map((_, row) => (row + 0x10000000).toString(16)),
      at: made.map((_, row) => row * 1e6),
      took: made.map((it) => it.took),
      median: made.map(() => 0),
      op: made.map((it) => it.op ?? 0),
      why: made.map((it) => it.why ?? -1),
      place: [],
      sentence: made.map((it) => it.why ?? -1),
      slow: made.map((it) => (it.why === undefined ? 0 : 1)),
      failed: made.map((it) => (it.failed ? 1 : 0)),
      spans: made.map(() => 1),
      kept: made.map(() => 1),
    },
    ops: [
      { service: "shop", name: "GET /cart" },
      { service: "bank", name: "pay" },
    ],
    whys: [{ cause: "disk_sync", title: "Disk sync", next: "" }],
    budgets: [],
    answers: [],
    sentences: ["store 3 waited for its disk"],
    limits: [],
    columns,
    notes: [],
  };
}

/** Every request called its own operation; those of `others` the second one as well. */
export function work(data: Overview, others: number[]): Work {
  const made: Work = {
    version: 1,
    start: [0],
    op: [],
    ns: [],
    stacks: { frames: [], start: [], frame: [], ns: [] },
  };
  data.rows.op.forEach((op, row) => {
    for (const called of others.includes(row) ? [op, 1] : [op]) {
      made.op.push(called);
      made.ns.push(called === op ? 1000 : 5000);
    }
    made.start.push(made.op.length);
  });
  return made;
}

/** What the requests have: their columns, and `more` values of some rows, as other spans may have them. */
export function index(data: Overview, more: [number, string, string | number][] = []): Index {
  const all: [number, string, string | number][] = data.columns.flatMap(({ key, values, of }) =>
    of.flatMap((value, row): [number, string, string | number][] =>
      value < 0 ? [] : [[row, key, values[value] ?? ""]],
    ),
  );
  const keys = new Map<string, Known & { last: number }>();
  for (const [row, key, value] of [...all, ...more].sort(([a], [b]) => a - b)) {
    const known = keys.get(key) ?? { key, values: [], rows: [], of: [], last: 0 };
    keys.set(key, known);
    if (!known.values.includes(value)) known.values.push(value);
    known.rows.push(row - known.last);
    known.of.push(known.values.indexOf(value));
    known.last = row;
  }
  return new Index({ version: 1, keys: [...keys.values()], left_out: 0 }, data.rows.id.length);
}
