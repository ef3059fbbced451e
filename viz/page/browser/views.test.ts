/** The headline and the aggregate views show the figures of `raftlens slow`. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { shop } from "./shop.ts";
import { address, file, leave, raftlens, type Served, serve, text, visit } from "./visitor.ts";

const made = shop(10_000);
let path = "";
let served: Served;

before(async () => {
  path = file("views.otlp.jsonl", made.text);
  served = await serve(path);
});

after(leave);

function slow(...args: string[]) {
  return JSON.parse(raftlens("slow", "--json", ...args));
}

test("the headline is the first finding, and leads to its requests and its example", async () => {
  const [first] = slow(path).reasons;
  const { page, faults } = await visit(served.url);
  const headline = await text(page, ".headline .sentence");
  assert.ok(first.sentence.includes(headline), headline);
  await page.click(".headline .select");
  assert.equal(await text(page, ".found b"), String(first.slow_with));
  await page.keyboard.press("0");
  await page.click(".example .open");
  assert.ok((await text(page, ".request .sentence")).includes(headline));
  assert.ok((await text(page, ".request header")).includes(first.traces[0]));
  assert.deepEqual(faults, []);
});

test("in common counts the values of every process, as slow does", async () => {
  // Every service has a version, and only the slow requests reach the new one of payment.
  const version = (number: string) => ({ key: "service.version", value: { stringValue: number } });
  const lines = made.text
    .replaceAll("eu-2", "eu-1")
    .split("\n")
    .map((line) => {
      const resourceSpans = JSON.parse(line).resourceSpans.flatMap(
        (of: {
          resource: { attributes: { value: { stringValue: string } }[] };
          scopeSpans: { spans: Record<string, string>[] }[];
        }) => {
          const { attributes } = of.resource;
          const isNew = (span: Record<string, string>) =>
            attributes[0]?.value.stringValue === "payment" &&
            BigInt(span.endTimeUnixNano ?? 0) - BigInt(span.startTimeUnixNano ?? 0) > 100_000_000n;
          return [false, true].map((wanted) => ({
            resource: { attributes: [...attributes, version(wanted ? "1.5.0" : "1.4.0")] },
            scopeSpans: [
              { spans: of.scopeSpans[0]?.spans.filter((span) => isNew(span) === wanted) },
            ],
          }));
        },
      );
      return JSON.stringify({ resourceSpans });
    });
  const deployed = file("deployed.otlp.jsonl", lines.join("\n"));
  const found = slow(deployed);
  const { page } = await visit((await serve(deployed)).url);
  assert.equal(found.slow, made.slow);
  assert.match(await text(page, ".common li"), /^service\.version 1\.5\.0/);
  const counts = `${found.slow}/${found.slow} against 0/${found.requests - found.slow}`;
  assert.equal(await text(page, ".common .along"), counts);
});

test("the metrics have rate, errors and percentiles, and follow the filter", async () => {
  const { page, faults } = await visit(`${served.url}#tab=metrics`);
  const [latency, rate, errors] = [1, 2, 3].map((at) => `.chart:nth-child(${at}) figcaption`);
  assert.match(await text(page, latency ?? ""), /p50 2\d(\.\d)? ms p95 \d+ ms p99 \d+ ms/);
  // One request every 20 ms.
  assert.match(await text(page, rate ?? ""), /50\.1\/s/);
  assert.match(await text(page, errors ?? ""), / 0% /);
  await page.fill('[aria-label="Filter requests"]', "duration>100ms");
  await page.waitForSelector(`.metrics >> text=${made.slow} requests in buckets`);
  assert.match(await text(page, latency ?? ""), /p50 \d{3} ms/);
  assert.deepEqual(faults, []);
});

test("the breakdown groups by an attribute, sorts, and filters", async () => {
  const { page, faults } = await visit(`${served.url}#tab=breakdown`);
  await page.selectOption(".breakdown select", "region");
  await page.waitForURL(/by=region/);
  assert.match(await text(page, ".breakdown tbody tr"), new RegExp(`^eu-2 \\d+ ${made.slow} `));
  await page.click(".breakdown th >> text=Value");
  assert.match(await text(page, ".breakdown tbody tr"), /^us-1 \d+ 0 /);
  await page.click(".breakdown tbody button");
  await page.waitForURL(/find=region%3Dus-1/);
  assert.deepEqual(faults, []);
});

test("the flame graph zooms, and its table sorts by self and total time", async () => {
  const { page, faults } = await visit(`${served.url}#tab=flame`);
  assert.match(await text(page, ".flame tbody tr"), /^POST bank payment/);
  await page.click(".flame th >> text=Total");
  assert.match(await text(page, ".flame tbody tr"), /^POST \/checkout web .* 100%$/);
  await page.click(".frames >> text=payment charge");
  assert.deepEqual(await page.locator(".frames button").allInnerTexts(), [
    "payment charge",
    "POST bank",
  ]);
  await page.keyboard.press("Escape");
  await page.waitForSelector(".frames >> text=web POST /checkout");
  assert.deepEqual(faults, []);
});

test("a request has round ticks, one colour per operation, and a lane per process", async () => {
  const { page, faults } = await visit(`${served.url}#tab=requests`);
  await page.click("button.took");
  await page.waitForSelector(".request .line");
  assert.deepEqual((await page.locator(".scale span").allInnerTexts()).slice(0, 3), [
    "0",
    "100 ms",
    "200 ms",
  ]);
  const color = (selector: string) =>
    page
      .locator(selector)
      .first()
      .evaluate((it) => getComputedStyle(it).backgroundColor);
  assert.match(await text(page, ".waits figcaption span"), /^payment POST bank/);
  assert.equal(await color('.line:has-text("POST bank") .bar'), await color(".waits figcaption i"));
  assert.notEqual(await color('.line:has-text("charge") .bar'), await color(".waits figcaption i"));
  await page.click("text=Processes");
  await page.waitForSelector(".lane");
  const names = await page.locator(".lane .name").allInnerTexts();
  assert.deepEqual(
    names.map((it) => it.split(" ")[0]?.trim()),
    ["web", "cart", "stock", "payment"],
  );
  const opened = await address(page);
  await page.locator(".lane button.concurrent").first().click();
  await page.waitForURL((url) => url.href !== opened);
  assert.deepEqual(faults, []);
});

test("with a baseline, the headline and the metrics compare with it", async () => {
  // Until the middle, nothing is slow.
  const healthy = file("healthy.otlp.jsonl", made.text.split("\n").slice(0, 12).join("\n"));
  const [first] = slow(path, "--baseline", healthy).reasons;
  const { url } = await serve(path, "--baseline", healthy);
  const { page, faults } = await visit(`${url}#tab=metrics`);
  assert.ok(first.sentence.includes(await text(page, ".headline .sentence")));
  assert.match(await text(page, ".chart figcaption"), /p99 2\d(\.\d)? ms → \d{3} ms/);
  assert.equal(await page.locator(".chart .baseline").count(), 3);
  assert.deepEqual(faults, []);
});

test("a log has the count of slow, and no thresholds", async () => {
  const logs = "../../tracer/contrib/logs/tests/store_logs/3.5-disk-until-election";
  const { reads, writes } = slow(logs);
  const { page } = await visit(`${(await serve(logs)).url}#tab=requests`);
  assert.match(await text(page, ".counts"), new RegExp(` ${reads + writes} requests`));
  assert.equal(await page.locator(".limits").count(), 0);
  assert.match(await text(page, ".heatmap .legend"), /normal .*slow failed/);
});
