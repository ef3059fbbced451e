/** One request: why it took its time, what it waited for, and its spans; or two, one above the other. */

import { useMemo } from "preact/hooks";
import { COLORS, colorClass } from "./colors.ts";
import type { Answer, Timeline, Verdict } from "./data.ts";
import { useLoaded } from "./loaded.ts";
import { moment } from "./moments.ts";
import { Names } from "./names.ts";
import { Picture } from "./picture.tsx";
import { findingOf } from "./selection.ts";
import { Copied } from "./span.tsx";
import type { Store } from "./store.ts";
import { FailedMark } from "./table.tsx";
import { Spans } from "./timeline.tsx";
import { duration, percent, plain } from "./units.ts";
import { limitOf } from "./verdict.ts";

/** Parts of a bar that can be told from each other. */
const MAX_PARTS = 400;
/** Smaller shares of a request get no colour. */
const MIN_SHARE = 0.02;

export function Request({ store }: { store: Store }) {
  const { request, beside } = store.view;
  const first = useTimeline(store, request);
  const second = useTimeline(store, beside);
  const longest = Math.max(extentOf(first.timeline), extentOf(second.timeline));
  const colors = useMemo(
    () => order([first.timeline, second.timeline]),
    [first.timeline, second.timeline],
  );
  return (
    <section class={`request ${beside ? "two" : ""}`} aria-label="Request">
      <One store={store} id={request} loaded={first} longest={longest} colors={colors} />
      {beside && <Apart first={first.timeline} second={second.timeline} />}
      {beside && (
        <One store={store} id={beside} loaded={second} longest={longest} colors={colors} />
      )}
    </section>
  );
}

/** Returns the time up to its response or, if that has made it slow, up to the end of a queue wait. */
function lengthOf(timeline: Timeline | null): number {
  if (!timeline?.verdict) return timeline?.took ?? 0;
  return timeline.waits.reduce((end, [, , to]) => Math.max(end, to), timeline.took);
}

/** Returns its length, or the end of the span at fault if that is later. */
function extentOf(timeline: Timeline | null): number {
  const { at = 0, took = 0 } = timeline?.spans.find((span) => span.is_cause) ?? {};
  return Math.max(lengthOf(timeline), at + took);
}

interface Loaded {
  timeline: Timeline | null;
  state: "loading" | "there" | "missing";
}

export function useTimeline(store: Store, id: string): Loaded {
  const timeline = useLoaded(store, id, async () =>
    id ? store.source.timeline(store.data?.rows.id[store.row(id)] ?? id) : undefined,
  );
  if (timeline === undefined) return { timeline: null, state: "loading" };
  return { timeline, state: timeline ? "there" : "missing" };
}

/** Links to a trace in the Jaeger that it was fetched from. */
export function TraceLink({ store, id }: { store: Store; id: string }) {
  const prefix = store.data?.trace_url;
  if (!prefix) return null;
  return (
    <a class="button" href={prefix + encodeURIComponent(id)} target="_blank" rel="noreferrer">
      Jaeger ↗
    </a>
  );
}

interface OneProps {
  store: Store;
  id: string;
  loaded: Loaded;
  longest: number;
  /** What was waited for, in the order of its colours, which two requests share. */
  colors: string[];
}

