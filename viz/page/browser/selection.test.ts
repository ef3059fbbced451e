/** A selection has a stable meaning, and whatever shows a count selects those requests. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Page } from "playwright-core";
import { shop } from "./shop.ts";
import {
  address,
  drag,
  file,
  folder,
  leave,
  listen,
  raftlens,
  send,
  serve,
  text,
  visit,
} from "./visitor.ts";

const FILTER = '[aria-label="Filter requests"]';
const seed = (number: number) => join(folder, `seed-${number}.otlp.jsonl`);
const number = (words: string) => Number(/\d[\d,]*/.exec(words)?.[0]?.replaceAll(",", ""));
const slow = (path: string) => JSON.parse(raftlens("slow", "--json", path));

before(() => {
  for (const it of ["7", "8"])
    raftlens("sim", "--inject", "disk_sync,quorum_network", "--seeds", it, "-o", folder);
});
after(leave);

async function selected(page: Page): Promise<number> {
  await page.waitForFunction(() =>
    /\d/.test(document.querySelector(".found b")?.textContent ?? ""),
  );
  return number(await text(page, ".found b"));
}

async function received(page: Page, spans: string) {
  await page.waitForSelector(`.notes >> text=${spans} spans received`);
}

/** Requests whose message waits 3 s for its consumer from the middle on, long after the response. */
function backlog(): string {
  const lines = Array.from({ length: 200 }, (_, request) => {
    const at = (ms: number) => `${1_760_000_000_000 + request * 500 + ms}000000`;
    const traceId = (0x1000 + request * 7919).toString(16).padEnd(32, "a");
    const wait = request < 120 ? 2 : 3000;
    const spans = [
      ["web", "POST /order", 2, 0, 20],
      ["web", "orders publish", 4, 5, 8],
      ["mail", "orders process", 5, 8 + wait, 12 + wait],
    ] as const;
    const resourceSpans = spans.map(([service, name, kind, from, to], index) => {
      const [spanId, parentSpanId] = [index + 1, index].map((id) =>
        id ? `${id}`.padStart(16, "0") : "",
      );
      const times = { startTimeUnixNano: at(from), endTimeUnixNano: at(to) };
      return {
        resource: { attributes: [{ key: "service.name", value: { stringValue: service } }] },
        scopeSpans: [{ spans: [{ traceId, spanId, parentSpanId, name, kind, ...times }] }],
      };
    });
    return JSON.stringify({ resourceSpans });
  });
  return file("backlog.otlp.jsonl", lines.join("\n"));
}

test("a finding and a step stay selected when a second batch arrives", async () => {
  const choices = [
    [".answers li button:has-text('disk_sync')", ".answers .chosen:has-text('disk_sync')"],
    [".box:has-text('response')", ".box[aria-pressed=true]:has-text('response')"],
  ] as const;
  const [first, second] = [7, 8].map((it) => slow(seed(it)).reads);

  for (const [choice, chosen] of choices) {
    const { page, faults, endpoint } = await listen();
    await send(endpoint, readFileSync(seed(7), "utf8"));
    await page.waitForSelector(`.counts >> text=${first.toLocaleString("en")} reads`);
    await page.click("[role=tab]:has-text('Call flow')");
    await page.click(choice);
    const before = await selected(page);

    await send(endpoint, readFileSync(seed(8), "utf8"));
    await page.waitForSelector(`.counts >> text=${(first + second).toLocaleString("en")} reads`);
    assert.ok(before > 0);
    await page.waitForFunction(
      (least) =>
        Number(document.querySelector(".found b")?.textContent?.replaceAll(",", "")) >= least,
      before,
    );
    await page.waitForSelector(chosen);
    assert.deepEqual(faults, []);
  }
});

test("a period stays when earlier spans arrive, and in another time zone", async () => {
  const { page, endpoint } = await listen();
  await send(endpoint, shop(3000).text);
  await received(page, "3,000");
  await page.keyboard.press("1");
  await drag(page, [0.2, 0.5], [0.5, 0.5]);
  await page.fill(FILTER, "since=08:53:22");
  const [count, words] = [await selected(page), await text(page, ".found")];

  await send(endpoint, shop(1000, 2, 1_759_999_990_000).text);
  await received(page, "4,000");
  const abroad = await visit(await address(page), { timezoneId: "Asia/Kolkata" });
  assert.ok(count > 20 && count < 90, `${count}`);
  assert.equal(await selected(abroad.page), count);
  assert.deepEqual([await text(page, ".found"), await text(abroad.page, ".found")], [words, words]);
});

