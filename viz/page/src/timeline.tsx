/** The spans of a request as bars over time, its critical path marked, hand-overs drawn. */

import { useMemo, useRef, useState } from "preact/hooks";
import type { Range } from "./address.ts";
import { colorClass, colorNames } from "./colors.ts";
import type { Bars, Culprit, Lane, TimelineLink } from "./data.ts";
import { useEscape } from "./escape.ts";
import { Lanes } from "./lanes.tsx";
import { Names } from "./names.ts";
import { Details } from "./span.tsx";
import type { Store } from "./store.ts";
import { count, counted, duration, plain, ticks } from "./units.ts";
import { useVirtual } from "./virtual.ts";

const ROW_PX = 22;
/** A span with more rows than this below it is closed at first, if it took little of the time. */
const MAX_ROWS = 40;
const LITTLE = 0.02;
/** Letters that a row has for service and name; each level of callers takes some. */
const LETTERS = 42;
const NARROW = { px: 860, letters: 20 };
const LEVEL_LETTERS = 1.6;
const SERVICE_LETTERS = 16;

/** A span of the request, or one of another trace that led to it. */
interface Line {
  span: number;
  depth: number;
  /** Spans below it that are not shown. */
  hidden: number;
  hasBelow: boolean;
  other: TimelineLink | null;
}

interface SpansProps {
  store: Store;
  trace: string;
  bars: Bars;
  longest: number;
  /** Operations or wait states, in the order of their colours. */
  colors: string[];
  lanes: Lane[];
  culprit: Culprit | undefined;
}

export function Spans({ store, trace, bars, longest, colors, lanes, culprit }: SpansProps) {
  const scroller = useRef<HTMLDivElement>(null);
  const tree = useMemo(() => new Tree(bars), [bars]);
  const [closed, setClosed] = useState<ReadonlySet<number>>(tree.closed);
  const [detail, setDetail] = useState(-1);
  /** The time that is looked at; `null` for all. */
  const [range, setRange] = useState<Range | null>(null);
  const [find, setFind] = useState("");
  const found = useMemo(() => matches(bars, find), [bars, find]);
  const lines = useMemo(() => tree.lines(closed, range), [tree, closed, range]);
  const virtual = useVirtual(scroller, lines.length, ROW_PX);
  useEscape(range !== null, () => setRange(null));
  useEscape(detail >= 0, () => setDetail(-1));
  const names = useMemo(() => colorNames(bars), [bars]);
  const hasServices = useMemo(
    () => bars.spans.some((it) => it.service !== bars.spans[0]?.service),
    [bars],
  );
  const [from, to] = range ?? [0, Math.max(longest, 1)];
  const at = (ns: number) => ((ns - from) / (to - from)) * 100;
  const toggle = (span: number) => {
    const next = new Set(closed);
    if (!next.delete(span)) next.add(span);
    setClosed(next);
  };
  /** Opens what a span is in, and brings it into sight. */
  const reveal = (span: number) => {
    const next = new Set(closed);
    for (let above = bars.spans[span]?.parent ?? -1; above >= 0;) {
      next.delete(above);
      above = bars.spans[above]?.parent ?? -1;
    }
    setClosed(next);
    setDetail(span);
    const placeWithin = (part: Range | null) =>
      tree.lines(next, part).findIndex((it) => it.span === span && !it.other);
    let place = placeWithin(range);
    if (place < 0) {
      setRange(null);
      place = placeWithin(null);
    }
    // When the list has got its new length.
    requestAnimationFrame(() => virtual.scrollToIndex(Math.max(place, 0), { align: "center" }));
  };
  /** To the next span that was found, or the one before. */
  const step = (by: number) => {
    if (found.length === 0) return;
    const now = found.indexOf(detail);
    const next = now < 0 ? (by > 0 ? 0 : found.length - 1) : now + by;
    reveal(found[(next + found.length) % found.length] ?? 0);
  };
  const marked = new Set(found);
  const chosen = bars.spans[detail];
  return (
    <div class="spans">
      <div class="looking">
        <input
          type="search"
          placeholder={`Find in ${counted(bars.spans.length, "span")}`}
          aria-label="Find in the request"
          value={find}
          onInput={(event) => setFind(event.currentTarget.value)}
          onKeyDown={(event) => event.key === "Enter" && step(event.shiftKey ? -1 : 1)}
        />
        {find.trim() !== "" && (
          <>
            <span class="detail" role="status">
              {found.includes(detail) && `${count(found.indexOf(detail) + 1)} of `}
              {count(found.length)}
            </span>
            <button
              type="button"
              aria-label="Previous"
              disabled={!found.length}
              onClick={() => step(-1)}
            >
              ↑
            </button>
            <button
              type="button"
              aria-label="Next"
              disabled={!found.length}
              onClick={() => step(1)}
            >
              ↓
            </button>
          </>
        )}
        {range && (
          <button type="button" title="Escape" onClick={() => setRange(null)}>
            Reset zoom
          </button>
        )}
      </div>
      <Scale from={from} to={to} onChoose={setRange} />
      {lanes.length > 0 && <Lanes store={store} lanes={lanes} culprit={culprit} at={at} />}
      <div class="lines" ref={scroller}>
        <div style={{ height: `${virtual.getTotalSize()}px` }} role="tree" aria-label="Spans">
          <HandOvers bars={bars} lines={lines} at={at} />
          {virtual.getVirtualItems().map((item) => {
            const line = lines[item.index];
            if (!line) return null;
            return (
              <Bar
                key={`${line.span} ${line.other?.kind ?? ""}`}
                line={line}
                tree={tree}
                top={item.start}
                at={at}
                hasServices={hasServices}
                color={colorClass(colors, names[line.span] ?? "")}
                isFound={!line.other && marked.has(line.span)}
                isChosen={!line.other && line.span === detail}
                isCause={!line.other && bars.spans[line.span]?.is_cause === true}
                onToggle={() => toggle(line.span)}
                onChoose={() => setDetail(line.span === detail ? -1 : line.span)}
                onOpen={(request) => store.go({ request, beside: "" })}
              />
            );
          })}
        </div>
      </div>
      {bars.left_out > 0 && (
        <p class="nothing">
          The shortest {counted(bars.left_out, "span")} omitted.
          {store.source.isFile && " raftlens view shows them."}
        </p>
      )}
      {chosen && (
        <Details
          store={store}
          trace={trace}
          bars={bars}
          span={chosen}
          onZoom={() => setRange(around(chosen))}
          onClose={() => setDetail(-1)}
        />
      )}
    </div>
  );
}

