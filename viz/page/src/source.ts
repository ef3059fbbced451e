/** Where the data comes from: parts of this very file, or the command that serves the page. */

import type { Chart, Incident, Overview, Timeline, Values, Work } from "./data.ts";

/** What is of one version, and fits together. */
export interface Everything {
  overview: Overview;
  work: Work;
  values: Values | null;
}

export interface Source {
  /** Whether the page stands alone, as a file. */
  readonly isFile: boolean;
  overview(): Promise<Overview>;
  work(): Promise<Work>;
  values(): Promise<Values>;
  /** All of it, for a page that changes; `null` if nothing has since `version`. */
  everything(version: number | null, hasValues: boolean): Promise<Everything | null>;
  chart(open: string): Promise<Chart | null>;
  incident(finding: number): Promise<Incident | null>;
  /** `null` if the spans of this request are not there. */
  timeline(id: string): Promise<Timeline | null>;
  /** Returns the whole page as a file that opens at an address; a file has no such method. */
  file?(view: string): Promise<Blob>;
  /** That address, in such a file. */
  readonly savedView?: string;
}

export function findSource(): Source {
  return document.getElementById("overview") ? new Embedded() : new Served();
}

/** Data that stands in the page: JSON, packed by gzip, as base64. */
class Embedded implements Source {
  readonly isFile = true;
  readonly savedView = document.querySelector<HTMLMetaElement>("meta[name=view]")?.content ?? "";
  private readonly opened = new Map<string, Promise<unknown>>();

  async overview(): Promise<Overview> {
    return (await this.part("overview")) as Overview;
  }

  async values(): Promise<Values> {
    return (await this.part("values")) as Values;
  }

  /** A file does not change. */
  async everything(): Promise<null> {
    return null;
  }

  async work(): Promise<Work> {
    return (await this.part("work")) as Work;
  }

  async chart(open: string): Promise<Chart | null> {
    const charts = (await this.part("charts")) as Chart[];
    // A file has only some of the expanded charts.
    const named = (name: string) => charts.find((chart) => chart.open === name);
    return named(open) ?? named("*") ?? charts[0] ?? null;
  }

  async incident(finding: number): Promise<Incident | null> {
    return ((await this.part("incidents")) as Incident[])[finding] ?? null;
  }

  async timeline(id: string): Promise<Timeline | null> {
    const places = (await this.part("places")) as Record<string, number>;
    const place = places[id];
    if (place === undefined) return null;
    const timelines = (await this.part(`timelines-${place}`)) as Record<string, Timeline>;
    return timelines[id] ?? null;
  }

  private part(name: string): Promise<unknown> {
    const known = this.opened.get(name);
    if (known) return known;
    const text = document.getElementById(name)?.textContent;
    const opened = text ? unpack(text) : Promise.reject(new Error(`the file has no part ${name}`));
    this.opened.set(name, opened);
    return opened;
  }
}

async function unpack(base64: string): Promise<unknown> {
  if (typeof DecompressionStream === "undefined") {
    throw new Error("this browser is too old to unpack the data: use one of 2023 or later");
  }
  const letters = atob(base64.trim());
  const bytes = new Uint8Array(letters.length);
  for (let at = 0; at < letters.length; at++) bytes[at] = letters.charCodeAt(at);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Response(stream).json();
}

/** Data from the command that serves the page. */
class Served implements Source {
  readonly isFile = false;
  private readonly token = new URLSearchParams(location.search).get("token");

  async file(view: string): Promise<Blob> {
    const html = await (await this.fetch("report.html", {})).text();
    // An address is percent-encoded, but for the `&` between its parts.
    const meta = view && `<meta name="view" content="${view.replaceAll("&", "&amp;")}">`;
    return new Blob([html.replace("<title>", () => `${meta}<title>`)], { type: "text/html" });
  }

  overview(): Promise<Overview> {
    return this.get<Overview>("api/overview", {}).then(there);
  }

  work(): Promise<Work> {
    return this.get<Work>("api/work", {}).then(there);
  }

  values(): Promise<Values> {
    return this.get<Values>("api/values", {}).then(there);
  }

  everything(version: number | null, hasValues: boolean): Promise<Everything | null> {
    return this.get("api/all", { version: version ?? "", values: hasValues ? 1 : "" });
  }

  chart(open: string): Promise<Chart | null> {
    return this.get<Chart>("api/chart", { open });
  }

  incident(finding: number): Promise<Incident | null> {
    return this.get<Incident>("api/incident", { finding });
  }

  timeline(id: string): Promise<Timeline | null> {
    return this.get<Timeline>("api/timeline", { id });
  }

  private address(path: string, query: Record<string, string | number> = {}): string {
    const all = new URLSearchParams();
    for (const [key, value] of Object.entries(query)) all.set(key, String(value));
    if (this.token) all.set("token", this.token);
    const words = all.toString();
    return words ? `${path}?${words}` : path;
  }

  private async fetch(path: string, query: Record<string, string | number>): Promise<Response> {
    const response = await fetch(this.address(path, query)).catch(() => {
      throw new Error(
        "raftlens view does not answer, and may have ended. Start it again to go on.",
      );
    });
    if (response.ok || response.status === 404) return response;
    throw new Error((await response.text()) || response.statusText);
  }

  private async get<T>(path: string, query: Record<string, string | number>): Promise<T | null> {
    const response = await this.fetch(path, query);
    return response.status === 200 ? ((await response.json()) as T) : null;
  }
}

function there<T>(value: T | null): T {
  if (value === null) throw new Error("the command has no such data");
  return value;
}
