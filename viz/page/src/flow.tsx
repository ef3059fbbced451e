/** The call-flow chart: where the time of the selected requests went. */

import { useEffect, useRef, useState } from "preact/hooks";
import { isEverything } from "./address.ts";
import type { Chart, ChartBox } from "./data.ts";
import { condition } from "./filter.ts";
import { Picture } from "./picture.tsx";
import { type Share, shares } from "./selection.ts";
import type { Store } from "./store.ts";
import { count, counted, duration, percent, plain } from "./units.ts";

const HEATS = 5;
const ZOOM = 1.25;
/** Below this the names of the boxes cannot be read. */
const READABLE = 0.62;
/** Room around the whole chart. */
const MARGIN = 8;
/** Height of a line of a title. */
const TITLE_LINE = 15;

/** What can be asked for beside one service: as much as fits, all, or none. */
const FOLDS: [string, string][] = [
  ["", "What fits"],
  ["*", "Expand all"],
  ["-", "Collapse all"],
];

export function Flow({ store }: { store: Store }) {
  const { data, work, view } = store;
  const [chart, setChart] = useState<Chart | null>(null);
  const [find, setFind] = useState("");
  const [isExploring, setExploring] = useState(false);
  const version = data?.version;
  useEffect(() => {
    let isWanted = true;
    store.source
      .chart(view.open)
      .then((loaded) => isWanted && setChart(loaded))
      .catch((error) => store.fail(error));
    return () => {
      isWanted = false;
    };
  }, [store, view.open, version]);
  if (!data || !work || !chart) return <p class="nothing">Drawing…</p>;
  if (chart.svg && !isExploring && isEverything(view.selection)) {
    return (
      <section class="flow" aria-label="Call flow">
        <div class="tools">
          <span class="detail">All requests; select some to see where their time went</span>
          <button type="button" onClick={() => setExploring(true)}>
            Zoom and search
          </button>
        </div>
        <Picture title="Call flow of all requests" name="call-flow" svg={chart.svg} />
      </section>
    );
  }
  const { rows, words } = store.subject();
  const taken = shares(data, work, rows);
  const total = taken.reduce((sum, share) => sum + share.ns, 0);
  const services = [...new Set(chart.boxes.map((box) => box.service))];
  return (
    <section class="flow" aria-label="Call flow">
      <div class="tools">
        <span class="detail">
          Self time on the critical paths of {count(rows.length)} requests ({words})
        </span>
        <input
          type="search"
          placeholder="Find in the chart"
          aria-label="Find in the chart"
          value={find}
          onInput={(event) => setFind(event.currentTarget.value)}
        />
        {services.length > 1 &&
          FOLDS.filter(([open]) => open !== view.open).map(([open, title]) => (
            <button key={open} type="button" onClick={() => store.go({ open })}>
              {title}
            </button>
          ))}
      </div>
      <Canvas
        key={chart.open}
        chart={chart}
        look={(box) => lookOf(box, taken, total, rows.length)}
        find={find.trim().toLowerCase()}
        onChoose={(box) => choose(store, box)}
      />
    </section>
  );
}

/** A fold opens; an operation selects the requests that called it. */
function choose(store: Store, box: ChartBox) {
  if (box.folded > 0) return store.go({ open: box.service || "*" });
  const op = store.data?.ops[box.ops[0] ?? -1];
  if (!op) return;
  store.toggle(condition("calls", `${op.service} ${op.name}`.trim()));
}

interface Look {
  heat: number;
  share: number;
  words: string;
  title: string;
}

function lookOf(box: ChartBox, taken: Share[], total: number, requests: number): Look {
  const sum: Share = { ns: 0, calls: 0, requests: 0 };
  for (const op of box.ops) {
    const share = taken[op];
    if (!share) continue;
    sum.ns += share.ns;
    sum.calls += share.calls;
    sum.requests = Math.max(sum.requests, share.requests);
  }
  const share = total > 0 ? sum.ns / total : 0;
  const heat = share >= 0.005 ? Math.min(HEATS, Math.ceil(Math.sqrt(share) * HEATS)) : 0;
  const each = duration(sum.ns / Math.max(requests, 1));
  const words = sum.calls === 0 ? "not called" : `${percent(share)} · ${each}`;
  const title = `${plain(box.title, 48)} ${words}, ${counted(sum.calls, "call")} of ${count(requests)} requests${box.service && `, ${plain(box.service, 60)}`}`;
  return { heat, share, words, title };
}

