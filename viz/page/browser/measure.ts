/**
 * How long the page takes, in medians, beside an empty page that is served and painted in the same run:
 * `npm run measure -- SPANS`. RAFTLENS names the command.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "playwright-core";
import { shop } from "./shop.ts";
import { file, leave, openPage, serve } from "./visitor.ts";

const TIMES = 9;
const spans = Number(process.argv[2] ?? 100_000);

function median(all: number[]): number {
  return all.sort((a, b) => a - b)[Math.floor(all.length / 2)] ?? 0;
}

/** From opening to the first frame that has what `selector` names. */
async function opening(url: string, selector: string): Promise<number> {
  const all: number[] = [];
  for (let time = 0; time < TIMES; time++) {
    const { page } = await openPage("about:blank");
    await page.goto(url, { waitUntil: "commit" });
    await page.waitForSelector(selector);
    all.push(
      await page.evaluate(
        () => new Promise<number>((done) => requestAnimationFrame(() => done(performance.now()))),
      ),
    );
    await page.context().close();
  }
  return median(all);
}

/** A click, what is there when it has worked, and the click that takes it back. */
interface Step {
  what: string;
  click: string;
  done: string;
  back: string;
}

const STEPS: Step[] = [
  {
    what: "select a finding",
    click: ".answers li button",
    done: ".answers li.chosen",
    back: ".answers li.chosen button",
  },
  {
    what: "sort by another column",
    click: ".head .operation button",
    done: ".head .operation:not([aria-sort=none])",
    back: ".head .took button",
  },
  {
    what: "select the main finding",
    click: ".headline .select",
    done: ".found",
    back: ".found button",
  },
  {
    what: "open the chart",
    click: ".tabs button:nth-child(3)",
    done: ".box",
    back: ".tabs button:nth-child(2)",
  },
  {
    what: "compare",
    click: ".tabs button:nth-child(4)",
    done: ".compare tbody tr",
    back: ".tabs button:nth-child(2)",
  },
  {
    what: "open the metrics",
    click: ".tabs button:nth-child(5)",
    done: ".chart",
    back: ".tabs button:nth-child(2)",
  },
  {
    what: "open the breakdown",
    click: ".tabs button:nth-child(6)",
    done: ".breakdown td",
    back: ".tabs button:nth-child(2)",
  },
  {
    what: "open the flame graph",
    click: ".tabs button:nth-child(7)",
    done: ".frames button",
    back: ".tabs button:nth-child(2)",
  },
  {
    what: "open a request",
    click: "button.took",
    done: ".request .line",
    back: ".request .tools button:last-child",
  },
];

/** From a click until its result is painted. */
async function interaction(page: Page, { click, done, back }: Omit<Step, "what">): Promise<number> {
  const all: number[] = [];
  for (let time = 0; time < TIMES; time++) {
    await page.waitForSelector(click);
    all.push(
      await page.evaluate(
        async ([click, done]) => {
          const painted = () =>
            new Promise((done) => requestAnimationFrame(() => setTimeout(done, 0)));
          await painted();
          const began = performance.now();
          document.querySelector<HTMLElement>(click)?.click();
          do await painted();
          while (!document.querySelector(done));
          return performance.now() - began;
        },
        [click, done] as const,
      ),
    );
    await page.locator(back).first().click();
    await page.waitForSelector(done, { state: "detached" });
  }
  return median(all);
}

const empty = createServer((_, response) => {
  response.setHeader("content-type", "text/html");
  response.end(
    "<!doctype html><title>empty</title><p onclick=\"this.classList.toggle('on')\">nothing</p>",
  );
}).listen(0, "127.0.0.1");
await once(empty, "listening");
const emptyUrl = `http://127.0.0.1:${(empty.address() as AddressInfo).port}/`;

const made = shop(spans);
const served = await serve(file("measured.otlp.jsonl", made.text));
const say = (what: string, ms: number, beside: number) =>
  console.log(
    `${what.padEnd(34)} ${ms.toFixed(0).padStart(5)} ms   empty page ${beside.toFixed(0)} ms`,
  );

console.log(`${made.spans} spans in ${made.requests} requests, medians of ${TIMES}`);
say("first picture", await opening(served.url, ".incident"), await opening(emptyUrl, "p"));
const blank = await openPage(emptyUrl);
const { page } = await openPage(`${served.url}#tab=requests`);
await page.waitForSelector(".row");
await page.waitForTimeout(1000);
const nothing = await interaction(blank.page, { click: "p", done: "p.on", back: "p" });
for (const step of STEPS) say(step.what, await interaction(page, step), nothing);
served.end();
empty.close();
await leave();
