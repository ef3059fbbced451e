import assert from "node:assert/strict";
import { test } from "node:test";
import { EVERYTHING, readAddress, START, type View, writeAddress } from "../src/address.ts";

test("an address gives back what was looked at", () => {
  const view: View = {
    selection: {
      time: [5, 9],
      took: [1000, 2000],
      step: "inspect",
      answer: "attribute a=b",
      find: 'region="eu & us" #1',
    },
    tab: "compare",
    sort: "region",
    open: "GET /",
    request: "abc",
    beside: "def",
    recorded: true,
    sequence: true,
    lanes: true,
    by: "region",
    against: { ...EVERYTHING, find: "a=b" },
  };
  assert.deepEqual(readAddress(`#${writeAddress(view)}`), view);
  assert.equal(writeAddress(START), "");
  assert.deepEqual(readAddress(""), START);
});

test("an address that somebody wrote wrongly is what can be made of it", () => {
  assert.deepEqual(readAddress("#tab=nothing&time=9-5&took=x&%%%"), START);
});
