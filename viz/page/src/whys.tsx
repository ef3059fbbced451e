/** Why requests were slow or failed, what cost most first. */

import { useState } from "preact/hooks";
import type { Overview, Why } from "./data.ts";
import { end, terms } from "./filter.ts";
import { clock, moment, zone } from "./moments.ts";
import type { Store } from "./store.ts";
import { count, counted, duration, parseDuration, percent, plain } from "./units.ts";

/** Columns of the small picture of when it happened. */
const COLUMNS = 60;
/** Causes that are shown at first, so that what requests have in common is in sight as well. */
const FEW = 6;
/** Causes that come after this part of the time are shown when they are asked for. */
const NEARLY_ALL = 0.9;
/** What began before this part of the time was there from the beginning, and what goes on until this long
 * before its end goes on. */
const EDGE = 0.1;
/** On a live page, what came first within this time is new. */
const NEW_NS = 900e9;

interface Group {
  why: Why;
  total: number;
  first: number;
  last: number;
  slowest: number;
  rows: number[];
  /** How many began in each part of the time. */
  when: number[];
}

export function Whys({ store }: { store: Store }) {
  const [isWhole, setWhole] = useState(false);
  const { data } = store;
  if (!data) return null;
  const groups = grouped(data, store.rowsOfAnyCause().rows);
  const { why: chosen, find } = store.view.selection;
  const last = terms(find).find((it) => it.startsWith("last="));
  const new_ns = last ? parseDuration(last.slice("last=".length)) : data.live ? NEW_NS : null;
  const isOfServices = !data.live && data.budgets.every((it) => it.population === "requests");
  const few = Math.min(FEW, worthTelling(groups));
  const sum = (all: Group[]) => all.reduce((total, group) => total + group.total, 0);
  const restShare = sum(groups.slice(few)) / Math.max(sum(groups), 1);
  const isNew = ({ why }: Group) => new_ns !== null && store.isNew(why.cause, new_ns);
  const isShown = (group: Group, place: number) =>
    isWhole || place < few || group.why.cause === chosen || isNew(group);
  return (
    <section class="whys" aria-label="Why requests were slow">
      <h2>
        {isOfServices ? "Slow operations" : "Causes"} <small>by total time</small>
      </h2>
      {groups.length === 0 && <p class="nothing">No slow or failed requests selected.</p>}
      <ul>
        {groups.filter(isShown).map((group) => (
          <Line
            key={group.why.cause}
            data={data}
            group={group}
            isChosen={group.why.cause === chosen}
            isNew={isNew(group)}
            isTold={group.why.cause === chosen}
            onChoose={(why) => store.select({ why })}
            onOpen={(request) => store.go({ request, beside: "" })}
          />
        ))}
      </ul>
      {groups.length > few && (
        <button type="button" class="more" onClick={() => setWhole(!isWhole)}>
          {isWhole ? "Fewer" : `${groups.length - few} more (${percent(restShare)} of the time)`}
        </button>
      )}
    </section>
  );
}

/** How many of the groups, which are sorted, have nearly all of the time. */
function worthTelling(groups: Group[]): number {
  const all = groups.reduce((sum, it) => sum + it.total, 0);
  let sum = 0;
  const last = groups.findIndex((it) => {
    sum += it.total;
    return sum >= all * NEARLY_ALL;
  });
  return last + 1;
}

/** Groups rows by cause, largest total time first. */
export function grouped(data: Overview, rows: Uint32Array): Group[] {
  const { at, took, why } = data.rows;
  const last = Math.max(end(data), 1);
  const groups = new Map<number, Group>();
  for (const row of rows) {
    const index = why[row] ?? -1;
    const known = data.whys[index];
    if (!known) continue;
    let group = groups.get(index);
    if (!group) {
      const when = new Array<number>(COLUMNS).fill(0);
      group = { why: known, total: 0, first: last, last: 0, slowest: row, rows: [], when };
      groups.set(index, group);
    }
    const [began, ns] = [at[row] ?? 0, took[row] ?? 0];
    group.rows.push(row);
    group.total += ns;
    group.first = Math.min(group.first, began);
    group.last = Math.max(group.last, began);
    if (ns > (took[group.slowest] ?? 0)) group.slowest = row;
    const column = Math.min(COLUMNS - 1, Math.floor((began / last) * COLUMNS));
    group.when[column] = (group.when[column] ?? 0) + 1;
  }
  return [...groups.values()].sort((a, b) => b.total - a.total);
}

