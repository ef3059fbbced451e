/** What somebody does who keeps the page open: searches, looks closer, goes back, prints. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Page } from "playwright-core";
import { shop } from "./shop.ts";
import { file, leave, raftlens, type Served, serve, visit } from "./visitor.ts";

const FILTER = '[aria-label="Filter requests"]';
const LOGS = "https://logs.example.org/?q={trace_id}";

let served: Served;
let path = "";

before(async () => {
  const version = '{"key":"service.version","value":{"stringValue":"2.3.1"}}';
  const payment = '{"key":"service.name","value":{"stringValue":"payment"}}';
  path = file("kept.otlp.jsonl", shop(4_000).text.replaceAll(payment, `${payment},${version}`));
  served = await serve(path, "--log-url", LOGS);
});

after(leave);

async function found(page: Page, words: string): Promise<number> {
  await page.fill(FILTER, words);
  await page.waitForFunction(() =>
    /\d/.test(document.querySelector(".found b")?.textContent ?? ""),
  );
  return Number((await page.locator(".found b").innerText()).replace(",", ""));
}

test("every value is found, and where there is none the page says what there is", async () => {
  const { page, faults } = await visit(`${served.url}#tab=requests`);
  await page.waitForSelector(".row");
  // Payment alone has a version, and no request begins there.
  assert.equal(await found(page, "service.version=2.3.1"), 400);
  assert.equal(await found(page, "REGION=EU-2"), await found(page, "region=eu-2"));
  assert.equal(await found(page, "took > 100 ms"), await found(page, "duration>100ms"));
  assert.equal(await found(page, "status!=error"), 400);
  assert.equal(await found(page, "region=asia"), 0);
  assert.match(await page.locator(".table .nothing").innerText(), /region is never asia, but eu-1/);
  await page.goto(`${served.url}#answer=gone`);
  await page.waitForSelector("text=the latest requests do not have this finding");
  assert.deepEqual(faults, []);
});

test("slow is what raftlens slow calls slow, everywhere", async () => {
  const { page } = await visit(`${served.url}#tab=requests`);
  const said = /(\d+) slow/.exec(raftlens("slow", path))?.[1];
  await page.waitForSelector(".row");
  assert.ok((await page.title()).startsWith(`(${said} slow)`));
  assert.match(await page.locator(".counts").innerText(), new RegExp(`${said} slow`));
  assert.match(
    await page.locator(".limits").innerText(),
    /POST \/checkout\s+\d+\/[\d,]+ slow, ≥ .*s/,
  );
  assert.equal(await found(page, "slow"), Number(said));
});

test("a span tells its ids, version and logs, and its values find requests", async () => {
  const { page, faults } = await visit(`${served.url}#tab=requests`);
  await page.click("button.took");
  await page.fill('[aria-label="Find in the request"]', "bank");
  await page.keyboard.press("Enter");
  await page.waitForSelector(".details");
  assert.match(await page.locator(".details header").innerText(), /payment version 2\.3\.1/);
  const logs = await page.locator(".details a").getAttribute("href");
  assert.match(logs ?? "", /^https:\/\/logs\.example\.org\/\?q=[0-9a-f]{32}$/);
  await page.click("text=Zoom to span");
  await page.waitForSelector("text=Reset zoom");
  await page
    .locator(".details dd button", { hasText: /^eu-2$/ })
    .first()
    .click();
  await page.waitForURL(/find=region/);
  assert.deepEqual(faults, []);
});

test("Escape closes what was opened last, and the way back leads to the list", async () => {
  const { page } = await visit(`${served.url}#tab=requests`);
  await page.waitForSelector(".row");
  await page.fill(FILTER, "slow");
  await page.keyboard.press("Escape");
  for (const key of ["Enter", "j", "j"]) await page.keyboard.press(key);
  await page.waitForSelector(".request .line");
  await page.click(".line .label");
  await page.keyboard.press("?");
  for (const open of [".help", ".details", ".request"]) {
    await page.waitForSelector(open);
    await page.keyboard.press("Escape");
    await page.waitForSelector(open, { state: "detached" });
  }
  assert.equal(await page.inputValue(FILTER), "slow");
  await page.goBack();
  await page.waitForFunction(
    (input) => !document.querySelector<HTMLInputElement>(input)?.value,
    FILTER,
  );
});

test("Escape closes the next thing at once, before the page is painted again", async () => {
  const { page } = await visit(`${served.url}#tab=requests`);
  await page.waitForSelector(".row");
  await page.keyboard.press("j");
  await page.waitForSelector(".request .line");
  await page.click(".line .label");
  await page.waitForSelector(".details");

  // Both key presses are in one task, so no frame lies between them.
  await page.evaluate(async () => {
    const press = () => dispatchEvent(new KeyboardEvent("keydown", { key: "Escape" }));
    await new Promise((resolve) => setTimeout(resolve, 200));
    press();
    for (let turn = 0; turn < 100 && document.querySelector(".details"); turn++) {
      await Promise.resolve();
    }
    press();
  });
  await page.waitForSelector(".request", { state: "detached" });
});

test("printed, the answer is on two sheets, and a narrow window has few rows", async () => {
  const { page } = await visit(`${served.url}#tab=requests`, {
    viewport: { width: 800, height: 900 },
  });
  await page.waitForSelector(".row");
  assert.ok((await page.locator(".row").count()) < 100);
  const sheets = (await page.pdf({ format: "A4" })).toString("latin1").match(/\/Type\s*\/Page\b/g);
  assert.ok((sheets?.length ?? 0) <= 2, `${sheets?.length}`);
});
