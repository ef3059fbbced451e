/** The slow threshold of each kind of request, as in `raftlens slow`. */

import { Choice } from "./choice.tsx";
import type { Limit, Overview } from "./data.ts";
import { condition } from "./filter.ts";
import type { Store } from "./store.ts";
import { count, duration, plain } from "./units.ts";

/** Kinds that are seen at once. */
const FEW = 2;

export function Limits({ store }: { store: Store }) {
  const { data } = store;
  if (!data || data.limits.length === 0) return null;
  const first = data.limits.filter((it) => it.slow !== 0).slice(0, FEW);
  const others = data.limits.filter((it) => !first.includes(it));
  const lines = (limits: Limit[]) => (
    <ul>
      {limits.map((limit) => (
        <Line key={limit.what} store={store} data={data} limit={limit} />
      ))}
    </ul>
  );
  return (
    <section class="limits" aria-label="Slow thresholds">
      <h2>Slow thresholds</h2>
      {first.length > 0 && lines(first)}
      {others.length > 0 && (
        <details>
          <summary>{others.length} more</summary>
          {lines(others)}
        </details>
      )}
    </section>
  );
}

function Line({ store, data, limit }: { store: Store; data: Overview; limit: Limit }) {
  const { what, from, median, slow, requests } = limit;
  const op = data.ops.find((it) => `${it.service} ${it.name}`.trim() === what);
  const words = (
    <>
      <span class="what">{plain(what, 120)}</span>
      <span class="detail">
        {slow === undefined
          ? `≥ ${duration(from)}, n=${count(requests)}`
          : `${count(slow)}/${count(requests)} slow, ≥ ${duration(from)}`}
        {median !== undefined && ` (p50 ${duration(median)})`}
      </span>
    </>
  );
  if (!op) return <li class="words">{words}</li>;
  const service = op.service ? ` ${condition("service", op.service)}` : "";
  return (
    <Choice store={store} by="find" value={`slow ${condition("operation", op.name)}${service}`}>
      {words}
    </Choice>
  );
}
