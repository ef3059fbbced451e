/** The page for time series: it loads the data, keeps it current, and has one view for each cluster. */

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ClusterView } from "./cluster.tsx";
import { type Dashboard, embedded, fetchDashboard, type Period } from "./data.ts";
import { Notes } from "./incident.tsx";

/** The pause between two refreshes, in milliseconds: less than the usual scrape interval. */
const REFRESH_MS = 5_000;
const SAVED = embedded();

interface Loaded {
  data: Dashboard | null;
  /** The selection that the data is for. */
  period: Period | null;
  error: string;
}

/** Loads the data of a period, and again and again while it is live. Old data outlasts an error. */
function useDashboard(period: Period | null): Loaded {
  const [loaded, setLoaded] = useState<Loaded>({ data: SAVED, period: null, error: "" });

  useEffect(() => {
    if (SAVED) return;
    let isCurrent = true;
    let timer = 0;

    const load = async () => {
      try {
        const data = await fetchDashboard(period);
        if (isCurrent) setLoaded({ data, period, error: "" });
        if (!data.isLive) return;
      } catch (error) {
        if (isCurrent) setLoaded((old) => ({ ...old, error: (error as Error).message }));
      }
      if (isCurrent) timer = window.setTimeout(load, REFRESH_MS);
    };
    load();

    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [period]);
  return loaded;
}

function App() {
  const [period, setPeriod] = useState<Period | null>(null);
  const select = (next: Period | null) => {
    // Another period opens on its own most urgent incident.
    history.replaceState(null, "", location.pathname + location.search);
    setPeriod(next);
  };
  const { data, error, ...loaded } = useDashboard(period);
  const isWaiting = !error && (!data || loaded.period !== period);

  useEffect(() => {
    const ongoing = data?.clusters
      .flatMap((cluster) => cluster.incidents)
      .find((one) => one.isOngoing);
    document.title = `${ongoing ? `${ongoing.label} · ` : ""}${data?.title ?? ""} · raftlens`;
  }, [data]);

  return (
    <main>
      <header>
        <h1>raftlens · {data?.title}</h1>
        <span class="quiet" role="status">
          {isWaiting ? "analyzing…" : data?.isLive && !error && "live"}
        </span>
        {period && (
          <button type="button" onClick={() => select(null)}>
            Back to the whole range
          </button>
        )}
      </header>
      {error && <p role="alert">Not up to date: {error}</p>}
      <Notes notes={data?.remarks ?? []} />
      {data?.clusters.map((cluster) => (
        <ClusterView
          key={`${cluster.summary[0]} ${loaded.period}`}
          cluster={cluster}
          onSelect={SAVED ? null : select}
        />
      ))}
    </main>
  );
}

const root = document.getElementById("app");
if (root) {
  root.replaceChildren();
  render(<App />, root);
}
