/** All selected requests, sorted by any of their attributes. */

import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { usualColumns } from "./columns.ts";
import type { Column, Overview } from "./data.ts";
import { end, split } from "./filter.ts";
import { clock, day } from "./moments.ts";
import { Names } from "./names.ts";
import { slowFirst } from "./selection.ts";
import type { Store } from "./store.ts";
import { count, duration, plain } from "./units.ts";
import { limitOf, verdict } from "./verdict.ts";
import { useVirtual } from "./virtual.ts";

export const ROW_PX = 26;
/** Letters of an operation that are seen in any case. */
const NAME_LETTERS = 28;
/** Attributes that have a column of their own without being asked for. */
const MAX_SHOWN = 2;

interface Head {
  key: string;
  /** Its class; none for attributes, which are called whatever their program calls them. */
  look: string;
  title: string;
  isNumber: boolean;
  value: (row: number) => string | number;
}

export function Table({ store }: { store: Store }) {
  const scroller = useRef<HTMLDivElement>(null);
  const { data, view } = store;
  const { rows, fault } = store.rows();
  const names = useMemo(() => new Names(data?.ops.map((op) => op.name) ?? []), [data]);
  const usual = useMemo(() => (data ? usualColumns(data) : []), [data]);
  const heads = data ? headsOf(data, view.selection.find, usual) : [];
  const sorted = useMemo(() => sortedRows(store), [rows, view.sort]);
  const virtual = useVirtual(scroller, sorted.length, ROW_PX);
  const opened = view.request ? sorted.indexOf(store.row(view.request)) : -1;
  useEffect(() => {
    if (opened >= 0) virtual.scrollToIndex(opened, { align: "auto" });
  }, [opened, virtual]);
  // Whoever comes back from a request finds the list where it was.
  useLayoutEffect(() => {
    const element = scroller.current;
    if (element) element.scrollTop = store.scrolled;
    return () => {
      store.scrolled = element?.scrollTop ?? 0;
    };
  }, [store]);
  if (!data) return null;
  const longest = sorted.reduce((most, row) => Math.max(most, data.rows.took[row] ?? 0), 1);
  return (
    <div
      class="table"
      ref={scroller}
      role="table"
      aria-label="Requests"
      aria-rowcount={sorted.length + 1}
    >
      <div class="head" role="row">
        {heads.map((head) => (
          <Title key={head.key} head={head} store={store} />
        ))}
      </div>
      <div class="body" role="rowgroup" style={{ height: `${virtual.getTotalSize()}px` }}>
        {virtual.getVirtualItems().map((item) => {
          const row = sorted[item.index] ?? 0;
          return (
            <Row
              key={row}
              data={data}
              names={names}
              heads={heads}
              row={row}
              index={item.index}
              top={item.start}
              share={(data.rows.took[row] ?? 0) / longest}
              isOpen={item.index === opened}
              onOpen={() => store.go({ request: data.rows.id[row] ?? "", beside: "" })}
            />
          );
        })}
      </div>
      {sorted.length === 0 && (
        <p class="nothing">
          {store.isSearching()
            ? "Searching…"
            : `No request matches${fault ? `: ${plain(fault)}` : ""}.`}
        </p>
      )}
    </div>
  );
}

function Title({ head, store }: { head: Head; store: Store }) {
  const { sort } = store.view;
  const isDown = sort === `-${head.key}`;
  const order = isDown ? "descending" : sort === head.key ? "ascending" : "none";
  return (
    <div
      role="columnheader"
      aria-sort={order}
      class={`${head.isNumber ? "number" : ""} ${head.look}`}
    >
      <button type="button" onClick={() => store.go({ sort: isDown ? head.key : `-${head.key}` })}>
        {plain(head.title, 40)}
        {order === "none" ? "" : isDown ? " ↓" : " ↑"}
      </button>
    </div>
  );
}

/** Columns whose texts may be cut. */
const IS_LONG = /^(why|operation|service|attribute )/;

interface RowProps {
  data: Overview;
  names: Names;
  heads: Head[];
  row: number;
  index: number;
  top: number;
  share: number;
  isOpen: boolean;
  onOpen: () => void;
}

/** Marks a failed request by its shape, because colour alone does not tell it from a slow one. */
export function FailedMark() {
  return <span class="failed-mark" role="img" aria-label="failed" title="Failed" />;
}

