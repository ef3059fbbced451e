/** The incident timeline that the command drew. A drag selects a period, and a click a lane or a request. */

import { useMemo, useState } from "preact/hooks";
import type { Range } from "./address.ts";
import type { Incident, Overview } from "./data.ts";
import { condition, isSameId, terms } from "./filter.ts";
import { absolute, relative } from "./moments.ts";
import { dataUrl } from "./picture.tsx";
import type { Store } from "./store.ts";
import { plain } from "./units.ts";

/** A click hits a dot within this distance, and a shorter drag is a click, in pixels. */
const REACH = 7;

interface Props {
  store: Store;
  data: Overview;
  incident: Incident;
  /** The trace ID of the example below. */
  shown: string;
  onShow: (id: string) => void;
}

export function IncidentTimeline({ store, data, incident, shown, onShow }: Props) {
  const [drag, setDrag] = useState<Range | null>(null);
  const image = useMemo(() => dataUrl("image/svg+xml", incident.svg), [incident]);
  const { width, height, plot, dots, lanes } = incident;
  const { selection } = store.view;
  const base = BigInt(data.base_ns);
  const time = selection.time && relative(base, selection.time);

  const [from = 0, to = 0] = incident.time_ns.map((ns) => Number(BigInt(ns) - base));
  const nsPerPixel = Math.max(to - from, 1) / (plot[1] - plot[0]);
  const timeAt = (x: number) => Math.max(0, from + (x - plot[0]) * nsPerPixel);
  const band = drag ?? time?.map((ns) => plot[0] + (ns - from) / nsPerPixel);
  const ring = dots.find(([, , id]) => shown !== "" && isSameId(id, shown));

  const release = ([x, y]: Range) => {
    setDrag(null);
    if (!drag) return;
    if (Math.abs(x - drag[0]) > REACH) {
      const period: Range = [timeAt(Math.min(x, drag[0])), timeAt(Math.max(x, drag[0]))];
      return store.select({ time: absolute(base, period) });
    }

    const distance = ([dotX, dotY]: Incident["dots"][number]) => Math.hypot(dotX - x, dotY - y);
    const [dot] = dots
      .filter((it) => distance(it) <= REACH)
      .sort((a, b) => distance(a) - distance(b));
    const lane = lanes.find((it) => it.y <= y && y < it.y + it.h);
    if (dot) onShow(dot[2]);
    else if (lane) store.toggle(condition(lane.key, lane.value));
  };

  return (
    <figure class="incident">
      <figcaption>
        <h2>When and where</h2>
        <span class="detail">Drag to select a period; click a lane or a dot.</span>
        <a href={image} download="timeline.svg">
          Download SVG
        </a>
      </figcaption>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        role="group"
        aria-label={plain(incident.title)}
        onPointerDown={(event) => setDrag([pointOf(event, width)[0], pointOf(event, width)[0]])}
        onPointerMove={(event) => drag && setDrag([drag[0], pointOf(event, width)[0]])}
        onPointerUp={(event) => release(pointOf(event, width))}
        onPointerLeave={() => setDrag(null)}
      >
        <image href={image} width={width} height={height} />
        {lanes.map(({ name, key, value, y, h }) => (
          <rect
            key={y}
            class="hit"
            y={y}
            width={width}
            height={h}
            role="button"
            tabindex={0}
            aria-label={plain(name)}
            aria-pressed={terms(selection.find).includes(condition(key, value))}
            onKeyDown={(event) => event.key === "Enter" && store.toggle(condition(key, value))}
          />
        ))}
        {band && (
          <rect
            class="band"
            x={Math.min(...band)}
            width={Math.max(...band) - Math.min(...band)}
            height={height}
          />
        )}
        {ring && <circle cx={ring[0]} cy={ring[1]} r={REACH} />}
      </svg>
    </figure>
  );
}

/** Returns the position of the pointer in a picture of this width. */
function pointOf(event: PointerEvent, width: number): Range {
  const box = (event.currentTarget as Element).getBoundingClientRect();
  return [
    ((event.clientX - box.left) * width) / box.width,
    ((event.clientY - box.top) * width) / box.width,
  ];
}
