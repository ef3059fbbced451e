import assert from "node:assert/strict";
import { test } from "node:test";
import { contrast } from "../src/contrast.ts";
import type { Stacks } from "../src/data.ts";
import { filter } from "../src/filter.ts";
import { byOperation, byValue, frames, overTime, summarize } from "../src/series.ts";
import { index, overview } from "./data.ts";

const range = (from: number, to: number) =>
  Uint32Array.from({ length: to - from }, (_, at) => from + at);

test("percentiles are by nearest rank, and sampled requests are weighted", () => {
  const data = overview(
    Array.from(range(1, 101), (took) => (took > 90 ? { took, why: 0 } : { took })),
  );
  const { requests, p50, p95, p99 } = summarize(data, range(0, 100));
  assert.deepEqual([requests, p50, p95, p99], [100, 50, 95, 99]);
  const halves = overTime(data, range(0, 100), 99e6, 2);
  assert.deepEqual(
    halves.map((it) => [it.requests, it.slow]),
    [
      [50, 0],
      [50, 10],
    ],
  );
  const weighted = summarize({ ...data, requests: 1000 }, range(0, 100));
  assert.deepEqual([weighted.requests, weighted.p99], [1000, 90]);
});

test("every value of a request counts, not only its first", () => {
  const data = overview(Array.from(range(0, 100), () => ({ took: 1 })));
  const more = Array.from(range(0, 100), (row): [number, number] => [row, row < 20 ? 2 : 1]);
  const column = { key: "version", values: ["gateway", "old", "new"], of: more.map(() => 0), more };
  data.columns = [column];
  const [first] = contrast(data, range(0, 21), range(21, 100));
  assert.deepEqual([first?.condition, first?.with, first?.othersWith], ["version=new", 20, 0]);
  const groups = byValue(data, range(0, 100), column).map((it) => [it.value, it.requests]);
  assert.deepEqual(groups, [
    ["gateway", 100],
    ["new", 20],
    ["old", 80],
  ]);
});

test("a recursive call adds self time but no total time", () => {
  const data = overview([{ took: 7 }]);
  const stacks: Stacks = {
    frames: [
      [-1, 0],
      [0, 1],
      [1, 0],
    ],
    start: [0, 3],
    frame: [0, 1, 2],
    ns: [1, 2, 4],
  };
  const sums = byOperation(frames(data, stacks, range(0, 1)));
  assert.deepEqual(
    sums.map((it) => [it.name, it.self, it.total]),
    [
      ["GET /cart", 5, 7],
      ["pay", 2, 6],
    ],
  );
});

test("duration and status filter as in TraceQL, and attributes of those names still work", () => {
  const data = overview([
    { took: 200e6, attributes: { status: "paid", duration: 3 } },
    { took: 5e6, failed: true },
  ]);
  const rows = (text: string) =>
    [0, 1].filter(filter(text, { data, work: null, values: index(data) }).test);
  for (const text of [
    "duration>100ms",
    "status!=error",
    "status=ok",
    "status=paid",
    "duration=3",
  ]) {
    assert.deepEqual(rows(text), [0], text);
  }
  for (const text of ["status=error", "error", "error=true", "duration < 6 ms"]) {
    assert.deepEqual(rows(text), [1], text);
  }
});
