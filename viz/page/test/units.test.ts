import assert from "node:assert/strict";
import { test } from "node:test";
import { duration, durations, parseDuration, percent, plain, ticks } from "../src/units.ts";

test("durations have three digits and a unit", () => {
  const cases: [number, string][] = [
    [0, "0"],
    [7, "7 ns"],
    [999.9, "1 µs"],
    [1500, "1.5 µs"],
    [16_768_467, "16.8 ms"],
    [999_960_000, "1 s"],
    [100_000_000, "100 ms"],
    [75_000_000_000, "75 s"],
    [300_000_000_000, "5 min"],
  ];
  for (const [ns, text] of cases) assert.equal(duration(ns), text);
});

test("an axis has several round times, whatever it spans", () => {
  assert.deepEqual(durations(5e5, 2e8), [1e6, 1e7, 1e8]);
  assert.deepEqual(durations(2e7, 7e8), [2e7, 5e7, 1e8, 2e8, 5e8]);
  assert.deepEqual(durations(1e9, 3e9), [1e9, 2e9]);
});

test("durations are read as they are written", () => {
  assert.equal(parseDuration("20ms"), 20e6);
  assert.equal(parseDuration("1.5 s"), 1.5e9);
  assert.equal(parseDuration("20"), null);
});

test("few are not none, and most are not all", () => {
  assert.deepEqual([0, 0.001, 0.5, 0.999, 1].map(percent), ["0%", "<1%", "50%", ">99%", "100%"]);
});

test("letters that would change the text around them are shown as such", () => {
  assert.equal(plain("a\u202eb\u0000c\td"), "a\u{fffd}b\u{fffd}c\td");
  assert.equal(plain("x".repeat(1_000_000), 5), "xxxxx… (1,000,000 characters)");
});

test("ticks are round", () => {
  assert.deepEqual(ticks(0, 43.9e6, 5), [0, 10e6, 20e6, 30e6, 40e6]);
  assert.deepEqual(ticks(130, 270, 4), [150, 200, 250]);
  assert.deepEqual(ticks(0, 0, 4), [0]);
});