/** What the chart begins with: called by nothing, and calling most. */
function rootOf({ boxes, arrows }: Chart): ChartBox | undefined {
  const called = new Set(arrows.filter((it) => it.from !== it.to).map((it) => it.to));
  const calls = boxes.map(() => 0);
  for (const { from, count } of arrows) calls[from] = (calls[from] ?? 0) + count;
  const first = calls.map((count, box) => (called.has(box) ? -1 : count));
  return boxes[first.indexOf(Math.max(...first))];
}

interface CanvasProps {
  chart: Chart;
  look: (box: ChartBox) => Look;
  find: string;
  onChoose: (box: ChartBox) => void;
}

interface Frame {
  x: number;
  y: number;
  scale: number;
}

function Canvas({ chart, look, find, onChoose }: CanvasProps) {
  const place = useRef<HTMLDivElement>(null);
  const [frame, setFrame] = useState<Frame | null>(null);
  const isFound = (box: ChartBox) =>
    find !== "" && `${box.service} ${box.title}`.toLowerCase().includes(find);
  const held = useRef<{ x: number; y: number; isDrag: boolean } | null>(null);
  const fit = () => {
    const { clientWidth: width, clientHeight: height } = place.current ?? document.body;
    const [across, down] = [width - 2 * MARGIN, height - 2 * MARGIN];
    const scale = Math.min(across / chart.width, down / chart.height, 1.4);
    setFrame({
      x: (width - chart.width * scale) / 2,
      y: Math.max(0, (height - chart.height * scale) / 2),
      scale,
    });
  };
  /** Moves a box into sight, if it is not. */
  const reveal = (box: ChartBox | undefined) => {
    const { clientWidth: width, clientHeight: height } = place.current ?? document.body;
    setFrame((old) => {
      if (!old || !box) return old;
      const [left, top] = [old.x + box.x * old.scale, old.y + box.y * old.scale];
      const [right, bottom] = [left + box.w * old.scale, top + box.h * old.scale];
      if (left >= 0 && top >= 0 && right <= width && bottom <= height) return old;
      return {
        ...old,
        x: old.x + (width - left - right) / 2,
        y: old.y + (height - top - bottom) / 2,
      };
    });
  };
  /** The whole chart; if that is too small to be read, the part that it begins with. */
  const begin = () => {
    fit();
    const { clientWidth: width, clientHeight: height } = place.current ?? document.body;
    const root = rootOf(chart);
    setFrame((old) => {
      if (!old || !root || old.scale >= READABLE) return old;
      const along = (middle: number, size: number, room: number) => {
        const [length, start] = [size * READABLE, room / 2 - middle * READABLE];
        return length <= room ? (room - length) / 2 : Math.max(room - length, Math.min(0, start));
      };
      return {
        x: along(root.x + root.w / 2, chart.width, width),
        y: along(root.y + root.h / 2, chart.height, height),
        scale: READABLE,
      };
    });
  };
  useEffect(begin, [chart]);
  useEffect(() => reveal(chart.boxes.find(isFound)), [find]);
  const zoom = (by: number, x: number, y: number) => {
    setFrame((old) => {
      if (!old) return old;
      const scale = Math.max(0.05, Math.min(old.scale * by, 6));
      const change = scale / old.scale;
      return { scale, x: x - (x - old.x) * change, y: y - (y - old.y) * change };
    });
  };
  const middle = () =>
    [(place.current?.clientWidth ?? 0) / 2, (place.current?.clientHeight ?? 0) / 2] as const;
  useEffect(() => {
    const element = place.current;
    const wheel = (event: WheelEvent) => {
      event.preventDefault();
      const { left, top } = element?.getBoundingClientRect() ?? { left: 0, top: 0 };
      zoom(Math.exp(-event.deltaY / 400), event.clientX - left, event.clientY - top);
    };
    element?.addEventListener("wheel", wheel, { passive: false });
    return () => element?.removeEventListener("wheel", wheel);
  });
  const keys = (event: KeyboardEvent) => {
    const moves: Record<string, [number, number]> = {
      ArrowLeft: [60, 0],
      ArrowRight: [-60, 0],
      ArrowUp: [0, 60],
      ArrowDown: [0, -60],
    };
    const move = moves[event.key];
    if (move) setFrame((old) => old && { ...old, x: old.x + move[0], y: old.y + move[1] });
    else if (event.key === "+" || event.key === "=") zoom(ZOOM, ...middle());
    else if (event.key === "-") zoom(1 / ZOOM, ...middle());
    else if (event.key === "0") fit();
    else return;
    event.preventDefault();
    event.stopPropagation();
  };
  const looks = chart.boxes.map(look);
  const { x, y, scale } = frame ?? { x: 0, y: 0, scale: 1 };
  return (
    <div
      class="canvas"
      ref={place}
      onKeyDown={keys}
      onPointerDown={(event) => {
        held.current = { x: event.clientX, y: event.clientY, isDrag: false };
      }}
      onPointerMove={(event) => {
        const from = held.current;
        if (!from || event.buttons !== 1) return;
        const [dx, dy] = [event.clientX - from.x, event.clientY - from.y];
        if (!from.isDrag && Math.hypot(dx, dy) < 4) return;
        held.current = { x: event.clientX, y: event.clientY, isDrag: true };
        setFrame((old) => old && { ...old, x: old.x + dx, y: old.y + dy });
      }}
    >
      <svg width="100%" height="100%" role="group" aria-label="Call graph">
        <title>Call flow</title>
        <defs>
          <marker
            id="tip"
            viewBox="0 0 8 8"
            refX="7"
            refY="4"
            markerWidth="7"
            markerHeight="7"
            orient="auto-start-reverse"
            markerUnits="userSpaceOnUse"
          >
            <path d="M0 0.5 L8 4 L0 7.5 z" />
          </marker>
        </defs>
        <g transform={`translate(${x} ${y}) scale(${scale})`}>
          {chart.clusters.map((cluster) => (
            <g class="cluster" key={`${cluster.title} ${cluster.x} ${cluster.y}`}>
              <rect x={cluster.x} y={cluster.y} width={cluster.w} height={cluster.h} rx="5" />
              <text x={cluster.x + 8} y={cluster.y + 14}>
                {plain(cluster.title, 60)}
              </text>
            </g>
          ))}
          {chart.arrows.map((arrow) => (
            <path
              key={`${arrow.from} ${arrow.to} ${arrow.kind}`}
              class={`arrow ${arrow.kind} heat${looks[arrow.to]?.heat ?? 0} ${arrow.failed ? "failed" : ""}`}
              d={arrow.d}
              marker-end="url(#tip)"
            >
              <title>
                {`${chart.boxes[arrow.from]?.title} → ${chart.boxes[arrow.to]?.title}: ${counted(arrow.count, "call")}${arrow.failed ? `, ${count(arrow.failed)} failed` : ""}`}
              </title>
            </path>
          ))}
          {chart.boxes.map((box, index) => {
            const { heat, words, title } = looks[index] ?? { heat: 0, words: "", title: "" };
            return (
              <g
                key={`${box.service} ${box.title}`}
                class={`box heat${heat} ${box.folded ? "fold" : ""} ${isFound(box) ? "found" : ""} ${find && !isFound(box) ? "faint" : ""}`}
                transform={`translate(${box.x} ${box.y})`}
                role="button"
                tabIndex={0}
                onFocus={() => reveal(box)}
                onClick={() => held.current?.isDrag || onChoose(box)}
                onKeyDown={(event) => event.key === "Enter" && onChoose(box)}
              >
                {box.folded > 0 && (
                  <rect class="behind" x="3" y="3" width={box.w} height={box.h} rx="4" />
                )}
                <rect class="shape" width={box.w} height={box.h} rx="4" />
                <text class="title">
                  {box.lines.map((line, at) => (
                    <tspan key={at} x={box.w / 2} y={17 + TITLE_LINE * at}>
                      {plain(line)}
                    </tspan>
                  ))}
                </text>
                <text class="note" x={box.w / 2} y={box.h - 7}>
                  {words}
                </text>
                <title>{box.folded ? `Open ${title}` : title}</title>
              </g>
            );
          })}
        </g>
      </svg>
      <div class="zoom">
        <button
          type="button"
          aria-label="Zoom in"
          title="+"
          onClick={() => zoom(ZOOM, ...middle())}
        >
          +
        </button>
        <button
          type="button"
          aria-label="Zoom out"
          title="-"
          onClick={() => zoom(1 / ZOOM, ...middle())}
        >
          −
        </button>
        <button type="button" title="0" onClick={fit}>
          Fit
        </button>
      </div>
    </div>
  );
}
