/** Runs the command, and opens what it serves in Chromium. */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";

const RAFTLENS = process.env.RAFTLENS ?? "raftlens";
const CHROMIUM = process.env.CHROMIUM ?? "/usr/bin/chromium";
/** A page that was just built, in the place of the one within the command. */
const PAGE = process.env.PAGE;
/** Longer than a few of Playwright's actions take on an idle machine. */
const LATENCY_MS = 200;
/** A live page waits ten times as long as its last refresh took, which is seconds on a busy machine. */
const TIMEOUT_MS = 120_000;

export const folder = mkdtempSync(join(tmpdir(), "raftlens-page-"));

export function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

export function raftlens(...args: string[]): string {
  return execFileSync(RAFTLENS, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

export interface Served {
  url: string;
  pid: number | undefined;
  /** Resolves when the process has exited. */
  end: () => Promise<unknown>;
}

const children: ChildProcess[] = [];

/** Serves a page until `end`, or until the tests are over. */
export function serve(...args: string[]): Promise<Served> {
  return start(["view", "--serve", "127.0.0.1:0", "--no-open", ...args]);
}

/** As `serve`, for the editor of a chart. */
export function edit(...args: string[]): Promise<Served> {
  return start(["draw", "--edit", "--no-open", ...args]);
}

async function start(words: string[]): Promise<Served> {
  const child: ChildProcess = spawn(RAFTLENS, words, { stdio: ["ignore", "pipe", "inherit"] });
  children.push(child);
  const exited = new Promise((resolve) => child.once("exit", resolve));
  const end = () => {
    child.kill("SIGINT");
    return exited;
  };

  if (!child.stdout) throw new Error("no output");
  for await (const line of createInterface(child.stdout)) {
    return { url: line.trim(), pid: child.pid, end };
  }
  throw new Error(`raftlens ${words.join(" ")} says no address`);
}

let browser: Browser | null = null;

export async function launch(): Promise<Browser> {
  browser ??= await chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox"] });
  return browser;
}

export async function leave() {
  // Those of tests that failed still run.
  for (const child of children.splice(0)) child.kill("SIGINT");
  await browser?.close();
  browser = null;
}

export interface Visit {
  page: Page;
  /** What must not be: errors, and requests that leave the page's own address. */
  faults: string[];
}

/** Opens a page whose data arrives late, so that a test that does not wait for it fails on every machine. */
export function visit(url: string, options: BrowserContextOptions = {}): Promise<Visit> {
  return openPage(url, options, LATENCY_MS);
}

export async function openPage(
  url: string,
  options: BrowserContextOptions = {},
  latencyMs = 0,
): Promise<Visit> {
  const context = await (await launch()).newContext({
    viewport: { width: 1440, height: 900 },
    ...options,
  });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  const faults: string[] = [];
  const { origin } = new URL(url);
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") faults.push(message.text());
  });
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("request", (request) => {
    const to = new URL(request.url());
    if (to.protocol !== "data:" && to.protocol !== "blob:" && to.origin !== origin) {
      faults.push(`asked for ${request.url()}`);
    }
  });
  if (PAGE) await page.route(`${origin}/`, (route) => route.fulfill({ path: PAGE }));
  if (latencyMs > 0) {
    await page.route(`${origin}/api/*`, async (route) => {
      await setTimeout(latencyMs);
      await route.continue();
    });
  }
  await page.goto(url);
  return { page, faults };
}

/** What a reader sees, without what only machines read. */
export async function text(page: Page, selector: string): Promise<string> {
  return (await page.locator(selector).first().innerText()).replace(/\s+/g, " ").trim();
}

/** What axe finds out of reach of a keyboard or a screen reader. */
export async function violations(page: Page): Promise<string[]> {
  await page.addScriptTag({ path: createRequire(import.meta.url).resolve("axe-core/axe.min.js") });
  return page.evaluate(async () => {
    const { axe } = window as unknown as {
      axe: { run: () => Promise<{ violations: { id: string; nodes: { html: string }[] }[] }> };
    };
    const { violations } = await axe.run();
    return violations.map((it) => `${it.id}: ${it.nodes[0]?.html.slice(0, 200)}`);
  });
}

/** The address after the last action. `page.url()` is a copy, which an event updates later. */
export function address(page: Page): Promise<string> {
  return page.evaluate(() => location.href);
}

/** Drags between two points of an element, given as fractions of its size. */
export async function drag(
  page: Page,
  from: [number, number],
  to: [number, number],
  within = ".u-over",
) {
  const over = await page.locator(within).boundingBox();
  if (!over) throw new Error(`${within} is not visible`);
  const at = ([x, y]: [number, number]) =>
    [over.x + x * over.width, over.y + y * over.height] as const;
  await page.mouse.move(...at(from));
  await page.mouse.down();
  await page.mouse.move(...at(to), { steps: 4 });
  await page.mouse.up();
}

/** Sends the lines of OTLP JSON one by one, as programs do. */
export async function send(endpoint: string, lines: string) {
  for (const body of lines.trim().split("\n")) {
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`${endpoint}/v1/traces`, { method: "POST", headers, body });
    if (!answer.ok) throw new Error(`the receiver answers ${answer.status}`);
  }
}

/** Opens a live page, and returns it with the address that takes spans. */
export async function listen(): Promise<Visit & Served & { endpoint: string }> {
  const served = await serve("--listen=127.0.0.1:0,0");
  const visited = await visit(served.url);
  const words = await visited.page.locator(".nothing code").innerText();
  return { ...served, ...visited, endpoint: words.replace("OTEL_EXPORTER_OTLP_ENDPOINT=", "") };
}
