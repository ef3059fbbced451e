/** Draws the curves of members over time, with incidents behind them. */

import { useState } from "preact/hooks";
import type { Curve, Incident, Period, Plot } from "./data.ts";
import { Hover, pointerShare } from "./hover.tsx";

/** The width of every plot in its own units; the browser stretches it. */
const WIDTH = 1000;
/** The number of colours for members that are not at fault, and of dash patterns. */
const STYLES = 5;
/** A shorter drag is a click, as a share of the width. */
const LEAST_DRAG = 0.005;
/** The steps of the time axis, in minutes. */
const MINUTES = [0.25, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 360, 720, 1440, 2880, 10_080];
const DAY_MS = 86_400_000;

/** Who has which line: members at fault are orange, and differ by their dashes. */
export interface Members {
  all: string[];
  atFault: string[];
}

export function lineClass(member: string, { all, atFault }: Members): string {
  const faulty = atFault.indexOf(member);
  if (faulty >= 0) return `line fault dash${faulty % STYLES}`;

  const index = Math.max(all.indexOf(member), 0);
  return `line member${index % STYLES} dash${Math.floor(index / STYLES) % STYLES}`;
}

/** Returns the position of a time in a period, from 0 to 1. */
function along(time: number, [start, end]: Period): number {
  return Math.min(Math.max((time - start) / Math.max(end - start, 1), 0), 1);
}

/** Returns the path of a curve in a box 100 high. Where samples are missing, it has a gap. */
function path(curve: Curve, period: Period, y: (value: number) => number): string {
  let last = Number.NaN;
  const parts = curve.steps.map(([start, end, value]) => {
    const [from, to] = [start, end].map((time) => (along(time, period) * WIDTH).toFixed(1));
    const height = y(value).toFixed(1);
    const move = start === last ? `V${height}` : `M${from} ${height}`;
    last = end;
    return `${move}H${to}`;
  });
  return parts.join("");
}

interface LinesProps {
  plot: Plot;
  period: Period;
  members: Members;
  y: (value: number) => number;
}

function Lines({ plot, period, members, y }: LinesProps) {
  const isAtFault = (curve: Curve) => Number(members.atFault.includes(curve.member));
  const curves = plot.curves.toSorted((one, other) => isAtFault(one) - isAtFault(other));
  return (
    <>
      {curves.map((curve) => (
        <path
          key={curve.member}
          class={lineClass(curve.member, members)}
          d={path(curve, period, y)}
        >
          <title>{curve.member}</title>
        </path>
      ))}
    </>
  );
}

interface BandProps {
  own: Period;
  period: Period;
  kind: string;
  tooltip?: string | undefined;
}

function Band({ own, period, kind, tooltip }: BandProps) {
  const [from, to] = [along(own[0], period), along(own[1], period)];
  return (
    <rect class={kind} x={from * WIDTH} width={Math.max((to - from) * WIDTH, 2)} y={0} height={100}>
      {tooltip && <title>{tooltip}</title>}
    </rect>
  );
}

/** Returns round times in a period, each with its text in UTC. */
function ticks(period: Period, most: number): [number, string][] {
  const least = (period[1] - period[0]) / most;
  const step = MINUTES.map((minutes) => minutes * 60_000).find((ms) => ms >= least) ?? least;

  const all: [number, string][] = [];
  for (let time = Math.ceil(period[0] / step) * step; step > 0 && time < period[1]; time += step) {
    const text = new Date(time).toISOString();
    const clock = text.slice(11, step < 60_000 ? 19 : 16);
    all.push([time, time % DAY_MS === 0 ? text.slice(0, 10) : clock]);
  }
  return all;
}

export function TimeAxis({ period, most }: { period: Period; most: number }) {
  return (
    <svg class="axis" aria-hidden="true">
      {ticks(period, most).map(([time, text]) => (
        <text key={time} x={`${along(time, period) * 100}%`} y={13} text-anchor="middle">
          {text}
        </text>
      ))}
    </svg>
  );
}

