/** What is slow, since when, for whom, why, show me one: at most five clicks, whatever was recorded. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { shop } from "./shop.ts";
import { file, leave, serve, visit } from "./visitor.ts";

const MAX_CLICKS = 5;
/** What `raftlens demo` writes. */
const DEMO = process.env.DEMO ?? "../../out/traces.otlp.jsonl";
const ETCD = "../../tracer/contrib/logs/tests/store_logs/3.6-slow-disk";

interface Expected {
  what: RegExp;
  whom: RegExp;
  why: RegExp;
  /** The bar that took its time. */
  one: RegExp;
}

const SHOP: Expected = {
  what: /payment POST bank/,
  whom: /region=eu-2/,
  why: /payment POST bank has \d+ ms of self time \(\d+%\)/,
  one: /POST bank/,
};
/** Whom it concerns is a member of the cluster. */
const LOG: Expected = {
  what: /^disk_sync/,
  whom: /n1/,
  why: /disk|fsync/,
  one: /quorum|get previous|process raft request/,
};
const CLUSTER: Expected = {
  what: /^apply_lag/,
  whom: /store \d/,
  why: /apply lag on store \d/,
  one: /apply/,
};

after(leave);

async function answer(input: string, expected: Expected) {
  const served = await serve(input);
  try {
    const { page, faults } = await visit(served.url);
    let clicks = 0;
    const click = async (selector: string) => {
      clicks += 1;
      await page.locator(selector).first().click();
    };
    const cause = page.locator(".answers li", { hasText: expected.what });
    await page.waitForSelector(".answers li");
    // On a busy machine others may cost more.
    if ((await cause.count()) === 0) await click(".answers .more");
    await cause.first().waitFor();
    assert.match(
      (await page.locator(".incident image").getAttribute("href")) ?? "",
      /\d\d%3A\d\d%3A\d\d/,
    );
    // Something says why before anything is clicked.
    assert.notEqual(await page.locator(".headline .sentence").first().innerText(), "");
    clicks += 1;
    await cause.first().locator("button").first().click();
    await page.waitForSelector(".answers .chosen");
    const whom = page.locator(".headline .sentence, .common .what");
    assert.match((await whom.allInnerTexts()).join("\n"), expected.whom);
    await click(".example .open");
    await page.waitForSelector(".request .line");
    assert.match(await page.locator(".request .verdict").innerText(), expected.why);
    const bars = page.locator(".request .line:has(.path) .label");
    assert.match((await bars.allInnerTexts()).join("\n"), expected.one);
    assert.ok(clicks <= MAX_CLICKS);
    assert.deepEqual(faults, []);
  } finally {
    served.end();
  }
}

test("a web shop's traces", () => answer(file("asked.otlp.jsonl", shop(20_000).text), SHOP));

test("the logs of an etcd cluster", () => answer(ETCD, LOG));

test("the demonstration", async (context) => {
  if (!existsSync(DEMO)) return context.skip(`no ${DEMO}: raftlens demo writes it`);
  await answer(DEMO, CLUSTER);
});
