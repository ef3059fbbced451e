/** The call flow of `raftlens draw`, with zoom and search. A click on a node selects its requests. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { EVERYTHING } from "./address.ts";
import type { Chart, ChartBox } from "./data.ts";
import { dataUrl } from "./picture.tsx";
import type { Store } from "./store.ts";
import { counted, plain } from "./units.ts";

const ZOOM = 1.25;
/** At this scale the measurements of a node, which have 10.5 px, are shown with 9 px. */
const READABLE = 0.86;
/** Room around the whole chart, in pixels. */
const MARGIN = 8;

export function Flow({ store }: { store: Store }) {
  const { open } = store.view;
  const chart = store.chart();
  const image = useMemo(() => dataUrl("image/svg+xml", chart?.svg ?? ""), [chart]);
  const [find, setFind] = useState("");
  if (!chart) return <p class="nothing">{chart === null ? "Nothing to draw." : "Drawing…"}</p>;

  return (
    <section class="flow" aria-label="Call flow">
      <div class="tools">
        <span class="detail">
          All requests and the first finding, whatever is selected. Click a node to select the
          requests that passed it.
        </span>
        <input
          type="search"
          placeholder="Find in the chart"
          aria-label="Find in the chart"
          value={find}
          onInput={(event) => setFind(event.currentTarget.value)}
        />
        {open !== "*" && chart.boxes.some((box) => box.folded > 0) && (
          <button type="button" onClick={() => expand(store, "*")}>
            Expand all
          </button>
        )}
        {open !== "" && (
          <button type="button" onClick={() => expand(store, "")}>
            Collapse
          </button>
        )}
        <a href={image} download="call-flow.svg">
          Download SVG
        </a>
      </div>
      <Canvas
        key={chart.open}
        chart={chart}
        image={image}
        find={find.trim().toLowerCase()}
        chosen={store.view.selection.step}
        onChoose={(box) => choose(store, box)}
      />
    </section>
  );
}

/** Expands a collapsed group, or selects the requests that a node counts. */
function choose(store: Store, { folded, identity }: ChartBox) {
  if (folded > 0) return expand(store, identity);
  const isChosen = store.view.selection.step === identity;
  store.select(isChosen ? { step: "" } : { ...EVERYTHING, step: identity });
}

/** Another chart has other nodes. */
function expand(store: Store, open: string) {
  store.go({ open, selection: { ...store.view.selection, step: "" } });
}

interface CanvasProps {
  chart: Chart;
  image: string;
  find: string;
  /** The identity of the selected node. */
  chosen: string;
  onChoose: (box: ChartBox) => void;
}

interface Frame {
  x: number;
  y: number;
  scale: number;
}

function Canvas({ chart, image, find, chosen, onChoose }: CanvasProps) {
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
    const [root] = chart.boxes;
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
  useEffect(begin, []);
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

        <g transform={`translate(${x} ${y}) scale(${scale})`}>
          <image href={image} width={chart.width} height={chart.height} />
          {chart.boxes.map((box) => (
            <rect
              key={`${box.x} ${box.y}`}
              class={`box hit ${isFound(box) ? "match" : ""}`}
              x={box.x}
              y={box.y}
              width={box.w}
              height={box.h}
              rx="4"
              role="button"
              tabindex={0}
              aria-pressed={box.identity === chosen}
              onFocus={() => reveal(box)}
              onClick={() => held.current?.isDrag || onChoose(box)}
              onKeyDown={(event) => event.key === "Enter" && onChoose(box)}
            >
              <title>
                {plain(box.title)}
                {box.folded === 0 && `: ${counted(box.rows.length, "request")}`}
              </title>
            </rect>
          ))}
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