/** The time of a span, with a little before and after it. */
function around({ at, took }: { at: number; took: number }): Range {
  const room = Math.max(took * 0.05, 1);
  return [at - room, at + took + room];
}

/** The spans that have a text in their name, service, id or attributes. */
function matches({ spans, processes }: Bars, find: string): number[] {
  const wanted = find.trim().toLowerCase();
  if (wanted === "") return [];
  const has = (text: string) => text.toLowerCase().includes(wanted);
  const hasAny = (all: [string, string][]) => all.some(([key, value]) => has(value) || has(key));
  const ofProcess = processes.map(hasAny);
  return [...spans.keys()].filter((index) => {
    const span = spans[index];
    if (!span) return false;
    return (
      has(span.name) ||
      has(span.service) ||
      span.id === wanted ||
      hasAny(span.attributes) ||
      span.events.some((it) => has(it.name) || hasAny(it.attributes)) ||
      ofProcess[span.process]
    );
  });
}

/** Times; dragging over them looks closer. */
function Scale({
  from,
  to,
  onChoose,
}: {
  from: number;
  to: number;
  onChoose: (it: Range) => void;
}) {
  const [dragged, setDragged] = useState<Range | null>(null);
  const share = (event: PointerEvent) => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    return Math.max(0, Math.min((event.clientX - left) / Math.max(width, 1), 1));
  };
  const end = () => {
    const [first, last] = (dragged ?? [0, 0]).slice().sort((a, b) => a - b);
    setDragged(null);
    if (first === undefined || last === undefined || last - first < 0.005) return;
    onChoose([from + first * (to - from), from + last * (to - from)]);
  };
  // Moments that differ in digits which are not shown are told from the first one on.
  const isClose = to - from < Math.abs(from) / 5;
  const origin = isClose ? from : 0;
  const marked = dragged && {
    left: `${Math.min(...dragged) * 100}%`,
    width: `${Math.abs(dragged[1] - dragged[0]) * 100}%`,
  };
  return (
    <div
      class="scale"
      title="Drag to zoom"
      aria-hidden="true"
      onPointerDown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        setDragged([share(event), share(event)]);
      }}
      onPointerMove={(event) => dragged && setDragged([dragged[0], share(event)])}
      onPointerUp={end}
    >
      {marked && <i style={marked} />}
      {ticks(from - origin, to - origin, innerWidth <= NARROW.px ? 3 : 8).map((tick) => {
        const part = (origin + tick - from) / (to - from);
        // Its label would not fit.
        if (part > (innerWidth <= NARROW.px ? 0.75 : 0.92)) return null;
        return (
          <span key={tick} style={{ left: `${part * 100}%` }}>
            {isClose && tick > 0 ? `+${duration(tick)}` : duration(origin + tick)}
          </span>
        );
      })}
    </div>
  );
}

