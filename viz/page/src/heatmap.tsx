/** Latency over time: how many requests took how long, when; requests are selected by dragging. */

import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import type { Range } from "./address.ts";
import type { Overview } from "./data.ts";
import { end } from "./filter.ts";
import { absolute, clock, moment, period, relative } from "./moments.ts";
import type { Store } from "./store.ts";
import { counted, duration, durations } from "./units.ts";

/** Size of a cell, in pixels of the page. */
const CELL = { width: 5, height: 5 };
/** A drag that is narrower than this in one direction selects by the other alone. */
const ONE_WAY_PX = 14;
/** Width of the longest time of day. */
const LABEL_PX = 76;
/** Height of the times below the plot, and of a word beside it. */
const TIMES_PX = 22;
const LINE_PX = 14;

interface Cell {
  all: number;
  slow: number;
  failed: number;
  selected: number;
  /** Its row; -1 where none of them has one. */
  slowest: number;
}

/** `isLow` leaves the room to what is below. */
export function Heatmap({ store, isLow }: { store: Store; isLow: boolean }) {
  const place = useRef<HTMLDivElement>(null);
  const readout = useRef<HTMLOutputElement>(null);
  const plot = useRef<HeatPlot | null>(null);
  const { data } = store;
  const hasRows = (data?.rows.id.length ?? 0) > 0;
  useEffect(() => {
    if (!place.current || !hasRows) return;
    const made = new HeatPlot(store, place.current, (words) => {
      if (readout.current) readout.current.value = words;
    });
    plot.current = made;
    return () => {
      made.end();
      plot.current = null;
    };
  }, [store, hasRows]);
  useEffect(() => plot.current?.show());
  if (!data || !hasRows) return null;
  return (
    <section class={`heatmap ${isLow ? "low" : ""}`} aria-label="Latency over time">
      <div
        ref={place}
        class="plot"
        tabIndex={0}
        role="img"
        aria-label={describe(data)}
        onKeyDown={(event) => move(store, event)}
      />
      <p class="legend">
        <output ref={readout} class="readout" />
        <span>
          <i class="normal" />
          normal (stronger colour: more requests)
        </span>
        <span>
          <i class="slow" />
          slow
        </span>
        <span>
          <i class="failed" />
          failed
        </span>
        <span class="hint">drag to select, click to open</span>
      </p>
    </section>
  );
}

function describe(data: Overview): string {
  const slowest = data.rows.took.reduce((most, it) => Math.max(most, it), 0);
  const range = period(BigInt(data.base_ns), [0, end(data)]);
  return `${counted(data.requests, "request")} from ${range}, the slowest took ${duration(slowest)}. Arrow keys select by time, Escape ends it.`;
}

/** Arrow keys move the selected time, with Shift its end. */
function move(store: Store, event: KeyboardEvent) {
  const by = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
  if (!by || !store.data || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  const last = Math.max(end(store.data), 1);
  const step = last / 40;
  const [base, { time }] = [BigInt(store.data.base_ns), store.view.selection];
  const [from, to] = time ? relative(base, time) : by > 0 ? [-step, 0] : [last, last + step];
  const moved: Range = event.shiftKey ? [from, to + by * step] : [from + by * step, to + by * step];
  const inside: Range = [Math.max(0, moved[0]), Math.min(last, moved[1])];
  if (inside[0] < inside[1]) store.select({ time: absolute(base, inside) }, !time);
}

/** Steps of a clock, in milliseconds. */
const STEPS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500].concat(
  [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200].map(
    (s) => s * 1000,
  ),
);

/** At most `count` moments between two, as round as a clock has them here. */
export function moments(least_ms: number, most_ms: number, count: number): number[] {
  const wide = (most_ms - least_ms) / Math.max(count, 1);
  const day = 86_400_000;
  const step = STEPS_MS.find((ms) => ms >= wide) ?? Math.ceil(wide / day) * day;
  const first = Math.ceil(least_ms / step) * step;
  const length = Math.max(0, Math.floor((most_ms - first) / step) + 1);
  return Array.from({ length }, (_, index) => first + index * step);
}

/** Those of the durations whose words find room above one another. */
function apart(plot: uPlot, all_ns: number[]): number[] {
  const { min, max } = plot.scales.y ?? {};
  const each_px = (plot.height - TIMES_PX) / Math.log((max ?? 2) / (min ?? 1));
  let last = Number.NEGATIVE_INFINITY;
  return all_ns.filter((ns) => {
    const isApart = (Math.log(ns) - last) * each_px >= LINE_PX;
    if (isApart) last = Math.log(ns);
    return isApart;
  });
}

