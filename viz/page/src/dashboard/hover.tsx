/** The values of a plot at the time under the pointer. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { duration, percent } from "../units.ts";
import type { Period, Plot } from "./data.ts";

const SUFFIXES: Record<string, string> = {
  per_second: "/s",
  bytes: " B",
  bytes_per_second: " B/s",
  cores: " cores",
};
const NUMBER = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

function format(value: number, unit: string): string {
  if (unit === "seconds") return duration(value * 1e9);
  if (unit === "fraction") return percent(value);
  return NUMBER.format(value).replace("B", "G") + (SUFFIXES[unit] ?? "");
}

/** Returns the position of the pointer in the element that handles its event, from 0 to 1. */
export function pointerShare(event: PointerEvent): number {
  const box = (event.currentTarget as Element).getBoundingClientRect();
  return Math.min(Math.max((event.clientX - box.left) / box.width, 0), 1);
}

interface HoverProps {
  plot: Plot;
  period: Period;
  children: ComponentChildren;
}

/** Wraps a plot, and lists the value of each member beside the pointer. */
export function Hover({ plot, period, children }: HoverProps) {
  const [share, setShare] = useState<number | null>(null);
  const time = period[0] + (share ?? 0) * (period[1] - period[0]);

  const values = (share === null ? [] : plot.curves).flatMap(({ member, steps }) => {
    const step = steps.find(([start, end]) => start <= time && time <= end);
    return step ? [`${member}: ${format(step[2], plot.unit)}`] : [];
  });
  return (
    <div
      class="hover"
      onPointerMove={(event) => setShare(pointerShare(event))}
      onPointerLeave={() => setShare(null)}
    >
      {children}
      {share !== null && (
        <output class={share > 0.5 ? "left" : ""} style={{ left: `${share * 100}%` }}>
          {[new Date(time).toISOString().slice(11, 19), ...values].join("\n")}
        </output>
      )}
    </div>
  );
}
