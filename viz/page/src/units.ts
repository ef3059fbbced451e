/** Numbers as people read them. */

const TIME_UNITS: [number, string][] = [
  [1e9, "s"],
  [1e6, "ms"],
  [1e3, "µs"],
  [1, "ns"],
];

/** `16.8 ms`: three digits that count, and a unit. */
export function duration(ns: number): string {
  if (ns === 0) return "0";
  const size = Math.abs(ns);
  if (size >= 120e9) return `${digits(ns / 60e9)} min`;
  const [by, unit] = TIME_UNITS.find(([by]) => size >= by * 0.9995) ?? [1, "ns"];
  return `${digits(ns / by)} ${unit}`;
}

/** Round times between two: 1 ms, 10 ms, 100 ms; where these are few, also 2 ms and 5 ms. */
export function durations(least_ns: number, most_ns: number): number[] {
  const between = (steps: number[]) =>
    Array.from({ length: 16 }, (_, power) => steps.map((step) => step * 10 ** power))
      .flat()
      .filter((ns) => ns >= least_ns && ns <= most_ns);
  const decades = between([1]);
  return decades.length > 2 ? decades : between([1, 2, 5]);
}

/** Multiples of 1, 2 or 5 times a power of ten from `min` to `max`, about `count` of them (Heckbert's nice
 * numbers). */
export function ticks(min: number, max: number, count: number): number[] {
  const rough = (max - min) / count;
  if (!(rough > 0)) return [min];
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const first = Math.ceil(min / step);
  const length = Math.floor(max / step) - first + 1;
  return Array.from({ length }, (_, index) => (first + index) * step);
}

function digits(value: number): string {
  const size = Math.abs(value);
  if (size >= 99.95) return value.toFixed(0);
  return value.toFixed(size >= 9.995 ? 1 : 2).replace(/\.?0+$/, "");
}

/** `16.8ms` or `2s` in nanoseconds; `null` for what is no time. */
export function parseDuration(text: string): number | null {
  const parts = /^(\d+(?:\.\d+)?)\s*(ns|us|µs|ms|s|m|min|h)$/.exec(text.trim().toLowerCase());
  if (!parts) return null;
  const units: Record<string, number> = {
    ns: 1,
    us: 1e3,
    µs: 1e3,
    ms: 1e6,
    s: 1e9,
    m: 60e9,
    min: 60e9,
    h: 3600e9,
  };
  return Number(parts[1]) * (units[parts[2] ?? ""] ?? 1);
}

const COUNT = new Intl.NumberFormat("en-GB");

export function count(value: number): string {
  return COUNT.format(value);
}

/** `1 request`, `2 requests`. */
export function counted(value: number, what: string): string {
  return `${count(value)} ${what}${value === 1 ? "" : "s"}`;
}

export function percent(share: number): string {
  if (share > 0 && share < 0.005) return "<1%";
  if (share < 1 && share > 0.995) return ">99%";
  return `${Math.round(share * 100)}%`;
}

/** Characters that would change how the text around them is read, made visible; text that is longer
 * than `limit` is cut, and says so. */
export function plain(text: string, limit = 400): string {
  const cut =
    text.length > limit ? `${text.slice(0, limit)}… (${count(text.length)} characters)` : text;
  return cut.replace(/(?![\t\n])[\p{Cc}\p{Bidi_Control}]/gu, "\u{fffd}");
}
