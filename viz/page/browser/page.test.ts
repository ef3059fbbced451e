/** Visits the page as its readers do. RAFTLENS names the command. */

import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { shop } from "./shop.ts";
import {
  drag,
  file,
  folder,
  leave,
  raftlens,
  type Served,
  serve,
  text,
  violations,
  visit,
} from "./visitor.ts";

let traces = "";
let served: Served;

before(async () => {
  traces = file("shop.otlp.jsonl", shop(20_000).text);
  served = await serve(traces);
});

after(async () => {
  served?.end();
  await leave();
});

test("a dragged area selects its requests, and the address keeps it", async () => {
  const { page, faults } = await visit(`${served.url}#tab=requests`);
  await page.waitForSelector(".u-over");
  await drag(page, [0.6, 0], [0.8, 0.35]);
  await page.waitForURL(/took=/);
  const found = await text(page, ".found b");
  assert.ok(Number(found.replace(",", "")) > 10, found);
  const again = await visit(page.url());
  await again.page.waitForSelector(".row");
  assert.equal(await text(again.page, ".found b"), found);
  await page.keyboard.press("Escape");
  await page.waitForURL((url) => url.hash === "#tab=requests");
  assert.deepEqual([...faults, ...again.faults], []);
});

test("the call flow is that of `slow -o`; it searches, and a node selects its requests", async () => {
  const { page, faults } = await visit(`${served.url}#tab=flow`);
  await page.waitForSelector(".box");
  const open = await page.locator(".box").count();
  await page.fill('[aria-label="Find in the chart"]', "bank");
  assert.equal(await page.locator(".box.match").count(), 1);
  const picture = () => page.locator(".canvas image").getAttribute("href");
  const before = await picture();
  const chart = join(folder, "flow.svg");
  raftlens("slow", traces, "--picture", "call-flow", "-o", chart);
  assert.equal(
    decodeURIComponent(before ?? "").replace(/^[^,]*,/, ""),
    // The page has its own controls.
    readFileSync(chart, "utf8").replace(/ *<script[\s\S]*<\/script>\n/, ""),
  );
  await page.click(".box.match");
  await page.waitForURL(/step=/);
  assert.equal(await picture(), before);
  assert.ok(open > 6);
  assert.deepEqual(faults, []);
});

test("a wait or an exit of the map of reads selects its reads", async () => {
  const script = join(import.meta.dirname, "../../../../examples/incidents/hung_disk.sim");
  raftlens("sim", "--script", script, "-o", join(folder, "hung"));
  const cluster = await serve(join(folder, "hung", "script.otlp.jsonl"));
  try {
    // The script has 20 reads that wait in the mailbox and then fail.
    for (const [title, least, most] of [
      ["mailbox wait", 20, 50],
      ["20 failed", 20, 20],
    ] as const) {
      const { page, faults } = await visit(`${cluster.url}#tab=flow`);
      await page.fill('[aria-label="Find in the chart"]', title);
      await page.click(".box.match");
      await page.waitForURL(/step=/);

      const found = Number(await text(page, ".found b"));
      assert.ok(least <= found && found <= most, `${title}: ${found}`);
      assert.deepEqual(faults, []);
    }
  } finally {
    cluster.end();
  }
});

test("the overview fits a laptop, and its findings, lanes and periods select requests", async () => {
  const { page, faults } = await visit(served.url, { viewport: { width: 1440, height: 800 } });
  await page.locator(".example img").evaluate((it: HTMLImageElement) => it.decode());
  for (const part of [".answers", ".budget", ".incident", ".example"]) {
    const box = await page.locator(part).boundingBox();
    assert.ok(box && box.y + box.height <= 800, part);
  }

  await page.click(".answers li button");
  assert.equal(await text(page, ".example .position"), `1 of ${await text(page, ".found b")}`);
  await page.click('[aria-label="Next example"]');
  assert.match(await text(page, ".example .position"), /^2 of/);
  await page.click('.incident [aria-label="payment POST bank"]');
  await page.waitForURL(/calls/);

  const all = Number(await text(page, ".found b"));
  await drag(page, [0.6, 0.1], [0.65, 0.1], ".incident svg");
  await page.waitForURL(/time=/);
  const some = Number(await text(page, ".found b"));
  assert.ok(0 < some && some < all, `${some} of ${all}`);
  assert.deepEqual(faults, []);
});