/** The plot of one row of the table, from zero to its highest value. */
export function RowPlot({
  plot,
  incident,
  members,
}: {
  plot: Plot;
  incident: Incident;
  members: Members;
}) {
  const [highest, label] = plot.highest;
  const y = (value: number) => 97 - (highest > 0 ? value / highest : 0) * 94;
  return (
    <div class="row-plot">
      <Hover plot={plot} period={incident.plotted}>
        <svg
          viewBox={`0 0 ${WIDTH} 100`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${plot.name}, from 0 to ${label}`}
        >
          <Band own={incident.period} period={incident.plotted} kind="band chosen" />
          <Lines plot={plot} period={incident.plotted} members={members} y={y} />
        </svg>
      </Hover>
      <small>{label}</small>
    </div>
  );
}

export interface OverviewProps {
  plot: Plot;
  failures: Plot | null;
  blind: Period[];
  period: Period;
  members: Members;
  incidents: Incident[];
  chosen: Incident | undefined;
  onChoose: (incident: Incident) => void;
  /** Called after a drag; `null` if no server can analyze a period. */
  onSelect: ((period: Period) => void) | null;
}

/** The whole range on a logarithmic axis. A click chooses an incident, and a drag selects a period. */
export function Overview({
  plot,
  failures,
  blind,
  period,
  members,
  incidents,
  chosen,
  onChoose,
  onSelect,
}: OverviewProps) {
  const [drag, setDrag] = useState<Period | null>(null);

  const high = Math.max(plot.highest[0], Number.MIN_VALUE) * 1.3;
  const floor = plot.decades.at(-1)?.[0] ?? 0;
  const values = plot.curves.flatMap((curve) => curve.steps.map((step) => step[2]));
  const low = Math.max(
    values.reduce((least, value) => Math.min(least, value), high / 20) / 1.3,
    floor,
  );
  const y = (value: number) =>
    100 - (Math.log(Math.max(value, low) / low) / Math.log(high / low)) * 100;
  const decades = plot.decades.filter(([value]) => value > low);

  const timeAt = (event: PointerEvent) => period[0] + pointerShare(event) * (period[1] - period[0]);
  const begin = (event: PointerEvent) => {
    (event.currentTarget as Element).setPointerCapture(event.pointerId);
    setDrag([timeAt(event), timeAt(event)]);
  };
  const finish = (event: PointerEvent) => {
    if (!drag) return;
    const selected = ordered([drag[0], timeAt(event)]);
    const margin = (period[1] - period[0]) * LEAST_DRAG;
    setDrag(null);
    if (selected[1] - selected[0] > margin) return onSelect?.(selected);

    const clicked = incidentAt(incidents, selected[0], margin);
    if (clicked) onChoose(clicked);
  };

  return (
    <div class="overview">
      <svg class="values" aria-hidden="true">
        {decades.map(([value, text]) => (
          <text key={text} x="100%" dx={-6} y={`${y(value)}%`} dy={4} text-anchor="end">
            {text}
          </text>
        ))}
      </svg>
      <Hover plot={plot} period={period}>
        <svg
          class="curves"
          viewBox={`0 0 ${WIDTH} 100`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${plot.name} in the whole range`}
          onPointerDown={begin}
          onPointerMove={(event) => drag && setDrag([drag[0], timeAt(event)])}
          onPointerUp={finish}
          onPointerCancel={() => setDrag(null)}
        >
          {incidents.map((incident) => (
            <Band
              key={incident.period[0] + incident.headline}
              own={incident.period}
              period={period}
              kind="band"
              tooltip={incident.headline}
            />
          ))}
          {chosen && <Band own={chosen.period} period={period} kind="band chosen" />}
          {blind.map((own) => (
            <Band key={own[0]} own={own} period={period} kind="band blind" tooltip="no samples" />
          ))}
          {decades.map(([value]) => (
            <path key={value} class="grid" d={`M0 ${y(value)}H${WIDTH}`} />
          ))}
          <Lines plot={plot} period={period} members={members} y={y} />
          {drag && onSelect && <Band own={ordered(drag)} period={period} kind="band dragged" />}
        </svg>
      </Hover>
      {failures && <Failures plot={failures} period={period} members={members} />}
      <TimeAxis period={period} most={10} />
    </div>
  );
}

/** A strip below the overview with the share of failed requests, from zero to its highest value. */
function Failures({ plot, period, members }: Omit<LinesProps, "y">) {
  const [highest, label] = plot.highest;
  const y = (value: number) => 97 - (value / highest) * 94;
  return (
    <>
      <small class="failed">failed, up to {label}</small>
      <Hover plot={plot} period={period}>
        <svg
          class="failures"
          viewBox={`0 0 ${WIDTH} 100`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${plot.name}, from 0 to ${label}`}
        >
          <Lines plot={plot} period={period} members={members} y={y} />
        </svg>
      </Hover>
    </>
  );
}

function ordered([one, other]: Period): Period {
  return [Math.min(one, other), Math.max(one, other)];
}

/** Returns the shortest incident at a time, since one may lie within another. */
function incidentAt(incidents: Incident[], time: number, margin: number): Incident | undefined {
  const length = ({ period }: Incident) => period[1] - period[0];
  const near = incidents.filter(
    ({ period }) => period[0] - margin <= time && time <= period[1] + margin,
  );
  return near.toSorted((one, other) => length(one) - length(other))[0];
}