class HeatPlot {
  private readonly plot: uPlot;
  private readonly resize: ResizeObserver;
  /** When the data begins; it moves on where old requests go. */
  private base_ms = 0;
  private cells = new Map<number, Cell>();
  private shown = "";
  /** Whether the pointer was last released where it went down. uPlot reports that as a drag too. */
  private isClick = false;
  private rows: Uint32Array | null = null;

  constructor(
    private readonly store: Store,
    private readonly place: HTMLElement,
    private readonly say: (words: string) => void,
  ) {
    this.begin();
    const axis = {
      font: "11px system-ui, sans-serif",
      grid: { stroke: () => this.color("--line"), width: 1 },
      stroke: () => this.color("--quiet"),
      ticks: { show: false },
    };
    const span_ns = () => ((this.plot?.scales.x?.max ?? 0) - (this.plot?.scales.x?.min ?? 0)) * 1e6;
    this.plot = new uPlot(
      {
        ...this.size(),
        ms: 1,
        legend: { show: false },
        padding: [6, 10, 0, 0],
        cursor: {
          drag: { x: true, y: true, uni: ONE_WAY_PX, setScale: false },
          points: { show: false },
        },
        scales: {
          x: { time: true, range: () => this.range_ms() },
          y: { distr: 3, range: () => this.range_ns() },
        },
        axes: [
          {
            ...axis,
            size: TIMES_PX,
            splits: (plot, _axis, least, most) => moments(least, most, plot.width / 110),
            values: (plot, splits) =>
              splits.map((ms) =>
                plot.valToPos(ms, "x") > plot.over.clientWidth - LABEL_PX / 2
                  ? ""
                  : clock(BigInt(Math.round(ms)) * 1_000_000n, 0, span_ns()),
              ),
          },
          {
            ...axis,
            size: 58,
            splits: (plot, _axis, least, most) => apart(plot, durations(least, most)),
            // The plot would name powers of ten alone.
            filter: (_, splits) => splits,
            values: (_, splits) => splits.map((ns) => (ns === null ? "" : duration(ns))),
          },
        ],
        series: [{}, { paths: () => null, points: { show: false } }],
        hooks: {
          drawAxes: [() => this.draw()],
          setSelect: [() => this.selected()],
          setCursor: [() => this.pointed()],
        },
      },
      this.ends(),
      place,
    );
    this.plot.over.addEventListener("pointerdown", (down) => {
      const release = (up: PointerEvent) => {
        this.isClick = Math.hypot(up.x - down.x, up.y - down.y) < 3;
        if (this.isClick) this.clicked();
      };
      addEventListener("pointerup", release, { once: true });
    });
    this.resize = new ResizeObserver(() => this.plot.setSize(this.size()));
    this.resize.observe(place);
  }

  private get data(): Overview {
    const { data } = this.store;
    if (!data) throw new Error("a plot without data");
    return data;
  }

  private begin() {
    this.base_ms = Number(BigInt(this.data.base_ns) / 1000n) / 1000;
  }

  end() {
    this.resize.disconnect();
    this.plot.destroy();
  }

  /** Shows what has changed, if anything has. */
  show() {
    // What is above the plot may have changed its height.
    this.plot.syncRect(true);
    const { request, beside, selection } = this.store.view;
    const { theme } = document.documentElement.dataset;
    const { rows } = this.store.rows();
    const shown = JSON.stringify([this.data.version, request, beside, selection, theme]);
    if (shown === this.shown && rows === this.rows) return;
    const isSame = JSON.parse(this.shown || "[]")[0] === this.data.version;
    this.shown = shown;
    this.rows = rows;
    this.begin();
    if (isSame) this.plot.redraw(false, false);
    else this.plot.setData(this.ends());
    this.mark();
  }

  private size() {
    return { width: Math.max(200, this.place.clientWidth), height: this.place.clientHeight || 180 };
  }

  private ends(): uPlot.AlignedData {
    return [this.range_ms(), this.range_ns()];
  }

  private range_ms(): Range {
    const at = this.data.all?.at ?? this.data.rows.at;
    const last = at.reduce((most, it) => Math.max(most, it), 0) / 1e6;
    const room = Math.max(last * 0.004, 0.001);
    return [this.base_ms - room, this.base_ms + last + room];
  }

