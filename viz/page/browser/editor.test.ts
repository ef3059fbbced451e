/** The editor of charts, as an author uses it. */

import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import type { BrowserContextOptions, Page } from "playwright-core";
import { edit, file, leave, raftlens, text, violations, visit } from "./visitor.ts";

const SOURCE = file(
  "log.rs",
  `pub fn commit(row: u8) {
    if row > 9 { compress(row); }
    append(row);
    reply(row);
}
fn compress(row: u8) { verify(row); std::fs::write("z", [row]).ok(); }
fn append(row: u8) { std::fs::write("a", [row]).ok(); verify(row); }
fn verify(row: u8) { std::fs::read(row.to_string()).ok(); }
fn reply(row: u8) { std::fs::write("r", [row]).ok(); }
`,
);

after(leave);

/** Opens a saved recipe that draws `commit` and `append`. */
async function open(name: string, options: BrowserContextOptions = {}) {
  const path = file(
    `${name}.toml`,
    `# The write path.\nsource = "log.rs"\nroot = "commit"\nshow = ["append"] # first\n`,
  );
  const served = await edit(path);
  const visited = await visit(served.url, options);
  await settled(visited.page);
  return { ...served, ...visited, path };
}

function settled(page: Page) {
  return page.waitForSelector("main[aria-busy=false]");
}

/** The steps of the chart, once the command has answered. */
async function drawn(page: Page): Promise<(string | null)[]> {
  await settled(page);
  return page.locator(".box").evaluateAll((boxes) => boxes.map((box) => box.ariaLabel));
}

function checkbox(page: Page, name: string) {
  return page.getByRole("checkbox", { name, exact: true });
}

function button(page: Page, name: string) {
  return page.getByRole("button", { name, exact: true });
}

test("a tick redraws the chart, and undo and redo go through each version", async () => {
  const { page, faults } = await open("tick");
  assert.deepEqual(await drawn(page), ["commit", "append"]);

  await checkbox(page, "reply").click();
  assert.deepEqual(await drawn(page), ["commit", "append", "reply"]);
  await checkbox(page, "append").click();
  assert.deepEqual(await drawn(page), ["commit", "reply"]);

  await button(page, "Undo").click();
  assert.deepEqual(await drawn(page), ["commit", "append", "reply"]);
  await page.keyboard.press("Control+z");
  assert.deepEqual(await drawn(page), ["commit", "append"]);
  await button(page, "Redo").click();
  assert.deepEqual(await drawn(page), ["commit", "append", "reply"]);
  assert.deepEqual(faults, []);
});

test("a search lists each route, and draws the one that is chosen", async () => {
  const { page, faults } = await open("search");
  await page.keyboard.press("/");
  await page.keyboard.type("veri");
  await page.waitForSelector(".route");
  assert.deepEqual((await page.locator(".route").allInnerTexts()).sort(), [
    "commit › append › verify",
    "commit › compress › verify",
  ]);

  await button(page, "commit › compress › verify").click();
  assert.deepEqual(await drawn(page), ["commit", "compress", "verify", "append"]);
  assert.match(await text(page, ".step .marked"), /fn compress/);
  assert.deepEqual(faults, []);
});

