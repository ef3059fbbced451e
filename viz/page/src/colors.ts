/** The colours of a request. One stands for one operation or wait state, in its summary bar and its waterfall. */

import type { Bars } from "./data.ts";

/** The longest this many get a colour each; all others are grey. */
export const COLORS = 5;

/** The class of an operation or wait state, by its place in `ranked`. */
export function colorClass(ranked: string[], name: string): string {
  const place = ranked.indexOf(name);
  return `color${place < 0 ? COLORS : Math.min(place, COLORS)}`;
}

/** What each span is coloured as: the wait state that it is part of, or else its operation. */
export function colorNames({ spans }: Bars): string[] {
  const waits: (string | undefined)[] = [];
  return spans.map(({ wait, parent, service, name }, index) => {
    waits[index] = wait ?? waits[parent];
    return waits[index] ?? `${service} ${name}`.trim();
  });
}