test("the example of the finding is drawn as a sequence diagram, and saved", async () => {
  const { page, faults } = await visit(served.url);
  await page.click(".example >> text=Sequence diagram");
  await page.waitForURL(/sequence=1/);
  const image = page.locator(".picture img");
  assert.match((await image.getAttribute("alt")) ?? "", /payment/);
  await image.evaluate((it: HTMLImageElement) => it.decode());
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.click("text=Save as Mermaid"),
  ]);
  assert.match(download.suggestedFilename(), /^trace-[0-9a-f]+\.mmd$/);
  await page.click("button:text('Sequence diagram')");
  await page.waitForSelector(".request .line");
  assert.deepEqual(faults, []);
});

test("two requests and two selections stand side by side", async () => {
  const { page, faults } = await visit(`${served.url}#tab=requests`);
  await page.waitForSelector(".row");
  await page.keyboard.press("Enter");
  await page.waitForSelector(".request .line");
  await page.keyboard.press("c");
  await page.waitForSelector(".apart");
  assert.match(await text(page, ".apart"), /longer: payment POST bank/);
  await page.keyboard.press("Escape");
  await page.keyboard.press("Escape");
  await page.keyboard.press("3");
  await page.waitForSelector(".compare tbody tr");
  assert.match(await text(page, ".compare tbody tr"), /^POST bank payment/);
  assert.deepEqual(faults, []);
});

test("the call flow begins with all of it in sight, and with what calls first", async () => {
  const { page } = await visit(served.url, { viewport: { width: 1440, height: 800 } });
  await page.keyboard.press("2");
  await page.waitForSelector(".box");
  const room = await page.locator(".canvas").boundingBox();
  const boxes = await page.locator(".box").all();
  const places = await Promise.all(boxes.map((it) => it.boundingBox()));
  for (const place of places) {
    assert.ok(place && room);
    assert.ok(place.x >= room.x && place.x + place.width <= room.x + room.width);
    assert.ok(place.y >= room.y && place.y + place.height <= room.y + room.height);
  }
  const root = await page.locator(".box", { hasText: "POST /checkout" }).boundingBox();
  const others = places.map((it) => (it?.x ?? 0) + (it?.y ?? 0));
  assert.ok(root && root.x + root.y <= Math.min(...others) + 2);
  assert.ok(root.height >= 24, `${root.height}`);
});

test("a saved page opens from disk without a network, and is the same", async () => {
  const { page } = await visit(served.url);
  await page.waitForSelector(".answers li");
  const [download] = await Promise.all([page.waitForEvent("download"), page.click("text=Save")]);
  const path = join(folder, "saved.html");
  await download.saveAs(path);
  assert.ok(statSync(path).size < 5_000_000);
  const saved = await visit(`file://${path}`, { offline: true });
  await saved.page.waitForSelector(".answers li");
  for (const part of [".headline", ".answers"]) {
    assert.equal(await text(saved.page, part), await text(page, part));
  }
  await saved.page.click(".example .open");
  await saved.page.waitForSelector(".request .line");
  await saved.page.keyboard.press("2");
  await saved.page.waitForSelector(".box");
  assert.deepEqual(saved.faults, []);
  const written = join(folder, "written.html");
  raftlens("view", traces, "-o", written);
  assert.equal(readFileSync(written, "utf8"), readFileSync(path, "utf8"));
});