class Tree {
  /** Spans whose calls are not shown at first. */
  readonly closed: ReadonlySet<number>;
  readonly names: Names;
  readonly services: Names;
  /** When each span was on the critical path. */
  readonly paths = new Map<number, Range[]>();
  private readonly below: number[][];
  private readonly tops: number[] = [];
  private readonly sizes: number[];
  /** From when to when a span, or one below it, ran. */
  private readonly extents: Range[];
  private readonly others = new Map<number, TimelineLink[]>();

  constructor(readonly bars: Bars) {
    const { spans, links, path } = bars;
    this.names = new Names(spans.map((span) => span.name));
    this.services = new Names(spans.map((span) => span.service));
    this.below = spans.map(() => []);
    this.sizes = spans.map(() => 1);
    this.extents = spans.map(({ at, took }) => [at, at + took]);
    spans.forEach((span, index) => {
      (this.below[span.parent] ?? this.tops).push(index);
    });
    // A caller stands before those it called.
    for (let index = spans.length - 1; index >= 0; index--) {
      const parent = spans[index]?.parent ?? -1;
      const [above, own] = [this.extents[parent], this.extents[index]];
      if (!above || !own) continue;
      this.sizes[parent] = (this.sizes[parent] ?? 0) + (this.sizes[index] ?? 0);
      this.extents[parent] = [Math.min(above[0], own[0]), Math.max(above[1], own[1])];
    }
    for (const link of links) {
      if (link.other) this.others.set(link.to, [...(this.others.get(link.to) ?? []), link]);
    }
    for (const [span, from, to] of path) {
      const known = this.paths.get(span);
      if (known) known.push([from, to]);
      else this.paths.set(span, [[from, to]]);
    }
    const little = (spans[0]?.took ?? 0) * LITTLE;
    const isShort = (index: number) =>
      (spans[index]?.took ?? 0) < little && (this.below[index]?.length ?? 0) > 0;
    this.closed = new Set(spans.length > MAX_ROWS ? [...spans.keys()].filter(isShort) : []);
  }

  /** What is shown: of a part of the time only what ran in it. */
  lines(closed: ReadonlySet<number>, range: Range | null): Line[] {
    const lines: Line[] = [];
    const isMeant = (span: number) => {
      const [from, to] = this.extents[span] ?? [0, 0];
      return range === null || (from <= range[1] && to >= range[0]);
    };
    const open = this.tops.map((span) => ({ span, depth: 0 })).reverse();
    for (let next = open.pop(); next; next = open.pop()) {
      const { span, depth } = next;
      if (!isMeant(span)) continue;
      const below = this.below[span] ?? [];
      const isClosed = closed.has(span);
      const hidden = isClosed ? (this.sizes[span] ?? 1) - 1 : 0;
      lines.push({ span, depth, hidden, hasBelow: below.length > 0, other: null });
      for (const other of this.others.get(span) ?? []) {
        lines.push({ span, depth: depth + 1, hidden: 0, hasBelow: false, other });
      }
      if (isClosed) continue;
      for (let at = below.length - 1; at >= 0; at--) {
        open.push({ span: below[at] ?? -1, depth: depth + 1 });
      }
    }
    return lines;
  }
}

interface BarProps {
  line: Line;
  tree: Tree;
  top: number;
  at: (ns: number) => number;
  hasServices: boolean;
  color: string;
  isFound: boolean;
  isChosen: boolean;
  isCause: boolean;
  onToggle: () => void;
  onChoose: () => void;
  onOpen: (request: string) => void;
}

