/**
 * Draws pictures of the pages: `npm run picture` those in docs/, of the editor and of the
 * demonstration in out/;
 * `npm run picture -- INPUT FOLDER` one of each part, light, dark and on a phone. RAFTLENS names the
 * command.
 */

import { join } from "node:path";
import type { BrowserContextOptions, Page } from "playwright-core";
import { edit, leave, openPage, serve } from "./visitor.ts";

const [, , input = "../../out/traces.otlp.jsonl", folder] = process.argv;
const DESKTOP = { width: 1440, height: 800 };

const PARTS: [string, (page: Page) => Promise<unknown>][] = [
  ["view", (page) => page.waitForSelector(".example img")],
  [
    "view-request",
    async (page) => {
      await page.click(".example .open");
      await page.waitForSelector(".request .line");
    },
  ],
  [
    "view-flow",
    async (page) => {
      await page.keyboard.press("2");
      await page.waitForSelector(".box");
    },
  ],
  [
    "view-compare",
    async (page) => {
      await page.keyboard.press("3");
      await page.waitForSelector(".compare tbody tr");
    },
  ],
];

const LOOKS: Record<string, BrowserContextOptions> = {
  light: { colorScheme: "light", viewport: DESKTOP },
  dark: { colorScheme: "dark", viewport: DESKTOP },
  phone: { colorScheme: "light", viewport: { width: 390, height: 844 } },
};

async function draw(page: Page, path: string) {
  // Fonts and plots have settled then, and nothing is pointed at.
  await page.mouse.move(0, 0);
  await page.waitForTimeout(500);
  await page.screenshot({ path });
  console.log(path);
}

const served = await serve(input);
if (folder) {
  for (const [look, options] of Object.entries(LOOKS)) {
    const { page } = await openPage(served.url, options);
    for (const [name, open] of PARTS) {
      await open(page);
      await draw(page, join(folder, `${name}-${look}.png`));
    }
  }
} else {
  const { page } = await openPage(served.url, LOOKS.light);
  await page.waitForSelector(".example img");
  await draw(page, "../../docs/view.png");

  process.chdir("../..");
  const steps =
    "--show=Peer::inspect,Lease::inspect,read_local > invoke_read,RawNode::read_index,push_back";
  const editor = await edit("--source=core/src", "--root=Peer::propose", "--notes=off", steps);
  const edited = (await openPage(editor.url, LOOKS.light)).page;
  await edited.click('.box[aria-label$="inspect_lease"]');
  await edited.waitForSelector(".step");
  await draw(edited, "docs/editor.png");
}
served.end();
await leave();
