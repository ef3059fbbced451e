/** The latency and the time budget of each population, as in `raftlens slow`. */

import type { Budget } from "./data.ts";
import { count, duration, percent, plain } from "./units.ts";

/** The components that are listed, in all budgets together. */
const MAX_ROWS = 6;

export function Budgets({ budgets }: { budgets: Budget[] }) {
  if (budgets.length === 0) return null;
  const time = (ns: number | null) => (ns === null ? "-" : duration(ns));

  return (
    <section class="budget" aria-label="Time budget">
      <h2>Latency</h2>
      <table>
        <thead>
          <tr>
            <td />
            <th scope="col">n</th>
            <th scope="col">p50</th>
            <th scope="col">p99</th>
          </tr>
        </thead>
        <tbody>
          {budgets.map(({ population, requests, p50_ns, p99_ns }) => (
            <tr key={population}>
              <th scope="row">{population}</th>
              <td>{count(requests)}</td>
              <td>{time(p50_ns)}</td>
              <td>{time(p99_ns)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {budgets.map((budget) => (
        <ReadModes key={budget.population} budget={budget} />
      ))}
      <h2>
        Where the time goes <small>per request</small>
      </h2>
      {budgets.map((budget) => (
        <Components key={budget.population} budget={budget} among={budgets.length} />
      ))}
    </section>
  );
}

function ReadModes({ budget: { read_modes, lease_misses } }: { budget: Budget }) {
  if (read_modes === undefined) return null;
  return (
    <>
      <h2>Read modes</h2>
      <table>
        <thead>
          <tr>
            <td />
            <th scope="col">n</th>
            <th scope="col">p50</th>
            <th scope="col">p99</th>
          </tr>
        </thead>
        <tbody>
          {read_modes.map(({ name, reads, p50_ns, p99_ns }) => (
            <tr key={name}>
              <th scope="row">{plain(name, 80)}</th>
              <td>{count(reads)}</td>
              <td>{duration(p50_ns)}</td>
              <td>{duration(p99_ns)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {lease_misses && (
        <p>
          {lease_misses.reason}. To avoid that, {lease_misses.help}.
        </p>
      )}
    </>
  );
}

function Components({ budget, among }: { budget: Budget; among: number }) {
  const rows = budget.rows.slice(0, Math.ceil(MAX_ROWS / among));
  return (
    <ul>
      {rows.map(({ name, time_ns, after_response_ns, operations, findings }) => {
        const share = time_ns / Math.max(budget.time_ns, 1);
        const requests = Math.max(operations?.requests ?? budget.requests, 1);
        return (
          <li key={name} title={`${percent(share)} of the time of ${budget.population}`}>
            <span>
              {after_response_ns > time_ns && "after the response: "}
              {plain(name, 80)}
              {among > 1 && <small> (in {budget.population})</small>}
            </span>
            <span>{duration((time_ns + after_response_ns) / requests)}</span>
            <svg class="pair" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true">
              <rect
                class={findings.length > 0 ? "mine" : "theirs"}
                width={share * 100}
                height="6"
              />
            </svg>
          </li>
        );
      })}
    </ul>
  );
}