function Bar(props: BarProps) {
  const { line, tree, top, at, color, isChosen, onToggle, onChoose, onOpen } = props;
  const span = tree.bars.spans[line.span];
  if (!span) return null;
  const { other } = line.other ?? { other: null };
  const { name, at: from, took } = other ?? span;
  const left = Math.max(0, Math.min(at(from), 100));
  const right = Math.max(left, Math.min(at(from + took), 100));
  const side = right <= 80 ? "" : left >= 20 ? "before" : "within";
  const words = line.other && other ? `${line.other.kind || "follows"}: ${name}` : name;
  const service = props.hasServices ? (other ?? span).service : "";
  const letters = innerWidth <= NARROW.px ? NARROW.letters : LETTERS;
  const room =
    letters - Math.min(line.depth, 12) * LEVEL_LETTERS - Math.min(service.length, SERVICE_LETTERS);
  return (
    <div
      class={`line ${color} ${other ? "other" : ""} ${span.failed && !other ? "failed" : ""} ${isChosen ? "chosen" : ""} ${props.isCause ? "cause" : ""} ${props.isFound ? "match" : ""}`}
      role="treeitem"
      aria-level={line.depth + 1}
      aria-expanded={line.hasBelow ? line.hidden === 0 : undefined}
      aria-selected={isChosen}
      tabIndex={-1}
      style={{ transform: `translateY(${top}px)` }}
    >
      <span class="name" style={{ paddingLeft: `${Math.min(line.depth, 12) * 10}px` }}>
        <button
          type="button"
          class="fold"
          tabIndex={line.hasBelow ? 0 : -1}
          disabled={!line.hasBelow}
          onClick={onToggle}
          aria-label={line.hidden ? "Expand" : "Collapse"}
        >
          {line.hasBelow ? (line.hidden ? "▸" : "▾") : ""}
        </button>
        <button
          type="button"
          class="label"
          title={plain(`${(other ?? span).service} ${words}`)}
          onClick={other ? () => onOpen(other.trace) : onChoose}
        >
          {service && (
            <small class="of">{plain(tree.services.cut(service, SERVICE_LETTERS))} </small>
          )}
          {plain(tree.names.cut(words, Math.floor(room)))}
          {line.hidden > 0 && <small> +{line.hidden}</small>}
          {other && <small> ↗</small>}
        </button>
      </span>
      <span class="track">
        <span class="bar" style={{ left: `${left}%`, width: `${right - left}%` }} />
        {!other &&
          tree.paths.get(line.span)?.map(([begin, end]) => (
            <span
              key={begin}
              class="path"
              style={{
                left: `${clamp(at(begin))}%`,
                width: `${clamp(at(end)) - clamp(at(begin))}%`,
              }}
            />
          ))}
        <span
          class={`time ${side}`}
          style={
            side === "within"
              ? { right: `${100 - right}%` }
              : { left: `${side === "before" ? left : right}%` }
          }
        >
          {duration(took)}
        </span>
      </span>
    </div>
  );
}

/** Lines from what was followed to what followed it. */
function HandOvers({ bars, lines, at }: { bars: Bars; lines: Line[]; at: (ns: number) => number }) {
  const places = new Map<string, number>();
  lines.forEach((line, index) => {
    places.set(line.other ? `${line.span} ${line.other.other?.trace}` : `${line.span}`, index);
  });
  const ways = bars.links.flatMap((link) => {
    const from = link.other
      ? places.get(`${link.to} ${link.other.trace}`)
      : places.get(`${link.from}`);
    const to = places.get(`${link.to}`);
    const followed = link.other ?? bars.spans[link.from];
    const follower = bars.spans[link.to];
    if (from === undefined || to === undefined || !followed || !follower || from === to) return [];
    const end = Math.min(followed.at + followed.took, Math.max(follower.at, followed.at));
    return [{ from, to, x1: at(end), x2: at(follower.at), key: `${from} ${to} ${link.kind}` }];
  });
  if (ways.length === 0 || ways.length > 200) return null;
  const middle = (row: number) => row * ROW_PX + ROW_PX / 2;
  return (
    <svg class="handovers" aria-hidden="true" height={lines.length * ROW_PX}>
      {ways.map(({ from, to, x1, x2, key }) => (
        <g key={key}>
          <line x1={`${clamp(x1)}%`} x2={`${clamp(x2)}%`} y1={middle(from)} y2={middle(from)} />
          <line x1={`${clamp(x2)}%`} x2={`${clamp(x2)}%`} y1={middle(from)} y2={middle(to)} />
        </g>
      ))}
    </svg>
  );
}

function clamp(share: number): number {
  return Math.max(0, Math.min(share, 100));
}
