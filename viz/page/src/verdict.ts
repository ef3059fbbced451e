/** What was wrong with requests, in few words. */

import type { Overview } from "./data.ts";

/** Why a request was slow or failed: the cause first, since there may be little room. */
export function verdict({ rows, whys, sentences }: Overview, row: number): string {
  const title = whys[rows.why[row] ?? -1]?.title ?? "";
  const sentence = sentences[rows.sentence[row] ?? -1] ?? "";
  return sentence.startsWith(title) ? sentence : `${title}: ${sentence}`;
}

/** How many requests there were, or have come so far. What failed may have been slow as well, and counts
 * as both. */
export function counts({ requests, rows, live, all, budgets, streamed }: Overview) {
  // Slow ones are kept longest, so those that are here say nothing of how many there are.
  if (live) return { requests: live.requests, slow: live.slow, failed: live.failed };
  const sum = (marks: number[]) => marks.reduce((sum, it) => sum + it, 0);
  // The header of a database's sample describes that sample.
  if ((all && !streamed) || budgets.length === 0)
    return { requests, slow: sum(rows.slow), failed: sum(rows.failed) };
  const total = (key: "requests" | "slow" | "failed") => sum(budgets.map((budget) => budget[key]));
  // The budget of a log has only the slow requests; traces add rows for the normal ones.
  return {
    requests: Math.max(requests, total("requests")),
    slow: total("slow"),
    failed: total("failed"),
  };
}

/** From when on a request is slow; `null` where that is not known of its kind. */
export function limitOf(data: Overview, row: number): number | null {
  const op = data.ops[data.rows.op[row] ?? -1];
  const name = `${op?.service} ${op?.name}`.trim();
  return data.limits.find((it) => it.what === name)?.from ?? null;
}
