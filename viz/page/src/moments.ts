/** Moments as people read them: in the reader's own time, or in UTC as logs have them. */

const KEY = "raftlens-utc";
const DAY_NS = 86_400e9;

let isUtc = false;

export function nextZone() {
  isUtc = !isUtc;
  try {
    localStorage.setItem(KEY, isUtc ? "1" : "");
  } catch {
    // A page from a file may have no memory; then it lasts until the page is closed.
  }
}

export function rememberZone() {
  try {
    isUtc = localStorage.getItem(KEY) === "1";
  } catch {
    // The reader's own time.
  }
}

/** How far the clock on the wall is ahead of UTC, in milliseconds. */
export function ahead_ms(ms: number): number {
  return isUtc ? 0 : -new Date(ms).getTimezoneOffset() * 60_000;
}

/** `UTC`, `UTC+2` or `UTC−3:30`, as it was at a moment. */
export function zone(base_ns: bigint, offset_ns = 0): string {
  const minutes = ahead_ms(toMs(base_ns, offset_ns)) / 60_000;
  if (minutes === 0) return "UTC";
  const size = Math.abs(minutes);
  const rest = size % 60 ? `:${String(size % 60).padStart(2, "0")}` : "";
  return `UTC${minutes < 0 ? "−" : "+"}${Math.floor(size / 60)}${rest}`;
}

/** Whether the reader's own time is another one than UTC. */
export function hasOwnZone(base_ns: bigint): boolean {
  return new Date(toMs(base_ns, 0)).getTimezoneOffset() !== 0;
}

function toMs(base_ns: bigint, offset_ns: number): number {
  return Number((base_ns + BigInt(Math.round(offset_ns))) / 1_000_000n);
}

/** The moment on the wall, as if it were UTC: `2026-12-23T14:02:10.123Z`. */
function wall(base_ns: bigint, offset_ns: number): string {
  const ms = toMs(base_ns, offset_ns);
  return new Date(ms + ahead_ms(ms)).toISOString();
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
  return `${day(base_ns, offset_ns)} ${time} ${zone(base_ns, offset_ns)}`;
}

/** From when to when, without a time zone; the date once if it is the same. */
export function range(base_ns: bigint, [from, to]: [number, number]): string {
  const end = day(base_ns, from) === day(base_ns, to) ? "" : `${day(base_ns, to)} `;
  const exact = Math.min(to - from, 599e9);
  return `${day(base_ns, from)} ${clock(base_ns, from, exact)} to ${end}${clock(base_ns, to, exact)}`;
}

export function period(base_ns: bigint, between: [number, number]): string {
  return `${range(base_ns, between)} ${zone(base_ns, between[1])}`;
}

/** Reads `14:02`, `14:02:10`, or a date with a time, in the time that is shown or with a zone of its own;
 * in nanoseconds from `base_ns`, `null` for what is no moment. */
export function parseMoment(text: string, base_ns: bigint): number | null {
  const parts =
    /^(?:(\d{4}-\d\d-\d\d)[T ]?)?(\d{1,2}):(\d\d)(?::(\d\d(?:\.\d+)?))?\s*(Z|UTC)?$/i.exec(
      text.trim(),
    );
  if (!parts) return null;
  const [, date, hours, minutes, seconds, isInUtc] = parts;
  const base_ms = toMs(base_ns, 0);
  const ahead = isInUtc ? 0 : ahead_ms(base_ms);
  const midnight = Date.parse(
    `${date ?? new Date(base_ms + ahead).toISOString().slice(0, 10)}T00:00Z`,
  );
  const of_day_ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds ?? 0)) * 1000;
  let ms = midnight + of_day_ms - ahead;
  if (Number.isNaN(ms) || Number(hours) > 23 || Number(minutes) > 59) return null;
  // Of a time alone, the next one from the beginning on.
  if (!date && ms + 43_200_000 < base_ms) ms += 86_400_000;
  return Number(BigInt(Math.round(ms * 1000)) * 1000n - base_ns);
}

/** Words of the command tell times in UTC; here they stand beside others. */
export function inShownZone(words: string, base_ns: bigint): string {
  const shown = (time: string) => clock(base_ns, parseMoment(`${time} UTC`, base_ns) ?? 0, 20e9);
  return words.replace(
    /(\d\d:\d\d:\d\d)(?:(?: to |-)(\d\d:\d\d:\d\d))? UTC/g,
    (_, from, to) => `${shown(from)}${to ? ` to ${shown(to)}` : ""} ${zone(base_ns)}`,
  );
}
