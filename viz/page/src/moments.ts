/** Moments as people read them. All are in UTC, as in the report and its pictures. */

import type { Range } from "./address.ts";

const DAY_NS = 86_400e9;

/** Converts a period in nanoseconds from `base_ns` to microseconds since the Unix epoch. */
export function absolute(base_ns: bigint, [from, to]: Range): Range {
  const us = (offset_ns: number) => Number((base_ns + BigInt(Math.round(offset_ns))) / 1000n);
  return [us(from), us(to) + 1];
}

/** The inverse of `absolute`. */
export function relative(base_ns: bigint, [from, to]: Range): Range {
  const offset_ns = (us: number) => Number(BigInt(us) * 1000n - base_ns);
  return [offset_ns(from), offset_ns(to)];
}

function toMs(base_ns: bigint, offset_ns: number): number {
  return Number((base_ns + BigInt(Math.round(offset_ns))) / 1_000_000n);
}

/** Returns a moment as `2026-12-23T14:02:10.123Z`. */
function wall(base_ns: bigint, offset_ns: number): string {
  return new Date(toMs(base_ns, offset_ns)).toISOString();
}

/** The time of day, as exact as `span_ns`, the time that is looked at, asks for. */
export function clock(base_ns: bigint, offset_ns: number, span_ns: number): string {
  const text = wall(base_ns, offset_ns);
  if (span_ns >= DAY_NS) return text.slice(5, 16).replace("T", " ");
  if (span_ns >= 600e9) return text.slice(11, 16);
  return text.slice(11, span_ns >= 20e9 ? 19 : 23);
}

export function day(base_ns: bigint, offset_ns = 0): string {
  return wall(base_ns, offset_ns).slice(0, 10);
}

/** A moment that stands alone: date, time and time zone. */
export function moment(base_ns: bigint, offset_ns: number, span_ns = 1e9): string {
  const time = clock(base_ns, offset_ns, Math.min(span_ns, 599e9));
  return `${day(base_ns, offset_ns)} ${time} UTC`;
}

/** From when to when; the date once if it is the same. */
export function period(base_ns: bigint, [from, to]: Range): string {
  const end = day(base_ns, from) === day(base_ns, to) ? "" : `${day(base_ns, to)} `;
  const exact = Math.min(to - from, 599e9);
  return `${day(base_ns, from)} ${clock(base_ns, from, exact)} to ${end}${clock(base_ns, to, exact)} UTC`;
}

/** Reads `14:02`, `14:02:10`, or a date with a time, as nanoseconds from `base_ns`; `null` for other text. */
export function parseMoment(text: string, base_ns: bigint): number | null {
  const parts =
    /^(?:(\d{4}-\d\d-\d\d)[T ]?)?(\d{1,2}):(\d\d)(?::(\d\d(?:\.\d+)?))?\s*(?:Z|UTC)?$/i.exec(
      text.trim(),
    );
  if (!parts) return null;
  const [, date, hours, minutes, seconds] = parts;
  const base_ms = toMs(base_ns, 0);
  const midnight = Date.parse(`${date ?? day(base_ns)}T00:00Z`);
  const of_day_ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds ?? 0)) * 1000;
  let ms = midnight + of_day_ms;
  if (Number.isNaN(ms) || Number(hours) > 23 || Number(minutes) > 59) return null;
  // Of a time alone, the next one from the beginning on.
  if (!date && ms + 43_200_000 < base_ms) ms += 86_400_000;
  return Number(BigInt(Math.round(ms * 1000)) * 1000n - base_ns);
}
