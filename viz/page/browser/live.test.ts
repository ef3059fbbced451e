/** A page that moves with what programs send: it can be stopped, filtered and saved. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { shop } from "./shop.ts";
import { file, folder, leave, listen, raftlens, send, visit } from "./visitor.ts";

after(leave);

async function requests(page: Page): Promise<number> {
  const counts = await page.locator(".counts").innerText();
  return Number(/([\d,]+) requests?/.exec(counts)?.[1]?.replace(",", ""));
}

test("spans that are sent appear; the page can be paused, filtered and saved", async () => {
  const { page, faults, endpoint, end } = await listen();
  const first = shop(3000, 1);
  await send(endpoint, first.text);
  await page.waitForSelector(".answers li");
  await page.waitForFunction(
    (count) => document.querySelector(".counts")?.textContent?.includes(`${count} requests`),
    first.requests,
  );
  assert.match(await page.locator(".notes").innerText(), /3,000 spans received, 0 dropped/);

  const [finding] = JSON.parse(raftlens("slow", "--json", file("sent.jsonl", first.text))).findings;
  assert.equal(await page.locator(".headline .sentence").innerText(), finding.headline);

  await page.click(".example .open");
  await page.waitForSelector(".request .line");
  await page.click("text=Close");

  // A pause loads once more, so that the page can still be searched.
  await Promise.all([page.waitForResponse(/values=1/), page.click("text=Pause")]);
  await send(endpoint, shop(2000, 2).text);
  await page.waitForTimeout(4000);
  assert.equal(await requests(page), 300);
  await page.click("text=Resume");
  await page.waitForFunction(() =>
    document.querySelector(".counts")?.textContent?.includes("500 requests"),
  );

  await page.fill('[aria-label="Filter requests"]', "region=eu-2 slow");
  await page.waitForFunction(() =>
    /\d/.test(document.querySelector(".found b")?.textContent ?? ""),
  );
  const found = Number(await page.locator(".found b").innerText());
  assert.ok(found > 0 && found < 250, `${found}`);

  const [download] = await Promise.all([page.waitForEvent("download"), page.click("text=Save")]);
  const path = join(folder, "live.html");
  await download.saveAs(path);
  const saved = await visit(`file://${path}`, { offline: true });
  await saved.page.waitForSelector(".answers li");
  assert.equal(await requests(saved.page), 500);
  assert.deepEqual([...faults, ...saved.faults], []);
  end();
});
