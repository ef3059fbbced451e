import assert from "node:assert/strict";
import { test } from "node:test";
import { absolute, clock, moment, parseMoment, period, relative } from "../src/moments.ts";

/** 2023-11-14T22:13:20Z */
const BASE = 1_700_000_000_000_000_000n;

test("a moment has its date and time zone", () => {
  assert.equal(moment(BASE, 1e6), "2023-11-14 22:13:20.001 UTC");
  assert.equal(period(BASE, [0, 7200e9]), "2023-11-14 22:13:20 to 2023-11-15 00:13:20 UTC");
});

test("a period stays where it is when the first request changes", () => {
  assert.deepEqual(relative(BASE - 5000n, absolute(BASE, [1000, 3000])), [6000, 9000]);
});

test("a clock is as exact as what is looked at", () => {
  const shown = [1e9, 60e9, 3600e9, 100_000e9].map((span) => clock(BASE, 0, span));
  assert.deepEqual(shown, ["22:13:20.000", "22:13:20", "22:13", "11-14 22:13"]);
});

test("a time of the day is the next one", () => {
  assert.equal(parseMoment("22:14", BASE), 40e9);
  assert.equal(parseMoment("22:14Z", BASE), 40e9);
  assert.equal(parseMoment("2023-11-14 22:13:21.5", BASE), 1.5e9);
  assert.equal(parseMoment("25:00", BASE), null);
  assert.equal(parseMoment("noon", BASE), null);
});
