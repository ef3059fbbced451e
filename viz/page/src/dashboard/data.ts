/** The data of the page for time series, as `viz/src/page/metrics.rs` writes it, and its source. */

/** A start and an end, in milliseconds since the Unix epoch. */
export type Period = [number, number];

/** A value, and its text with the unit. */
export type Labelled = [number, string];

export interface Curve {
  member: string;
  /** The start, the end and the value of each interval between two scrapes. */
  steps: [number, number, number][];
}

export interface Plot {
  name: string;
  unit: string;
  highest: Labelled;
  /** The powers of ten up to the highest value, from the top down. */
  decades: Labelled[];
  curves: Curve[];
}

/** One row of the table of what changed. */
export interface Row {
  cells: [string, string, string, string];
  isCause: boolean;
  remark: string | null;
  query: string;
  plot: Plot | null;
}

export interface Incident {
  period: Period;
  /** The period that the plots of its rows show. */
  plotted: Period;
  isOngoing: boolean;
  cells: string[];
  label: string;
  headline: string;
  confidence: string;
  atFault: string[];
  rows: Row[];
  notes: string[];
  help: string[];
}

export interface Cluster {
  summary: string[];
  period: Period;
  members: string[];
  plot: Plot | null;
  /** The share of failed requests, if any failed. */
  failures: Plot | null;
  /** The periods without samples. */
  blind: Period[];
  columns: string[];
  /** The most urgent one first. */
  incidents: Incident[];
  notes: string[];
}

export interface Dashboard {
  title: string;
  isLive: boolean;
  clusters: Cluster[];
  remarks: string[];
}

/** Returns the data of a saved page; `null` if the page is served. */
export function embedded(): Dashboard | null {
  const text = document.getElementById("data")?.textContent;
  return text ? (JSON.parse(text) as Dashboard) : null;
}

/** Asks the server for the analysis of a period, or of the whole range. */
export async function fetchDashboard(period: Period | null): Promise<Dashboard> {
  // The token, if there is one, is in the page's own address.
  const query = new URLSearchParams(location.search);
  if (period) {
    query.set("since", String(Math.round(period[0])));
    query.set("until", String(Math.round(period[1])));
  }

  const response = await fetch(`api/metrics?${query}`);
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as Dashboard;
}