  private range_ns(): Range {
    let [least, most] = [Number.POSITIVE_INFINITY, 1];
    for (const took of [this.data.rows.took, this.data.all?.took ?? []]) {
      for (const ns of took) {
        if (ns > 0 && ns < least) least = ns;
        if (ns > most) most = ns;
      }
    }
    return [Math.max(1, Math.min(least, most / 10) * 0.8), most * 1.3];
  }

  private color(name: string): string {
    return getComputedStyle(this.place).getPropertyValue(name);
  }

  /** The key of the cell at a place in the plot, in pixels of the page. */
  private cell(x: number, y: number): number {
    return Math.floor(x / CELL.width) * 4096 + Math.floor(y / CELL.height);
  }

  private count() {
    const { at, took, slow, failed } = this.data.rows;
    const chosen = new Uint8Array(at.length);
    for (const row of this.store.rows().rows) chosen[row] = 1;
    const place = this.places();
    this.cells = new Map();
    const cell_at = (at_ns: number, took_ns: number) => {
      const [x, y] = place(at_ns, took_ns);
      const key = this.cell(x, y);
      const cell = this.cells.get(key) ?? { all: 0, slow: 0, failed: 0, selected: 0, slowest: -1 };
      this.cells.set(key, cell);
      return cell;
    };
    const { all } = this.data;
    all?.requests.forEach((count, group) => {
      const cell = cell_at(all.at[group] ?? 0, all.took[group] ?? 0);
      cell.all += count;
      // They are not told apart, so they are as selected as the time and the duration are.
      cell.selected += this.isWhole() ? count : 0;
    });
    for (let row = 0; row < at.length; row++) {
      const cell = cell_at(at[row] ?? 0, took[row] ?? 0);
      // Those that have a row are among the counted ones.
      cell.all = all ? Math.max(cell.all, 1) : cell.all + 1;
      cell.slow += slow[row] ?? 0;
      cell.failed += failed[row] ?? 0;
      cell.selected += chosen[row] ?? 0;
      if (cell.slowest < 0 || (took[row] ?? 0) > (took[cell.slowest] ?? 0)) cell.slowest = row;
    }
  }

  /** Whether nothing is selected. */
  private isWhole(): boolean {
    return this.store.rows().rows.length === this.data.rows.at.length;
  }

  /** As the plot's valToPos, for many. */
  private places(): (at_ns: number, took_ns: number) => [number, number] {
    const { clientWidth: width, clientHeight: height } = this.plot.over;
    const { x, y } = this.plot.scales;
    const [from, to] = [x?.min ?? 0, x?.max ?? 1];
    const [least, most] = [Math.log(y?.min ?? 1), Math.log(y?.max ?? 2)];
    // The scale is logarithmic, so a request that took no time stands in the lowest row.
    return (at_ns, took_ns) => [
      ((this.base_ms + at_ns / 1e6 - from) / (to - from)) * width,
      Math.min((1 - (Math.log(took_ns) - least) / (most - least)) * height, height - 1),
    ];
  }

  private draw() {
    this.count();
    const { ctx, bbox } = this.plot;
    const ratio = devicePixelRatio;
    const colors = [this.color("--dots"), this.color("--slow"), this.color("--failed")];
    let most = 1;
    for (const cell of this.cells.values()) most = Math.max(most, cell.all);
    ctx.save();
    for (const [key, cell] of this.cells) {
      const color = colors[cell.failed ? 2 : cell.slow ? 1 : 0] ?? "";
      const weight = Math.log(1 + cell.all) / Math.log(1 + most);
      const strength = cell.failed || cell.slow ? 0.75 + 0.25 * weight : 0.25 + 0.75 * weight;
      ctx.globalAlpha = cell.selected ? strength : strength * 0.18;
      ctx.fillStyle = color;
      const x = bbox.left + Math.floor(key / 4096) * CELL.width * ratio;
      const y = bbox.top + (key % 4096) * CELL.height * ratio;
      ctx.fillRect(x, y, CELL.width * ratio - 0.5, CELL.height * ratio - 0.5);
    }
    ctx.globalAlpha = 1;
    for (const { since } of this.data.answers ?? [])
      if (since !== undefined) this.moment(since, ratio);
    this.ring(this.store.view.request, ratio);
    this.ring(this.store.view.beside, ratio);
    ctx.restore();
  }