test("nothing is out of reach of a keyboard or a screen reader, light or dark", async () => {
  for (const colorScheme of ["light", "dark"] as const) {
    for (const address of [
      "",
      "#tab=requests",
      "#tab=flow",
      "#tab=compare",
      "#tab=metrics",
      "#tab=breakdown",
      "#tab=flame",
      "request",
    ]) {
      const { page, faults } = await visit(served.url + address.replace("request", ""), {
        bypassCSP: true,
        colorScheme,
      });
      await page.waitForSelector(".row, .box, .example img, .compare tr, .chart, .sortable");
      if (address === "request") {
        await page.keyboard.press("Enter");
        await page.click("text=Processes");
        await page.waitForSelector(".request .lane");
      }
      assert.deepEqual(await violations(page), [], `${colorScheme} ${address}`);
      assert.deepEqual(faults, []);
    }
  }
});

test("a phone shows it without scrolling sideways", async () => {
  const { page, faults } = await visit(served.url, { viewport: { width: 390, height: 800 } });
  await page.waitForSelector(".answers li");
  const isWide = () => document.documentElement.scrollWidth > innerWidth;
  assert.equal(await page.evaluate(isWide), false);
  await page.click(".example .open");
  await page.waitForSelector(".request .line");
  assert.equal(await page.evaluate(isWide), false);
  assert.deepEqual(faults, []);
});

test("in a narrow window, a click on a finding brings its picture into view", async () => {
  const { page, faults } = await visit(served.url, { viewport: { width: 760, height: 500 } });
  await page.click(".answers li button");
  await page.waitForFunction(() => {
    const top = document.querySelector("main > .right")?.getBoundingClientRect().top ?? innerHeight;
    return scrollY > 0 && top < innerHeight / 2;
  });
  assert.deepEqual(faults, []);
});

test("whatever stands in names and attributes stays text", async () => {
  const evil =
    '<img src=x onerror="document.title=1"></script><script>document.title=2</script>\u202e\u0000';
  const span = (number: number, took_ms: number) => ({
    traceId: (number + 1).toString(16).padStart(32, "0"),
    spanId: "00000000000000a1",
    name: `${evil}${number % 2}`,
    startTimeUnixNano: `17600000000${String(number).padStart(2, "0")}000000`,
    endTimeUnixNano: String(
      BigInt(`17600000000${String(number).padStart(2, "0")}000000`) + BigInt(took_ms * 1e6),
    ),
    attributes: [
      { key: evil, value: { stringValue: evil + number } },
      { key: "long", value: { stringValue: "x".repeat(1_000_000) } },
    ],
    events: [{ timeUnixNano: "1760000000000000000", name: evil }],
    status: number === 3 ? { code: 2, message: evil } : {},
  });
  const spans = Array.from({ length: 40 }, (_, number) => span(number, number === 7 ? 500 : 5));
  const resource = { attributes: [{ key: "service.name", value: { stringValue: evil } }] };
  const path = file(
    `evil<b>&"'.json`,
    JSON.stringify({ resourceSpans: [{ resource, scopeSpans: [{ spans }] }] }),
  );
  const report = join(folder, "evil.html");
  raftlens("view", path, "-o", report);
  const live = await serve(path);
  for (const url of [`file://${report}`, live.url]) {
    const { page, faults } = await visit(`${url}#tab=requests`);
    await page.waitForSelector(".row");
    const title = await page.title();
    await page.keyboard.press("0");
    await page.click(".example .open");
    await page.click(".request .label");
    await page.waitForSelector(".details");
    assert.match(await text(page, ".details"), /1,?000,?000 characters/);
    await page.click("text=Processes");
    await page.waitForSelector(".lane");
    for (const [tab, shown] of Object.entries({
      2: ".box",
      3: ".compare tr",
      5: ".breakdown td",
      6: ".frames button",
    })) {
      await page.keyboard.press(tab);

      await page.waitForSelector(shown);
    }
    assert.equal(await page.title(), title);
    assert.equal(await page.locator("#app img, #app script").count(), 0);
    assert.deepEqual(faults, []);
  }
  live.end();
});