function One({ store, id, loaded: { timeline, state }, longest, colors }: OneProps) {
  const { data, view } = store;
  const row = store.row(id);
  const op = data?.ops[data.rows.op[row] ?? -1];
  const isFirst = id === view.request;
  const bars = view.recorded && timeline?.recorded ? timeline.recorded : timeline;
  const close = () =>
    isFirst ? store.close({ request: view.beside, beside: "" }) : store.close({ beside: "" });
  const limit_ns = data?.rows.slow[row] ? limitOf(data, row) : null;
  const finding = data?.answers[findingOf(data, [row])[0]];
  const diagram = view.sequence ? timeline?.sequence : undefined;
  return (
    <article>
      <header>
        <h2>
          {data?.rows.failed[row] ? <FailedMark /> : null}
          {plain(op?.name ?? timeline?.spans[0]?.name ?? "Request", 120)}
          {timeline && <b class={timeline.verdict ? "wrong" : ""}> {duration(timeline.took)}</b>}
        </h2>
        <span class="detail">
          {limit_ns !== null && `slow: ≥ ${duration(limit_ns)} · `}
          {op?.service && `${plain(op.service, 60)} · `}
          {timeline && `${moment(BigInt(timeline.start_ns), 0)} · `}
          trace <Copied text={timeline?.id ?? id} />
        </span>
        <span class="tools">
          <TraceLink store={store} id={timeline?.id ?? id} />
          {timeline?.sequence && (
            <button
              type="button"
              aria-pressed={view.sequence}
              title="Show the messages between services or stores, and what blocked the request"
              onClick={() => store.go({ sequence: !view.sequence })}
            >
              Sequence diagram
            </button>
          )}
          {timeline?.recorded && !diagram && (
            <button
              type="button"
              aria-pressed={view.recorded}
              title="Show the recorded function spans instead of the waits"
              onClick={() => store.go({ recorded: !view.recorded })}
            >
              Recorded spans
            </button>
          )}
          {timeline && timeline.lanes.length > 0 && !diagram && (
            <button
              type="button"
              aria-pressed={view.lanes}
              title="Show concurrent requests, in a lane per process"
              onClick={() => store.go({ lanes: !view.lanes })}
            >
              Processes
            </button>
          )}
          {isFirst && !view.beside && <Compare store={store} row={row} />}
          <button type="button" onClick={close} title="Escape">
            Close
          </button>
        </span>
      </header>
      {state === "missing" && (
        <p class="nothing">
          {store.source.isFile
            ? "The spans of this request are not in this file, which holds those of the slow ones and of some others. raftlens view shows all."
            : "The spans of this request were evicted."}
        </p>
      )}
      {timeline && diagram && <Picture name={`trace-${timeline.id}`} {...diagram} />}
      {timeline && !diagram && (
        <>
          <Reason finding={finding} verdict={timeline.verdict} />
          <Waits timeline={timeline} longest={longest} colors={colors} />
          {bars && (
            <Spans
              key={`${timeline.id} ${bars === timeline}`}
              store={store}
              trace={timeline.id}
              bars={bars}
              longest={longest}
              colors={colors}
              lanes={view.lanes ? timeline.lanes : []}
              culprit={finding?.culprit}
            />
          )}
        </>
      )}
    </article>
  );
}

/** Opens the median normal request of the same operation and read mode below this one. */
function Compare({ store, row }: { store: Store; row: number }) {
  const { data } = store;
  if (!data || row < 0) return null;
  const { op, median, took, why, kept, id } = data.rows;
  const isUsual = (it: number) =>
    op[it] === op[row] &&
    median[it] === median[row] &&
    why[it] === -1 &&
    kept[it] === 1 &&
    it !== row;
  // Such as in a log, which tells of slow requests only.
  if (!id.some((_, it) => isUsual(it))) return null;
  const open = () => {
    const same = [...id.keys()].filter(isUsual);
    same.sort((a, b) => (took[a] ?? 0) - (took[b] ?? 0));
    store.go({ beside: id[same[Math.floor(same.length / 2)] ?? -1] ?? "" });
  };
  return (
    <button type="button" onClick={open} title="c">
      Compare with typical
    </button>
  );
}

interface ReasonProps {
  /** The finding of `raftlens slow` that the request is part of. */
  finding: Answer | undefined;
  verdict: Verdict | null;
}

function Reason({ finding, verdict }: ReasonProps) {
  const [first, ...evidence] = [
    // The verdict on a Raft request is its own instance of the finding, with its own place.
    ...(finding && finding.label !== verdict?.cause
      ? [`${finding.label}: ${finding.headline}`]
      : []),
    ...(verdict ? [verdict.sentence, ...verdict.evidence] : []),
  ];
  const help = finding?.help[0] ?? verdict?.next;
  if (!first) return null;
  return (
    <div class="verdict">
      <p class="sentence">{plain(first)}</p>
      {evidence.length > 0 && (
        <ul>
          {evidence.map((line) => (
            <li key={line}>{plain(line)}</li>
          ))}
        </ul>
      )}
      {help && <p class="step">{plain(help)}</p>}
    </div>
  );
}

