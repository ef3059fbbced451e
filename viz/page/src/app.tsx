/** The page: findings and time budget at the left; one finding and the views of requests at the right. */

import { useEffect, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";
import { EVERYTHING, isEverything, TABS } from "./address.ts";
import { Answers } from "./answers.tsx";
import { Breakdown } from "./breakdown.tsx";
import { Budgets } from "./budget.tsx";
import { showPicture } from "./choice.tsx";
import { Common } from "./common.tsx";
import { Compare } from "./compare.tsx";
import type { Overview } from "./data.ts";
import { closeLast, useEscape } from "./escape.ts";
import { Flame } from "./flame.tsx";
import { Flow } from "./flow.tsx";
import { Header } from "./header.tsx";
import { Headline } from "./headline.tsx";
import { Heatmap } from "./heatmap.tsx";
import { Limits } from "./limits.tsx";
import { Metrics } from "./metrics.tsx";
import { FindingOverview } from "./overview.tsx";
import { Request } from "./request.tsx";
import type { Store } from "./store.ts";
import { sortedRows, Table } from "./table.tsx";
import { nextTheme } from "./theme.ts";
import { count, counted, plain } from "./units.ts";
import { counts } from "./verdict.ts";

const KEYS: [string, string][] = [
  ["/", "filter"],
  ["0 to 6", "switch tabs"],
  ["j k", "next and previous request"],
  ["Enter", "open the slowest request, or the next"],
  ["c", "compare with a typical request"],
  ["Esc", "close, then clear the selection"],
  ["← →", "move the time selection or the chart"],
  ["+ − 0", "zoom the chart"],
  ["t", "light or dark"],
];

export function App({ store }: { store: Store }) {
  const [, redraw] = useReducer((times: number) => times + 1, 0);
  const [isHelp, setHelp] = useState(false);
  const filter = useRef<HTMLInputElement>(null);
  // Before the first paint, as the keys below: what comes until then would be lost.
  useLayoutEffect(() => store.listen(() => redraw(undefined)), [store]);
  useEscape(isHelp, () => setHelp(false));
  useLayoutEffect(() => {
    if (store.data) document.title = titleOf(store.data);
  });
  const theme = () => {
    nextTheme();
    store.tell();
  };
  useLayoutEffect(() => {
    const press = (event: KeyboardEvent) =>
      key(store, event, { filter: filter.current, theme, help: () => setHelp((is) => !is) });
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  });
  const { data, view, fault } = store;
  const place = `${view.tab} ${view.request}`;
  const [first] = useState(place);
  useEffect(() => (place === first ? undefined : showPicture()), [place]);
  const isEmpty = data?.rows.id.length === 0 && data.answers.length === 0;
  return (
    <>
      <Header store={store} filter={filter} onTheme={theme} onHelp={() => setHelp(!isHelp)} />
      {fault && (
        <p class="fault" role="alert">
          {plain(fault)}
        </p>
      )}
      {isHelp && <Help onClose={() => setHelp(false)} />}
      {!data && !fault && <p class="nothing">Loading…</p>}
      {data && isEmpty && <Empty store={store} />}
      {data && !isEmpty && (
        <main class={view.request ? "opened" : ""}>
          <div class="left">
            <Answers store={store} data={data} />
            <Budgets budgets={data.budgets} />
            <Common store={store} />
            <Limits store={store} />
            <Notes store={store} />
          </div>
          <div class="right">
            <Headline store={store} data={data} />
            {view.request ? <Request store={store} /> : <Tabs store={store} data={data} />}
          </div>
        </main>
      )}
    </>
  );
}

/** With how many are slow, which is seen while another page is looked at. */
function titleOf(data: Overview): string {
  const { slow, failed } = counts(data);
  const words = [slow > 0 && `${count(slow)} slow`, failed > 0 && `${count(failed)} failed`];
  const wrong = words.filter(Boolean).join(", ");
  return `${wrong && `(${wrong}) `}${plain(data.title, 80)}`;
}

function Tabs({ store, data }: { store: Store; data: Overview }) {
  // Events and metrics have only a timeline.
  if (data.rows.id.length === 0) return <FindingOverview store={store} data={data} />;

  const { tab } = store.view;
  return (
    <>
      <div class="tabs" role="tablist">
        {TABS.map(([name, title]) => (
          <button
            key={name}
            type="button"
            role="tab"
            aria-selected={name === tab}
            onClick={() => store.go({ tab: name })}
          >
            {title}
            {name === "requests" && <small> {store.selectedCount()}</small>}
          </button>
        ))}
      </div>
      {tab === "overview" && <FindingOverview store={store} data={data} />}
      {tab !== "overview" && tab !== "flow" && <Heatmap store={store} isLow={tab !== "requests"} />}
      {tab === "requests" && <Table store={store} />}
      {tab === "flow" && <Flow store={store} />}
      {tab === "compare" && <Compare store={store} />}
      {tab === "metrics" && <Metrics store={store} />}
      {tab === "breakdown" && <Breakdown store={store} />}
      {tab === "flame" && <Flame store={store} />}
    </>
  );
}

function Empty({ store }: { store: Store }) {
  const { live } = store.data ?? {};
  if (!live || !store.isLive())
    return (
      <p class="nothing">
        There are no requests in {plain(store.data?.title ?? "")}. For the events of a log, run{" "}
        <code>raftlens slow</code>.
      </p>
    );
  return (
    <div class="nothing">
      <p>Waiting for spans at {live.addresses.join(" and ")}.</p>
      <p>
        Any OpenTelemetry program sends them there with{" "}
        <code>OTEL_EXPORTER_OTLP_ENDPOINT=http://{live.addresses.at(-1)}</code>.
      </p>
    </div>
  );
}

/** What is not shown, or not as it was recorded. */
function Notes({ store }: { store: Store }) {
  const { data } = store;
  if (!data) return null;
  const { live } = data;
  const shown = data.rows.id.length;
  return (
    <footer class="notes">
      <p>
        {counted(data.spans, "span")} in {counted(counts(data).requests, "request")}
        {data.every > 1 &&
          `; ${count(shown)} are shown: all slow and failed ones, and 1 in ${count(data.every)} of the others`}
      </p>
      {live && (
        <p>
          {counted(live.received, "span")} received, {count(live.dropped)} dropped;{" "}
          {counted(live.let_go, "older request")} evicted
        </p>
      )}
      {data.notes.map((note) => (
        <p key={note}>{plain(note)}</p>
      ))}
    </footer>
  );
}

function Help({ onClose }: { onClose: () => void }) {
  return (
    <dialog class="help" open aria-label="Keys">
      <dl>
        {KEYS.map(([keys, words]) => (
          <div key={keys}>
            <dt>
              <kbd>{keys}</kbd>
            </dt>
            <dd>{words}</dd>
          </div>
        ))}
      </dl>
      <button type="button" onClick={onClose}>
        Close
      </button>
    </dialog>
  );
}

interface Means {
  filter: HTMLInputElement | null;
  theme: () => void;
  help: () => void;
}

function key(store: Store, event: KeyboardEvent, means: Means) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const target = event.target instanceof Element ? event.target : null;
  const field = target?.closest<HTMLElement>("input, select, textarea");
  if (event.key === "Escape") {
    // A browser would empty a search box. What is typed stays, and the next Escape closes.
    event.preventDefault();
    if (field) field.blur();
    else if (!closeLast()) back(store);
    return;
  }
  if (field) return;
  const actions: Record<string, () => void> = {
    "/": () => means.filter?.focus(),
    j: () => step(store, 1),
    k: () => step(store, -1),
    c: () => document.querySelector<HTMLButtonElement>(".request [title='c']")?.click(),
    t: means.theme,
    "?": means.help,
  };
  TABS.forEach(([tab], index) => {
    actions[index] = () => store.go({ tab, request: "", beside: "" });
  });
  const isOnControl = target?.closest("button, a, summary, [tabindex]");
  if (event.key === "Enter" && !isOnControl) step(store, 1);
  const action = actions[event.key];
  if (!action) return;
  event.preventDefault();
  action();
}

function back(store: Store) {
  const { view } = store;
  if (view.beside) store.close({ beside: "" });
  else if (view.request) store.close({ request: "" });
  else if (!isEverything(view.selection)) store.select(EVERYTHING);
}

/** To the next request, in the order of the table. */
function step(store: Store, by: number) {
  const { data, view } = store;
  if (!data) return;
  const { id } = data.rows;
  const sorted = sortedRows(store);
  const now = view.request ? sorted.indexOf(store.row(view.request)) : by > 0 ? -1 : 1;
  const next = sorted[Math.max(0, Math.min(now + by, sorted.length - 1))];
  // Going on from one to the next is no step of its own: the way back leads to the list.
  if (next !== undefined) store.go({ request: id[next] ?? "", beside: "" }, !view.request);
}
