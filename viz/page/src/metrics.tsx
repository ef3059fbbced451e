/** Rate, errors and duration (the RED method) of the selected requests over time. */

import { useMemo, useState } from "preact/hooks";
import type { Overview } from "./data.ts";
import { end } from "./filter.ts";
import { moments } from "./heatmap.tsx";
import { clock } from "./moments.ts";
import { overTime, type Summary, summarize } from "./series.ts";
import type { Store } from "./store.ts";
import { counted, duration, ticks } from "./units.ts";

/** The number of time buckets, chosen for about `PER_BUCKET` requests in each. */
const MIN_BUCKETS = 10;
const MAX_BUCKETS = 60;
const PER_BUCKET = 25;

interface Series {
  name: string;
  /** Its class. */
  look: string;
  /** `null` where no request started. */
  of: (bucket: Summary, seconds: number) => number | null;
  baseline?: number | undefined;
}

export function Metrics({ store }: { store: Store }) {
  const { data } = store;
  const { rows } = store.rows();
  const [pointed, setPointed] = useState(-1);
  const [buckets, all] = useMemo(() => {
    if (!data) return [[], null];
    const count = Math.max(
      MIN_BUCKETS,
      Math.min(Math.ceil(data.rows.id.length / PER_BUCKET), MAX_BUCKETS),
    );
    return [overTime(data, rows, Math.max(end(data), 1), count), summarize(data, rows)];
  }, [data, rows]);
  if (!data || !all) return null;
  const latency = (["p50", "p95", "p99"] as const).map(
    (name): Series => ({
      name,
      look: name,
      of: (bucket) => (bucket.requests > 0 ? bucket[name] : null),
      baseline: data.baseline?.[name],
    }),
  );
  const rate: Series = { name: "rate", look: "p50", of: (it, seconds) => it.requests / seconds };
  const errors: Series = {
    name: "errors",
    look: "errors",
    of: (bucket) => (bucket.requests > 0 ? (100 * bucket.failed) / bucket.requests : null),
  };
  const digits = (value: number) => String(Number(value.toPrecision(3)));
  const shared = { data, buckets, all, pointed, onPoint: setPointed };
  return (
    <section class="panel metrics" aria-label="Metrics" tabIndex={0}>
      <Chart {...shared} title="Latency" series={latency} format={duration} />
      <Chart {...shared} title="Request rate" series={[rate]} format={(it) => `${digits(it)}/s`} />
      <Chart {...shared} title="Error rate" series={[errors]} format={(it) => `${digits(it)}%`} />
      <p class="detail">
        {counted(all.requests, "request")} in buckets of {duration(end(data) / buckets.length)}.
        {data.baseline && " Dashed lines are the baseline."}
        {data.all && " These are of the listed sample, which favours slow requests."}
      </p>
    </section>
  );
}

interface ChartProps {
  data: Overview;
  title: string;
  series: Series[];
  format: (value: number) => string;
  buckets: Summary[];
  all: Summary;
  /** The bucket under the pointer; -1 for none. */
  pointed: number;
  onPoint: (bucket: number) => void;
}

function Chart({ data, title, series, format, buckets, all, pointed, onPoint }: ChartProps) {
  const end_ns = Math.max(end(data), 1);
  const seconds = end_ns / 1e9 / buckets.length;
  const values = series.map(({ of }) => buckets.map((bucket) => of(bucket, seconds)));
  const baselines = series.map((it) => it.baseline ?? 0);
  const max = Math.max(...values.flat().map((value) => value ?? 0), ...baselines) * 1.08 || 1;
  const y = (value: number) => 100 - (value / max) * 100;
  const width = 100 / buckets.length;
  // A step for each bucket, so that one between two empty ones is visible.
  const path = (line: (number | null)[]) =>
    line
      .map((value, at) => {
        if (value === null) return "";
        const move = (line[at - 1] ?? null) === null ? "M" : "L";
        return `${move}${at * width} ${y(value)}h${width}`;
      })
      .join("");
  const base = BigInt(data.base_ns);
  const base_ms = Number(base / 1000n) / 1000;
  const bucket = buckets[pointed];
  const point = (event: PointerEvent) => {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    onPoint(Math.floor(((event.clientX - box.left) / box.width) * buckets.length));
  };
  return (
    <figure class="chart">
      <figcaption>
        <b>{title}</b>
        {series.map(({ name, look, of, baseline }) => {
          const value = bucket ? of(bucket, seconds) : of(all, end_ns / 1e9);
          return (
            <span key={name} class={look}>
              {series.length > 1 && (
                <>
                  <i />
                  {name}{" "}
                </>
              )}
              {baseline !== undefined && `${format(baseline)} → `}
              {value === null ? "none" : format(value)}
            </span>
          );
        })}
        <small>{bucket ? `at ${clock(base, pointed * seconds * 1e9, end_ns)}` : "overall"}</small>
      </figcaption>
      <div class="area" onPointerMove={point} onPointerLeave={() => onPoint(-1)} aria-hidden="true">
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
          {bucket && <rect x={pointed * width} width={width} height="100" />}
          {ticks(0, max, 4).map((tick) => (
            <path key={tick} class="grid" d={`M0 ${y(tick)}h100`} />
          ))}
          {series.map(({ name, look, baseline }, index) => (
            <g key={name} class={look}>
              {baseline !== undefined && <path class="baseline" d={`M0 ${y(baseline)}h100`} />}
              <path d={path(values[index] ?? [])} />
            </g>
          ))}
        </svg>
        {ticks(0, max, 4).map((tick) => (
          <small key={tick} class="y" style={{ top: `${y(tick)}%` }}>
            {format(tick)}
          </small>
        ))}
        {moments(base_ms, base_ms + (end_ns / 1e6) * 0.96, innerWidth / 200).map((ms) => (
          <small key={ms} class="x" style={{ left: `${((ms - base_ms) * 1e8) / end_ns}%` }}>
            {clock(BigInt(Math.round(ms)) * 1_000_000n, 0, end_ns)}
          </small>
        ))}
      </div>
    </figure>
  );
}
