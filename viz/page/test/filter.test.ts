import assert from "node:assert/strict";
import { test } from "node:test";
import { condition, type Filter, filter, isSameId, split, terms } from "../src/filter.ts";
import { asKnown } from "../src/values.ts";
import { index, overview, work } from "./data.ts";

const data = overview([
  { took: 1e6, attributes: { region: "eu", size: 10 } },
  { took: 30e6, why: 0, attributes: { region: "us", size: 900, "user name": 'a "b"' } },
  { took: 5e6, op: 1, failed: true, attributes: { region: "eu west" } },
]);
/** What spans below the first one have. */
const values = index(data, [
  [0, "service.version", "2.3.1"],
  [1, "service.version", "2.3.1"],
  [1, "region", "eu"],
  [2, "http.status", "503"],
]);
const sources = { data, work: work(data, [1]), values };

function filtered(text: string): Filter {
  return filter(text, sources);
}

function rows(text: string): number[] {
  return [0, 1, 2].filter(filtered(text).test);
}

test("words select by attributes, times, names and verdicts", () => {
  const cases: [string, number[]][] = [
    ["", [0, 1, 2]],
    ["region=eu", [0, 1]],
    ["region!=eu", [2]],
    ['region="eu west"', [2]],
    ["-region=eu", [2]],
    ["size>=10 size<900", [0]],
    ["took>2ms", [1, 2]],
    ["took>2ms took<=5ms", [2]],
    ["slow", [1]],
    ["failed", [2]],
    ["-slow -failed", [0]],
    ["operation=pay", [2]],
    ["service=shop", [0, 1]],
    ['calls="bank pay"', [1, 2]],
    ["DISK", [1]],
    ["cart", [0, 1]],
    ["10000001", [1]],
    ["nothing", []],
  ];
  for (const [text, expected] of cases) assert.deepEqual(rows(text), expected, text);
});

test("every value of every span is found, in any letter case, and numbers that are text", () => {
  const cases: [string, number[]][] = [
    ["service.version=2.3.1", [0, 1]],
    ["2.3.1", [0, 1]],
    ["Service.Version=2.3.1", [0, 1]],
    ["REGION=EU", [0, 1]],
    ["http.status>=500", [2]],
    ["http.status<500", []],
    ["Calls=BANK", [1, 2]],
  ];
  for (const [text, expected] of cases) assert.deepEqual(rows(text), expected, text);
});

test("spaces are where people put them", () => {
  const cases: [string, number[]][] = [
    ["took>20 ms", [1]],
    ["took > 20 ms slow", [1]],
    ["-took > 20ms", [0, 2]],
    ["region = eu", [0, 1]],
    ["  slow  ", [1]],
  ];
  for (const [text, expected] of cases) assert.deepEqual(rows(text), expected, text);
  assert.deepEqual(terms("since 14:02 a b=c"), ["since=14:02", "a", "b=c"]);
});

test("times of the day select, and the last minutes", () => {
  // The requests begin at 22:13:20 UTC, a millisecond apart.
  assert.deepEqual(rows("since=22:13:20.001Z"), [1, 2]);
  assert.deepEqual(rows("until=22:13:20.002Z"), [0, 1]);
  assert.deepEqual(rows("since=2023-11-14T22:14Z"), []);
  assert.deepEqual(rows("last=1ms"), [1, 2]);
  assert.match(filtered("since=soon").fault ?? "", /a time such as 14:02/);
});

test("what cannot be understood is said", () => {
  assert.match(filtered("took>soon").fault ?? "", /expected a time with its unit, such as 20ms/);
  assert.match(filtered("took>20").fault ?? "", /such as 20ms/);
  assert.equal(filtered("region=").fault, null);
});

test("where a word finds nothing there is a hint", () => {
  const cases: [string, RegExp][] = [
    ["regoin=eu", /no request has an attribute regoin; there is region/],
    ["region=asia", /region is never asia, but eu, us and eu west/],
    ["operation=GET", /operation is never GET, but GET \/cart/],
    ["carts", /no request has “carts” in it/],
  ];
  for (const [text, expected] of cases) {
    assert.match(filtered(text).fault ?? "", expected);
    assert.deepEqual(rows(text), []);
  }
});

test("what is not known yet is waited for", () => {
  const early = filter("region=eu cart", { data, work: null, values: null });
  assert.deepEqual([early.needsWork, early.needsValues, early.fault], [true, true, null]);
});

test("long values are looked for as they are known", () => {
  assert.equal(asKnown("short"), "short");
  const long = "x".repeat(300);
  assert.equal(asKnown(long), `${"x".repeat(200)}… (300 characters)`);
  assert.equal(asKnown(`${long}… (9000 characters)`), `${"x".repeat(200)}… (9000 characters)`);
});

test("a condition finds what it was made of, whatever letters are in it", () => {
  assert.deepEqual(rows(condition("user name", 'a "b"')), [1]);
  assert.equal(condition("region", "eu"), "region=eu");
  assert.deepEqual(split('a="b c" d'), ["a=b c", "d"]);
});

test("ids may be whole or the beginning", () => {
  assert.ok(isSameId("10000001", "10000001aa"));
  assert.ok(isSameId("10000001", "1000"));
  assert.ok(!isSameId("10000001", "10000002aa"));
});