test("each node, lane and finding selects the requests that it counts", async () => {
  for (const input of [seed(7), file("shop.jsonl", shop(3000).text), backlog()]) {
    const { page, faults } = await visit((await serve(input)).url);
    const choose = async (selector: string, at: number) => {
      await page.locator(selector).nth(at).press("Enter");
      const count = await selected(page);
      await page.click(".found button");
      return count;
    };

    await page.waitForSelector(".incident");
    const report = slow(input);
    for (const [at, finding] of report.findings.slice(0, 3).entries()) {
      const shown = await page.locator(".answers .detail").nth(at).innerText();
      assert.equal(await choose(".answers li button", at), number(shown.split("·").at(-1) ?? ""));
      assert.equal(number(shown.split("·").at(-1) ?? ""), finding.affected);
    }
    await page.waitForSelector(".incident");
    const lanes = await page.locator(".incident .hit").count();
    for (let at = 0; at < lanes; at++) {
      const count = await choose(".incident .hit", at);
      assert.ok(
        count > 0 && (input !== seed(7) || count <= report.findings[0].affected),
        `lane ${at}: ${count}`,
      );
    }

    await page.keyboard.press("2");
    await page.waitForSelector(".box");
    const href = (await page.locator(".canvas image").getAttribute("href")) ?? "";
    const nodes = decodeURIComponent(href).matchAll(/data-identity="([^"]*)" data-calls="(\d+)"/g);
    const calls = new Map([...nodes].map(([, identity, count]) => [identity, Number(count)]));
    assert.equal(calls.size, await page.locator(".box").count());
    for (const box of await page.locator(".box").all()) {
      await box.press("Enter");
      const count = await selected(page);
      const step =
        new URLSearchParams(new URL(await address(page)).hash.slice(1)).get("step") ?? "";
      // Each request of the shop makes three of these calls.
      assert.equal(
        count * (step === "redis GET" ? 3 : 1),
        calls.get(step.replaceAll("'", "&#39;")),
        step,
      );
    }
    assert.deepEqual(faults, []);
  }
});

test("while data loads, the page has neither a count nor the timeline of another finding", async () => {
  const { url } = await serve(seed(7));
  const { page } = await visit(url);
  await page.waitForSelector(".incident");

  // No further request is answered.
  await page.route("**/api/*", () => {});
  await page.locator(".answers li > button").nth(1).click();
  await page.waitForSelector(".answers .chosen");
  assert.equal(await page.locator(".incident").count(), 0);

  await page.reload();
  assert.equal(await text(page, ".found b"), "…");
});

test("the headline is that of the selection, or of the open request", async () => {
  const [first, second] = slow(seed(7)).findings;
  const { url } = await serve(seed(7));
  for (const address of [`find=cause%3D${second.label}`, `request=${second.examples[0]}`]) {
    const { page } = await visit(`${url}#${address}`);
    await page.waitForSelector(`.headline .kind >> text=${second.label}`);
    await page.keyboard.press("Escape");
    await page.waitForSelector(`.headline .kind >> text=${first.label}`);
  }
});

test("a queue wait after the response is in the budget, the comparison and the waterfall", async () => {
  const { page } = await visit((await serve(backlog())).url);
  // 80 of 200 requests wait for 2,988 ms after their response.
  assert.match(
    await text(page, ".budget li"),
    /^after the response: mail orders process, queue wait 1\.2 s/,
  );
  await page.keyboard.press("3");
  assert.match(await text(page, ".compare tbody tr"), /queue wait after the response mail 2\.99 s/);
  await page.keyboard.press("Enter");
  assert.match(await text(page, ".waits figcaption span"), /queue wait after the response 2\.99 s/);
  assert.match(await text(page, ".line.cause .label"), /orders process/);
});

test("the figures of a sampled file are those of all requests", async () => {
  const input = file("large.jsonl", shop(750_000).text);
  raftlens("view", input, "-o", join(folder, "large.html"));
  const { page } = await visit(`file://${join(folder, "large.html")}#tab=compare&find=web`);
  assert.match(await text(page, ".notes"), /random sample of/);

  await selected(page);
  const [budget] = slow(input).budgets;
  const [requests = "", p50 = ""] = (await text(page, ".side.A .detail")).split(" · p50 ");
  assert.equal(number(requests), budget.requests);
  assert.ok(Math.abs(Number.parseFloat(p50) / (budget.p50_ns / 1e6) - 1) < 0.02, p50);
  // The page has 2,000 of the requests, and half of those are slow.
  const bank = budget.rows.find((row: { name: string }) => row.name === "payment POST bank");
  const mean = Number.parseFloat(await text(page, ".compare tbody td"));
  assert.ok(Math.abs(mean / (bank.time_ns / budget.requests / 1e6) - 1) < 0.05, `${mean}`);
});

test("a typical read has the mode of the slow one", async () => {
  const { page } = await visit(`${(await serve(seed(7))).url}#find=slow "response in transit"`);
  await selected(page);
  await page.keyboard.press("Enter");
  await page.click("text=Compare with typical");
  assert.match(await text(page, ".request article:last-child .lines"), /response in transit/);
});