/** Its whole time as one bar, cut into what it waited for. */
function Waits({
  timeline,
  longest,
  colors,
}: Pick<OneProps, "longest" | "colors"> & { timeline: Timeline }) {
  const parts = coarse(waitsOf(timeline), lengthOf(timeline));
  if (parts.length === 0) return null;
  const names = new Names(parts.map(([name]) => name));
  const sums = sumsOf([timeline]);
  const look = (name: string) => colorClass(colors, name);
  return (
    <figure class="waits">
      <svg viewBox="0 0 1000 10" preserveAspectRatio="none" aria-hidden="true">
        {parts.map(([name, from, to]) => (
          <rect
            key={`${name} ${from}`}
            class={look(name)}
            x={(from / longest) * 1000}
            width={Math.max(((to - from) / longest) * 1000, 0.6)}
            height="10"
          />
        ))}
      </svg>
      <figcaption>
        {order([timeline])
          .slice(0, COLORS)
          .map((name) => (
            <span key={name}>
              <i class={look(name)} />
              {plain(names.cut(name, 60))} <b>{duration(sums.get(name) ?? 0)}</b>{" "}
              {percent((sums.get(name) ?? 0) / Math.max(lengthOf(timeline), 1))}
            </span>
          ))}
      </figcaption>
    </figure>
  );
}

/** Of more parts than can be seen, in each place what took most there. */
function coarse(parts: [string, number, number][], took: number): [string, number, number][] {
  if (parts.length <= MAX_PARTS) return parts;
  const width = Math.max(took, 1) / MAX_PARTS;
  const longest = new Map<number, [string, number, number]>();
  for (const part of parts) {
    const place = Math.floor(part[1] / width);
    const known = longest.get(place);
    if (!known || part[2] - part[1] > known[2] - known[1]) longest.set(place, part);
  }
  return [...longest].map(([place, [name, from, to]]) => [
    name,
    from,
    Math.max(to, (place + 1) * width),
  ]);
}

function sumsOf(timelines: (Timeline | null)[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const [name, from, to] of timelines.flatMap((it) => (it ? waitsOf(it) : []))) {
    sums.set(name, (sums.get(name) ?? 0) + to - from);
  }
  return sums;
}

/** What took at least `MIN_SHARE` of a request, the longest first. */
function order(timelines: (Timeline | null)[]): string[] {
  const sums = timelines.map((it) => sumsOf([it]));
  const matters = (name: string) =>
    timelines.some((it, side) => it && (sums[side]?.get(name) ?? 0) >= it.took * MIN_SHARE);
  return [...sumsOf(timelines)]
    .sort(([, a], [, b]) => b - a)
    .map(([name]) => name)
    .filter(matters);
}

function waitsOf(timeline: Timeline): Timeline["waits"] {
  const length = lengthOf(timeline);
  return timeline.waits.filter(([, , to]) => to <= length);
}

/** Where two requests differ, what makes most of the difference first. */
function Apart({ first, second }: { first: Timeline | null; second: Timeline | null }) {
  if (!first || !second) return null;
  const sums = new Map<string, [number, number]>();
  [first, second].forEach((timeline, side) => {
    for (const [name, from, to] of waitsOf(timeline)) {
      const pair = sums.get(name) ?? [0, 0];
      pair[side] = (pair[side] ?? 0) + to - from;
      sums.set(name, pair);
    }
  });
  const apart = [...sums].sort(([, a], [, b]) => Math.abs(b[0] - b[1]) - Math.abs(a[0] - a[1]));
  return (
    <p class="apart">
      The first took {duration(Math.abs(first.took - second.took))}{" "}
      {first.took >= second.took ? "longer" : "less"}:{" "}
      {apart.slice(0, 4).map(([name, [a, b]], index) => (
        <span key={name}>
          {index > 0 && ", "}
          <b>{plain(name, 60)}</b> {duration(a)} vs {duration(b)}
        </span>
      ))}
    </p>
  );
}
