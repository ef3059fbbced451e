import assert from "node:assert/strict";
import { test } from "node:test";
import { contrast } from "../src/contrast.ts";
import { others, select } from "../src/selection.ts";
import { meanTimes } from "../src/series.ts";
import { type Made, overview, work } from "./data.ts";

/** Numbers that look like chance and are the same each time. */
function chance(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
}

function requests(count: number, isSlow: (row: number) => boolean, make: (row: number) => Made) {
  const data = overview(Array.from({ length: count }, (_, row) => make(row)));
  const slow = Uint32Array.from({ length: count }, (_, row) => row).filter(isSlow);
  return { data, slow, rest: others(count, slow) };
}

test("what slow requests share is told with counts, and what goes along with it as one", () => {
  const isSlow = (row: number) => row % 20 === 0;
  const { data, slow, rest } = requests(1000, isSlow, (row) => ({
    took: 1,
    attributes: {
      region: isSlow(row) ? "eu" : row % 3 === 0 ? "eu" : "us",
      zone: isSlow(row) ? "eu-2" : row % 3 === 0 ? "eu-2" : "us-1",
      color: row % 7 ? "red" : "blue",
    },
  }));
  const [first, ...more] = contrast(data, slow, rest);
  assert.equal(first?.condition, "region=eu");
  assert.deepEqual([first?.with, first?.of, first?.othersOf], [50, 50, 950]);
  assert.deepEqual(first?.along, ["zone eu-2"]);
  assert.deepEqual(more, []);
});

test("a value that many other requests have too is a line of its own", () => {
  const hasFailed = (row: number) => row % 30 === 0;
  const { data, slow, rest } = requests(1200, hasFailed, (row) => ({
    took: 1,
    attributes: { status: hasFailed(row) ? "502" : "200", region: row % 3 === 0 ? "ap" : "eu" },
  }));
  assert.deepEqual(
    contrast(data, slow, rest).map((it) => it.condition),
    ["status=502", "region=ap"],
  );
});

test("ranges of numbers are told", () => {
  const random = chance(7);
  const isSlow = (row: number) => row % 10 === 0;
  const { data, slow, rest } = requests(2000, isSlow, (row) => ({
    took: 1,
    attributes: { size: Math.floor(isSlow(row) ? 5000 + random() * 1000 : random() * 1000) },
  }));
  const [first] = contrast(data, slow, rest);
  assert.match(first?.condition ?? "", /^"?size"?>=50\d\d$/);
  assert.equal(first?.othersWith, 0);
});

test("what is slow itself, and what only counts up, is no reason", () => {
  const isSlow = (row: number) => row >= 900 && row % 2 === 0;
  const { data, slow, rest } = requests(1000, isSlow, (row) => ({
    took: 1,
    attributes: {
      "wait.disk_ns": isSlow(row) ? 9_000_000 + row : row % 50,
      "raft.index": 4 * row,
      timeout_ms: isSlow(row) ? 5 : 50,
    },
  }));
  assert.deepEqual(
    contrast(data, slow, rest).map((it) => it.condition),
    ["timeout_ms=5"],
  );
});

test("what a reader added is no reason", () => {
  const isSlow = (row: number) => row % 10 === 0;
  const { data, slow, rest } = requests(1000, isSlow, (row) => ({
    took: 1,
    attributes: {
      "log.file.name": isSlow(row) ? "etcd.log" : "",
      "raftlens.source": isSlow(row) ? "etcd" : "",
    },
  }));
  assert.deepEqual(contrast(data, slow, rest), []);
});

test("chance says nothing", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = chance(seed);
    const { data, slow, rest } = requests(
      600,
      (row) => row % 12 === 0,
      () => ({
        took: 1,
        attributes: {
          a: Math.floor(random() * 4),
          b: `v${Math.floor(random() * 20)}`,
          c: random(),
        },
      }),
    );
    assert.deepEqual(contrast(data, slow, rest), [], `seed ${seed}`);
  }
});

test("selections and their work add up", () => {
  const data = overview([{ took: 1e6 }, { took: 3e6, why: 0 }, { took: 2e6, op: 1 }]);
  const selection = {
    time: null,
    took: [2e6, 9e6] as [number, number],
    step: "",
    answer: "",
    find: "",
  };
  const sources = { data, work: null, values: null };
  assert.deepEqual([...select(sources, selection).rows], [1, 2]);
  data.answers = [
    {
      word: "disk_sync||store 2|store 3",
      label: "",
      headline: "",
      help: [],
      at_fault: [],
      summary: [],
      size: null,
      affected: 0,
      sentence: "",
      evidence: [],
      example: 1,
      rows: [1, 1],
    },
  ];
  const answered = { ...selection, took: null, answer: "disk_sync||store 2" };
  assert.deepEqual([...select(sources, answered).rows], [1, 2]);
  const gone = select(sources, { ...answered, answer: "disk_sync||store 1" });
  assert.deepEqual(
    [[...gone.rows], gone.fault],
    [[], "the latest requests do not have this finding"],
  );
  assert.deepEqual(meanTimes(data, work(data, [0]), Uint32Array.of(0, 1)), [1000, 2500]);
});