/** When requests of a cause began, in words. */
function period(data: Overview, { first, last }: Group): string {
  const [base, all] = [BigInt(data.base_ns), end(data)];
  const time = (at: number) => clock(base, at, Math.max(all, 20e9));
  if (time(first) === time(last)) return `at ${time(first)} ${zone(base, first)}`;
  const [isOld, isGoingOn] = [first <= all * EDGE, last >= all * (1 - EDGE)];
  if (isOld && isGoingOn) return "throughout";
  if (isGoingOn) return `since ${time(first)} ${zone(base, first)}`;
  return `${isOld ? "until" : `${time(first)} to`} ${time(last)} ${zone(base, last)}`;
}

interface LineProps {
  data: Overview;
  group: Group;
  isChosen: boolean;
  isNew: boolean;
  /** Whether it says more than its name. */
  isTold: boolean;
  onChoose: (cause: string) => void;
  onOpen: (request: string) => void;
}

function Line({ data, group, isChosen, isNew, isTold, onChoose, onOpen }: LineProps) {
  const { why, rows, total, first, slowest } = group;
  const base = BigInt(data.base_ns);
  const said = isTold ? mostFrequentVerdict(data, rows) : null;
  return (
    <li class={isChosen ? "chosen" : ""}>
      <button
        type="button"
        aria-pressed={isChosen}
        onClick={() => onChoose(isChosen ? "" : why.cause)}
      >
        <span class="title">
          {plain(why.title)}
          {isNew && <b class="new">new</b>}
        </span>
        <span class="detail" title={moment(base, first)}>
          {counted(rows.length, "request")} {period(data, group)}
          {rows.length > 1 && (
            <>
              , <b class="total">{duration(total)}</b> total
            </>
          )}
        </span>
        <When columns={group.when} />
      </button>
      {said && (
        <div class="next">
          <p>
            {said.count < rows.length && `${count(said.count)} of ${count(rows.length)}: `}
            {plain(said.sentence)}
          </p>
          {why.next && <p class="step">{plain(why.next)}</p>}
        </div>
      )}
      <button type="button" class="link" onClick={() => onOpen(data.rows.id[slowest] ?? "")}>
        Open slowest: {duration(data.rows.took[slowest] ?? 0)} ›
      </button>
    </li>
  );
}

/** The verdict on the median request among those with the most frequent place at fault. */
export function mostFrequentVerdict(data: Overview, rows: number[]) {
  const kinds = new Map<number, number[]>();
  for (const row of rows) {
    const kind = data.rows.place[row] ?? -1;
    const known = kinds.get(kind);
    if (known) known.push(row);
    else kinds.set(kind, [row]);
  }
  const [most] = [...kinds.values()].sort((a, b) => b.length - a.length);
  if (!most) return null;
  const { took, sentence } = data.rows;
  most.sort((a, b) => (took[a] ?? 0) - (took[b] ?? 0));
  const middle = most[most.length >> 1] ?? -1;
  return {
    count: most.length,
    row: middle,
    sentence: data.sentences[sentence[middle] ?? -1] ?? "",
  };
}

function When({ columns }: { columns: number[] }) {
  const most = Math.max(...columns, 1);
  return (
    <svg class="when" viewBox={`0 0 ${COLUMNS} 12`} preserveAspectRatio="none" aria-hidden="true">
      {columns.map((count, column) => {
        const height = count ? 2 + (count / most) * 10 : 0;
        return <rect key={column} x={column} y={12 - height} width={0.9} height={height} />;
      })}
    </svg>
  );
}
