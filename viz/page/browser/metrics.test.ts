/** The page for time series on a real Prometheus, whose samples reach a little into the future. */

import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { file, folder, leave, raftlens, serve, visit } from "./visitor.ts";

const skip = spawnSync("promtool", ["--version"]).status !== 0 && "Prometheus is not installed";
const SCRAPE_S = 5;
const WINDOW = { viewport: { width: 1440, height: 800 } };

let prometheus: ChildProcess | null = null;
after(async () => {
  prometheus?.kill();
  await leave();
});

interface Fault {
  /** In seconds since the Unix epoch. */
  period: [number, number];
  /** The counter that grows faster on the member, and its rate then. */
  member: number;
  rates: Record<string, number>;
}

const KV = 'grpc_method="Range",grpc_service="etcdserverpb.KV"';
const LATENCY = `grpc_server_handling_seconds_sum{${KV},`;
const FSYNC = "etcd_disk_wal_fsync_duration_seconds_sum{";
const THROTTLED = "container_cpu_cfs_throttled_periods_total{";
const NORMAL: Record<string, number> = {
  [`grpc_server_handling_seconds_count{${KV},`]: 20,
  [LATENCY]: 0.04,
  "etcd_disk_wal_fsync_duration_seconds_count{": 30,
  [FSYNC]: 0.045,
  "container_cpu_cfs_periods_total{": 10,
  [THROTTLED]: 0,
};

/** Returns the counters of three members as OpenMetrics. */
function samples([start, end]: [number, number], faults: Fault[]): string {
  const lines: string[] = [];
  for (const [series, normal] of Object.entries(NORMAL)) {
    for (const member of [1, 2, 3]) {
      const labels = `job="etcd",instance="cp${member}:2381",node="cp${member}",pod="etcd-cp${member}",container="etcd"`;
      let total = 0;
      for (let time = start; time < end; time += SCRAPE_S) {
        const isOwn = (fault: Fault) =>
          fault.member === member && fault.period[0] < time && time <= fault.period[1];
        total += (faults.find(isOwn)?.rates[series] ?? normal) * SCRAPE_S;
        lines.push(`${series}${labels}} ${total} ${time}`);
      }
    }
  }
  return `${lines.join("\n")}\n# EOF\n`;
}

async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  return typeof address === "object" && address ? address.port : 0;
}

/** Starts a Prometheus with these samples, and returns its host and port. */
async function start(text: string): Promise<string> {
  const [data, address] = [join(folder, "tsdb"), `127.0.0.1:${await freePort()}`];
  execFileSync("promtool", [
    "tsdb",
    "create-blocks-from",
    "openmetrics",
    file("samples.txt", text),
    data,
  ]);

  const flags = [`--config.file=${file("prometheus.yml", "{}")}`, `--storage.tsdb.path=${data}`];
  prometheus = spawn("prometheus", [...flags, `--web.listen-address=${address}`], {
    stdio: "ignore",
  });
  for (let tries = 0; tries < 600; tries += 1) {
    const response = await fetch(`http://${address}/-/ready`).catch(() => null);
    if (response?.ok) return address;
    await setTimeout(100);
  }
  throw new Error("Prometheus did not start");
}

/** Returns the rows of a table as the terminal writes them, with single spaces. */
async function rows(page: Page, table: string, cells: number): Promise<string[]> {
  const all = await page.locator(`${table} tbody tr`).all();
  const texts = await Promise.all(all.map((row) => row.locator("td").allInnerTexts()));
  return texts.map((row) =>
    row.slice(0, cells).join(" ").replaceAll("→", "->").replace(/\s+/g, " ").trim(),
  );
}

test("the page lists, explains, zooms and follows the incidents in a Prometheus", {
  skip,
}, async () => {
  const now = Math.floor(Date.now() / 1000);
  const faults: Fault[] = [
    { period: [now - 2400, now - 2200], member: 1, rates: { [LATENCY]: 1, [THROTTLED]: 9 } },
    { period: [now - 1200, now - 900], member: 2, rates: { [LATENCY]: 4, [FSYNC]: 3 } },
    { period: [now + 35, now + 900], member: 3, rates: { [LATENCY]: 6, [FSYNC]: 4 } },
  ];
  const address = await start(samples([now - 5400, now + 900], faults));
  const served = await serve(address);
  const { page, faults: errors } = await visit(served.url, WINDOW);

  // It opens on the worst incident, and one click leads to the earlier one.
  const details = page.locator(".details");
  await details.getByText("slow disk on cp2").waitFor();
  const box = await page.locator(".overview .curves").boundingBox();
  assert.ok(box);
  const x = (time: number) => box.x + box.width * (1 - (Date.now() / 1000 - time) / 3600);
  await page.mouse.click(x(now - 2300), box.y + 20);
  await details.getByText("cp1 was CPU throttled").waitFor();
  assert.equal(
    await details.locator(".row-plot").count(),
    await details.locator("tbody tr").count(),
  );
  assert.match(await details.innerText(), /PromQL:\s+sum by/);

  // The pointer shows values, and the address leads back to the chosen incident.
  await page.mouse.move(x(now - 2300) + 1, box.y + 20);
  await page.locator(".overview output").getByText("cp1: 50").waitFor();
  await page.reload();
  await details.getByText("cp1 was CPU throttled").waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /`|trace|0 requests/);

  // A drag analyzes its period, and the terminal has the same figures for it.
  const asked = page.waitForRequest(/since=/);
  await page.mouse.move(x(now - 1500), box.y + 20);
  await page.mouse.down();
  await page.mouse.move(x(now - 600), box.y + 20);
  await page.mouse.up();
  const query = new URL((await asked).url()).searchParams;
  await page.locator(".summary").getByText("1 incident,").waitFor();

  const time = (key: string) => new Date(Number(query.get(key))).toISOString();
  const report = raftlens(
    "slow",
    address,
    "--since",
    time("since"),
    "--until",
    time("until"),
  ).replace(/\s+/g, " ");
  const shown = [...(await rows(page, ".incidents", 3)), ...(await rows(page, ".changes", 4))];
  assert.ok(shown.length >= 3);
  for (const row of shown) assert.ok(report.includes(row), `${row} is not in ${report}`);

  // The new incident appears by itself, and comes first.
  await page.getByRole("button", { name: "Back to the whole range" }).click();
  await details.getByText("slow disk on cp3").waitFor({ timeout: 120_000 });
  assert.match((await rows(page, ".incidents", 5))[0] ?? "", /cp3 \(ongoing\)/);
  assert.deepEqual(errors, []);

  // A saved page needs no server.
  const saved = join(folder, "metrics.html");
  raftlens("view", address, "-o", saved);
  await served.end();
  await page.goto(pathToFileURL(saved).href);
  await details.getByText("slow disk on cp3").waitFor();
});