  /** A line at which something changed, and when that was. */
  private moment(since_ns: number, ratio: number) {
    const { ctx, bbox } = this.plot;
    const x = this.plot.valToPos(this.base_ms + since_ns / 1e6, "x", true);
    if (x < bbox.left || x > bbox.left + bbox.width) return;
    ctx.strokeStyle = this.color("--slow");
    ctx.lineWidth = 1.5 * ratio;
    ctx.setLineDash([5 * ratio, 4 * ratio]);
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    ctx.setLineDash([]);
    const { min, max } = this.plot.scales.x ?? {};
    const span_ns = ((max ?? 0) - (min ?? 0)) * 1e6;
    const words = `since ${clock(BigInt(this.data.base_ns), since_ns, span_ns)}`;
    ctx.font = `${11 * ratio}px system-ui, sans-serif`;
    ctx.textAlign = "left";
    const room = 5 * ratio;
    const width = ctx.measureText(words).width;
    // The slow requests are to the right of the line.
    const isRight = x - room - width < bbox.left;
    const at = [isRight ? x + room : x - room - width, bbox.top + 11 * ratio] as const;
    // Requests lie below the words.
    ctx.strokeStyle = this.color("--ground");
    ctx.lineWidth = 4 * ratio;
    ctx.lineJoin = "round";
    ctx.strokeText(words, ...at);
    ctx.fillStyle = this.color("--slow-text");
    ctx.fillText(words, ...at);
  }

  /** Where the request is whose timeline is shown. */
  private ring(id: string, ratio: number) {
    const row = this.store.row(id);
    if (row < 0) return;
    const { at, took } = this.data.rows;
    const { ctx } = this.plot;
    const x = this.plot.valToPos(this.base_ms + (at[row] ?? 0) / 1e6, "x", true);
    const y = this.plot.valToPos(Math.max(took[row] ?? 0, 1), "y", true);
    ctx.strokeStyle = this.color("--accent");
    ctx.lineWidth = 2 * ratio;
    ctx.beginPath();
    ctx.arc(x, y, 7 * ratio, 0, 2 * Math.PI);
    ctx.stroke();
  }

  /** The frame of what is selected. */
  private mark() {
    const { time, took } = this.store.view.selection;
    const { over } = this.plot;
    const whole = { left: 0, top: 0, width: over.clientWidth, height: over.clientHeight };
    if (time) {
      whole.left = this.plot.valToPos(time[0] / 1e3, "x");
      whole.width = this.plot.valToPos(time[1] / 1e3, "x") - whole.left;
    }
    if (took) {
      whole.top = this.plot.valToPos(took[1], "y");
      whole.height = this.plot.valToPos(Math.max(took[0], 1), "y") - whole.top;
    }
    const nothing = { left: 0, top: 0, width: 0, height: 0 };
    this.plot.setSelect(time || took ? whole : nothing, false);
  }

  private selected() {
    const { left, top, width, height } = this.plot.select;
    if (this.isClick) return this.mark();
    const { over } = this.plot;
    const isWhole = (length: number, all: number) => length >= all - 1;
    const ns = (x: number) => Math.max(0, (this.plot.posToVal(x, "x") - this.base_ms) * 1e6);
    const time: Range | null = isWhole(width, over.clientWidth)
      ? null
      : absolute(BigInt(this.data.base_ns), [ns(left), ns(left + width)]);
    const took: Range | null = isWhole(height, over.clientHeight)
      ? null
      : [
          isWhole(top + height, over.clientHeight)
            ? 0
            : Math.floor(this.plot.posToVal(top + height, "y")),
          Math.ceil(this.plot.posToVal(top, "y")),
        ];
    this.store.select({ time, took });
  }

  private under(): Cell | undefined {
    const { left, top } = this.plot.cursor;
    if (left === undefined || top === undefined || left < 0 || top < 0) return undefined;
    return this.cells.get(this.cell(left, top));
  }

  private pointed() {
    const cell = this.under();
    if (!cell) return this.say("");
    const { at, took } = this.data.rows;
    if (cell.slowest < 0) return this.say(`${counted(cell.all, "request")}, none of them listed`);
    const when = moment(BigInt(this.data.base_ns), at[cell.slowest] ?? 0);
    const wrong = cell.slow ? `, ${cell.slow} slow` : "";
    this.say(
      `${when} · ${duration(took[cell.slowest] ?? 0)} · ${counted(cell.all, "request")}${wrong}`,
    );
  }

  /** A click that is no drag opens the slowest request under it. */
  private clicked() {
    const cell = this.under();
    const id = cell && this.data.rows.id[cell.slowest];
    if (id) this.store.go({ request: id, beside: "" });
  }
}