function Row({ data, names, heads, row, index, top, share, isOpen, onOpen }: RowProps) {
  const { slow, failed, took } = data.rows;
  const state = failed[row] ? "failed" : slow[row] ? "slow" : "";
  const limit_ns = slow[row] ? limitOf(data, row) : null;
  return (
    <div
      class={`row ${state} ${isOpen ? "open" : ""}`}
      role="row"
      aria-rowindex={index + 2}
      style={{ transform: `translateY(${top}px)` }}
      onClick={onOpen}
      onKeyDown={(event) => event.key === "Enter" && onOpen()}
    >
      {heads.map((head) => (
        <div
          key={head.key}
          role="cell"
          class={`${head.isNumber ? "number" : ""} ${head.look}`}
          title={IS_LONG.test(head.key) ? cell(data, head, row) : undefined}
        >
          {head.key === "took" ? (
            <button
              type="button"
              class="took"
              title={limit_ns === null ? "Open" : `Slow: ≥ ${duration(limit_ns)}`}
            >
              <span class="bar" style={{ width: `${Math.max(share * 100, 0.5)}%` }} />
              <span>
                {failed[row] ? <FailedMark /> : null}
                {duration(took[row] ?? 0)}
              </span>
            </button>
          ) : head.key === "operation" ? (
            names.cut(cell(data, head, row), NAME_LETTERS)
          ) : (
            cell(data, head, row)
          )}
        </div>
      ))}
    </div>
  );
}

function cell(data: Overview, head: Head, row: number): string {
  if (head.key === "at") {
    const [base, at] = [BigInt(data.base_ns), data.rows.at[row] ?? 0];
    const time = clock(base, at, 1e9);
    return isOneDay(data) ? time : `${day(base, at)} ${time}`;
  }
  const value = head.value(row);
  return typeof value === "number" ? count(value) : plain(value, 400);
}

/** Whether the head of the column can say the day of all requests. */
function isOneDay(data: Overview): boolean {
  const base = BigInt(data.base_ns);
  return day(base, 0) === day(base, end(data));
}

function headsOf(data: Overview, find: string, usual: Column[]): Head[] {
  const { rows, ops } = data;
  const base = BigInt(data.base_ns);
  const began = isOneDay(data)
    ? { look: "at short", title: `${day(base, 0)} (UTC)` }
    : { look: "at", title: "Start (UTC)" };
  const text = (key: string, title: string, value: Head["value"]): Head => ({
    key,
    look: key,
    title,
    isNumber: false,
    value,
  });
  const hasServices = rows.op.some((op) => ops[op]?.service);
  return [
    { ...text("at", "", (row) => rows.at[row] ?? 0), ...began },
    { ...text("took", "Duration", (row) => rows.took[row] ?? 0), isNumber: true },
    text("operation", "Operation", (row) => ops[rows.op[row] ?? -1]?.name ?? ""),
    ...(hasServices
      ? [text("service", "Service", (row) => ops[rows.op[row] ?? -1]?.service ?? "")]
      : []),
    text("why", "Cause", (row) => verdict(data, row)),
    ...shownColumns(data, find, usual).map((column) => ({
      ...text(
        `attribute ${column.key}`,
        column.key,
        (row) => column.values[column.of[row] ?? -1] ?? "",
      ),
      look: "",
      isNumber: column.values.every((value) => typeof value === "number"),
    })),
    { ...text("spans", "Spans", (row) => rows.spans[row] ?? 0), isNumber: true },
  ];
}

/** Attributes that the filter names, and then the usual ones. */
function shownColumns(data: Overview, find: string, usual: Column[]) {
  const named = new Set(split(find).map((word) => word.replace(/^-/, "").split(/[=<>!]/)[0]));
  const first = data.columns.filter((it) => named.has(it.key));
  return [...new Set([...first, ...usual])].slice(0, Math.max(MAX_SHOWN, first.length));
}

/** Returns the selected rows in the order of the table. */
export function sortedRows(store: Store): Uint32Array {
  const { data, view } = store;
  const { sort } = view;
  const { rows } = store.rows();
  const heads = data && sort ? headsOf(data, view.selection.find, usualColumns(data)) : [];
  const isDown = sort.startsWith("-");
  const head = heads.find((it) => it.key === (isDown ? sort.slice(1) : sort));
  const sorted = rows.slice();
  if (!head && store.data) sorted.sort(slowFirst(store.data));
  if (head) {
    const values: (string | number)[] = new Array(store.data?.rows.id.length ?? 0);
    for (const row of rows) values[row] = head.value(row);
    sorted.sort((a, b) => compare(values[a] ?? "", values[b] ?? "") * (isDown ? -1 : 1));
  }
  return sorted;
}

/** Nothing comes before all else, numbers before texts. */
function compare(a: string | number, b: string | number): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  if (typeof a === typeof b) return a < b ? -1 : a > b ? 1 : 0;
  return a === "" || (typeof a === "number" && b !== "") ? -1 : 1;
}