test("a step of the chart takes a label and a note, and save writes both files", async () => {
  const { page, path, faults } = await open("save");
  await page.locator('.box[aria-label="append"]').click();
  await page.getByLabel("Label").fill("<script>add</script>");
  await page.getByLabel("Note").fill("Not durable yet.");

  // The note's field still has the focus.
  await page.keyboard.press("Control+s");
  await page.waitForSelector("text=is saved; its picture");
  await settled(page);

  assert.match(readFileSync(path, "utf8"), /^# The write path\..*# first.*Not durable yet/s);
  const svg = readFileSync(path.replace(".toml", ".svg"), "utf8");
  assert.match(svg, /&lt;script&gt;add.*Not durable yet/s);
  raftlens("check", path);
  assert.deepEqual(faults, []);
});

test("nothing is saved while a field holds a text that was refused", async () => {
  const { page, path } = await open("refused");
  const before = readFileSync(path, "utf8");
  await checkbox(page, "reply").click();
  await settled(page);
  await page.locator(".recipe summary").click();
  await page.getByLabel("TOML").fill("root = ");
  await page.getByLabel("TOML").blur();
  await page.waitForSelector("[role=alert]");

  await button(page, "Save").click();
  await page.waitForSelector("text=Nothing was saved");
  assert.equal(readFileSync(path, "utf8"), before);

  await page.getByLabel("TOML").press("Escape");
  await button(page, "Save").click();
  await page.waitForSelector("text=is saved; its picture");
});

test("the keyboard moves through the tree, opens a step and ticks it", async () => {
  const { page } = await open("keys");
  await page.keyboard.press("/");
  for (const key of ["Tab", "Tab", "Tab", "ArrowDown", "ArrowRight"])
    await page.keyboard.press(key);
  await settled(page);
  for (const key of ["ArrowRight", "Space"]) await page.keyboard.press(key);
  assert.deepEqual(await drawn(page), ["commit", "compress", "verify", "append"]);
});

test("a changed file is not overwritten, and the author can load it", async () => {
  const { page, path } = await open("changed");
  await checkbox(page, "reply").click();
  appendFileSync(path, 'title = "Theirs"\n');
  const theirs = readFileSync(path, "utf8");

  await button(page, "Save").click();
  assert.match(await text(page, "[role=alert]"), /has changed on disk/);
  assert.equal(readFileSync(path, "utf8"), theirs);
  assert.ok(!existsSync(path.replace(".toml", ".svg")));

  await button(page, "Load the file").click();
  assert.deepEqual(await drawn(page), ["commit", "append"]);
  assert.equal(await page.getByLabel("Title").inputValue(), "Theirs");
  await button(page, "Undo").click();
  assert.deepEqual(await drawn(page), ["commit", "append", "reply"]);
});

test("when the server has stopped, the page says so and offers the recipe", async () => {
  const { page, end } = await open("stopped");
  await checkbox(page, "reply").click();
  await settled(page);
  await end();

  await checkbox(page, "compress").click();
  assert.match(await text(page, "[role=alert]"), /has stopped/);
  assert.match(await page.getByLabel("Last recipe").inputValue(), /reply/);
  assert.equal(await checkbox(page, "compress").isChecked(), false);
});

test("a tab with edits asks before it closes, and the next one has them", async () => {
  const { page, url } = await open("closed");
  await checkbox(page, "reply").click();
  await settled(page);

  const asked = page.waitForEvent("dialog");
  await page.close({ runBeforeUnload: true });
  assert.equal((await asked).type(), "beforeunload");
  await (await asked).accept();

  assert.deepEqual(await drawn((await visit(url)).page), ["commit", "append", "reply"]);
});

test("the tree of spans has their figures, and a tick works there too", async () => {
  const run = SOURCE.replace("log.rs", "run");
  const script = file("read.sim", "world\nelect n1\nwrite n1 k v\nread n1 k quorum\nrun 50ms\n");
  raftlens("sim", "--script", script, "-o", run);
  const { page, faults } = await visit((await edit(`${run}/script.otlp.jsonl`)).url);
  await settled(page);
  assert.match(await text(page, "[role=treeitem]"), /\d+× \d/);

  await button(page, "Untick all").click();
  await page.getByLabel("Find a function").fill("handle_read");
  await page.keyboard.press("Enter");
  await page.waitForSelector('.box[aria-label$="handle_read"]');
  assert.deepEqual(faults, []);
});

test("nothing is out of reach of a screen reader, light or dark", async () => {
  for (const colorScheme of ["light", "dark"] as const) {
    const { page } = await open(colorScheme, { colorScheme, bypassCSP: true });
    await page.locator('.box[aria-label="append"]').click();
    await page.getByLabel("Find a function").fill("verify");
    await page.waitForSelector(".route");
    assert.deepEqual(await violations(page), [], colorScheme);
  }
});