test("a file from a live page is not live, and has its selection; an open request grows", async () => {
  const { page, endpoint } = await listen();
  const { resourceSpans } = JSON.parse(shop(300).text);
  const sendPart = (from: number, to?: number) =>
    send(endpoint, JSON.stringify({ resourceSpans: resourceSpans.slice(from, to) }));
  await sendPart(0, 1);
  await page.waitForSelector(".tabs");
  await page.keyboard.press("Enter");
  await page.waitForSelector('[placeholder="Find in 2 spans"]');
  await sendPart(1);
  await page.waitForSelector('[placeholder="Find in 10 spans"]');

  await page.fill(FILTER, "region=eu-2");
  const count = await selected(page);
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("text=Save")]);
  await download.saveAs(join(folder, "live.html"));
  const saved = await visit(`file://${join(folder, "live.html")}`, { offline: true });
  assert.ok(count > 0 && count < 30);
  assert.equal(await selected(saved.page), count);
  assert.equal(await saved.page.locator("button.live").count(), 0);
});

test("the keyboard reaches lanes, follows the sort order, and leaves controls alone", async () => {
  const { page } = await visit((await serve(file("keys.jsonl", shop(3000).text))).url);
  await page.focus(".incident a");
  await page.keyboard.press("Tab");
  assert.equal(await page.locator(".incident .hit:focus").count(), 1);

  await page.click(".answers li button");
  await page.keyboard.press("/");
  await page.keyboard.type("slow");
  await page.keyboard.press("Escape");
  assert.equal(await page.inputValue(FILTER), "slow");
  await page.goBack();
  await page.waitForURL((url) => /answer=/.test(url.hash) && !/find=/.test(url.hash));

  await page.keyboard.press("5");
  await page.locator(".breakdown select").press("2");
  await page.locator(".evidence summary").press("Enter");
  assert.match(await address(page), /tab=breakdown$/);

  await page.keyboard.press("1");
  await page.click(".head >> text=Duration");
  await page.click(".head >> text=Duration");
  const shortest = await text(page, ".row .took");
  await page.keyboard.press("j");
  assert.equal(await text(page, ".request h2 b"), shortest);
});

test("at 700 px two requests do not overlap, and a new view is in sight", async () => {
  const { page } = await visit((await serve(seed(7))).url, {
    viewport: { width: 700, height: 600 },
  });
  await page.waitForSelector(".incident");
  await page.keyboard.press("1");
  await page.waitForFunction(
    () => (document.querySelector(".tabs")?.getBoundingClientRect().bottom ?? 600) < 600,
  );

  await page.keyboard.press("Enter");
  await page.click("text=Compare with typical");
  await page.waitForSelector(".apart");
  const [first, between] = await Promise.all(
    [".lines", ".apart"].map((it) => page.locator(it).first().boundingBox()),
  );
  assert.ok(first && between && first.y + first.height <= between.y + 1);
});

test("a message says what is wrong, and a dot opens after a drag", async () => {
  const served = await serve(file("words.jsonl", shop(20_000).text));
  const { page } = await visit(`${served.url}#tab=requests`);
  for (const [filter, message] of [
    ["status=eror", "status=eror: expected error or ok"],
    ["since<08:54", "since<08:54: expected since=08:54"],
  ] as const) {
    await page.fill(FILTER, filter);
    await page.waitForSelector(`.top .fault >> text=${message}`);
  }

  await page.fill(FILTER, "");
  await drag(page, [0.2, 0.5], [0.5, 0.5]);
  for (let y = 0.7; !(await address(page)).includes("request=") && y < 1; y += 0.02)
    await drag(page, [0.3, y], [0.3, y]);
  await page.waitForSelector(".request .line");

  await served.end();
  await page.keyboard.press("j");
  assert.match(await text(page, "[role=alert]"), /does not answer, and may have ended/);
  await page.keyboard.press("1");
  await page.waitForSelector("[role=alert]", { state: "detached" });
});

test("a node or a finding replaces the selection, so it selects its whole count", async () => {
  const { url } = await serve(seed(7));
  const { page } = await visit(`${url}#tab=flow&find=slow`);
  const node = page.locator(".box.hit").first();
  const count = number((await node.locator("title").textContent())?.split(": ").pop() ?? "");
  await node.dispatchEvent("click");
  await page.waitForSelector(".box.hit[aria-pressed=true]");
  assert.equal(await selected(page), count);

  await page.locator(".answers li > button").first().click();
  await page.waitForFunction(() => location.hash.includes("answer="));
  assert.doesNotMatch(await address(page), /step=|find=/);
});

test("a request that took no time has a cell of the heatmap", async () => {
  const { url } = await serve(seed(7));
  const { page } = await visit(`${url}#tab=requests`);
  const plot = await page.locator(".heatmap .u-over").boundingBox();
  assert.ok(plot);

  // In simulated time, a lease read takes none.
  const readouts: string[] = [];
  for (let x = 0; x < plot.width; x += 20) {
    await page.mouse.move(plot.x + x, plot.y + plot.height - 1);
    readouts.push(await page.locator(".heatmap .readout").innerText());
  }
  assert.ok(
    readouts.some((words) => /· 0 ·/.test(words)),
    readouts.join("|"),
  );
});
