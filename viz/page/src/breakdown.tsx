/** Count, errors and latency of the selected requests for each value of an attribute. */

import { useMemo } from "preact/hooks";
import { operations } from "./contrast.ts";
import { condition } from "./filter.ts";
import { byValue } from "./series.ts";
import { type Field, Sortable } from "./sortable.tsx";
import type { Store } from "./store.ts";
import { count, duration, percent, plain } from "./units.ts";

type Row = ReturnType<typeof byValue>[number];

export function Breakdown({ store }: { store: Store }) {
  const { data, view } = store;
  const { rows } = store.rows();
  const columns = useMemo(() => {
    const attributes = data?.columns.filter((it) => it.key !== "operation") ?? [];
    return data ? [operations(data), ...attributes.sort((a, b) => a.key.localeCompare(b.key))] : [];
  }, [data]);
  const wanted = view.by || data?.answers[0]?.key;
  const column = columns.find((it) => it.key === wanted) ?? columns[0];
  const groups = useMemo(
    () => (data && column ? byValue(data, rows, column) : []),
    [data, rows, column],
  );
  if (!column) return null;
  const name = ({ value }: Row) =>
    value === null ? (
      <small>not set</small>
    ) : (
      <button
        type="button"
        class="link"
        title="Add to the filter"
        onClick={() => store.toggle(condition(column.key, value))}
      >
        {plain(String(value), 120) || '""'}
      </button>
    );
  const share = (title: string, key: "slow" | "failed"): Field<Row> => ({
    title,
    value: (row) => row[key] / row.requests,
    cell: (row) => (
      <>
        {count(row[key])} <small>{percent(row[key] / row.requests)}</small>
      </>
    ),
  });
  const time = (title: string, key: "p50" | "p95" | "p99" | "total"): Field<Row> => ({
    title,
    value: (row) => row[key],
    cell: (row) => duration(row[key]),
  });
  const fields: Field<Row>[] = [
    { title: "Value", value: (row) => row.value ?? "", cell: name },
    { title: "Requests", value: (row) => row.requests, cell: (row) => count(row.requests) },
    share("Slow", "slow"),
    share("Errors", "failed"),
    time("p50", "p50"),
    time("p95", "p95"),
    time("p99", "p99"),
    time("Total", "total"),
  ];
  return (
    <section class="panel breakdown" aria-label="Breakdown">
      <p class="tools">
        <label>
          Group by{" "}
          <select
            value={column.key}
            onChange={(event) => store.go({ by: event.currentTarget.value })}
          >
            {columns.map(({ key }) => (
              <option key={key} value={key}>
                {plain(key, 60)}
              </option>
            ))}
          </select>
        </label>
        {column.more && <small>A request counts under each value that its spans have.</small>}
      </p>
      <Sortable rows={groups} fields={fields} initial="Total" />
    </section>
  );
}
