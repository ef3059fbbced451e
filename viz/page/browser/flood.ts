/**
 * A live page under load: `npm run flood -- SPANS_PER_SECOND SECONDS` sends a shop's spans, and says what
 * became of them, how much memory the command takes meanwhile, and how long its page takes to answer.
 * RAFTLENS names the command.
 */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { shop } from "./shop.ts";
import { leave, openPage, serve } from "./visitor.ts";

const [perSecond, seconds] = [Number(process.argv[2] ?? 20_000), Number(process.argv[3] ?? 60)];
/** How often spans are sent. */
const TURN_MS = 100;
/** How often the page is looked at. */
const LOOK_MS = 5000;

const served = await serve("--listen=127.0.0.1:0,0");
const { page, faults } = await openPage(served.url);
const words = await page.locator(".nothing code").innerText();
const endpoint = `${words.replace("OTEL_EXPORTER_OTLP_ENDPOINT=", "")}/v1/traces`;
const headers = { "content-type": "application/json" };

let [sent, refused] = [0, 0];
async function post(body: string) {
  const spans = body.split('"traceId"').length - 1;
  const answer = await fetch(endpoint, { method: "POST", headers, body });
  await answer.arrayBuffer();
  if (answer.ok) sent += spans;
  else refused += spans;
}

/** Resident memory of the command, in MB. */
function memory(): number {
  const status = readFileSync(`/proc/${served.pid}/status`, "utf8");
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
}

async function look(after_s: number) {
  const began = performance.now();
  const answer = await fetch(`${served.url}api/overview`);
  const { byteLength } = await answer.arrayBuffer();
  const answered_ms = performance.now() - began;
  const counts = await page.locator(".counts").innerText();
  const line = [
    `${after_s.toFixed(0).padStart(3)} s`,
    `${memory().toFixed(0).padStart(5)} MB`,
    `answered in ${answered_ms.toFixed(0)} ms (${(byteLength / 1e6).toFixed(1)} MB)`,
    counts.replace(/^.*?· /, ""),
  ];
  console.log(line.join("   "));
}

const began = performance.now();
const under = new Set<Promise<void>>();
let looking: Promise<void> = Promise.resolve();
let looks = 1;
for (let turn = 0; turn < (seconds * 1000) / TURN_MS; turn++) {
  const made = shop((perSecond * TURN_MS) / 1000, turn + 1, Date.now());
  for (const body of made.text.split("\n")) {
    const going: Promise<void> = post(body).finally(() => {
      under.delete(going);
    });
    under.add(going);
  }
  const now = performance.now() - began;
  if (now > looks * LOOK_MS) {
    looks += 1;
    looking = looking.then(() => look(now / 1000));
  }
  await sleep(Math.max(0, (turn + 1) * TURN_MS - (performance.now() - began)));
}
const took_s = (performance.now() - began) / 1000;
await Promise.all([...under, looking]);
await sleep(5000);
await look(took_s + 5);
console.log(`${sent} spans sent in ${took_s.toFixed(1)} s, ${refused} refused`);
console.log(await page.locator(".notes").innerText());
console.log(faults.length === 0 ? "no faults" : faults.join("\n"));
served.end();
await leave();
