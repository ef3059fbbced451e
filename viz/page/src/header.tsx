/** What is shown, the filter, and what concerns the whole page. */

import type { RefObject } from "preact";
import { EVERYTHING, isEverything, type Selection, writeAddress } from "./address.ts";
import type { Overview } from "./data.ts";
import { condition, end, terms } from "./filter.ts";
import { period, relative } from "./moments.ts";
import type { Store } from "./store.ts";
import { count, counted, duration, parseDuration, plain } from "./units.ts";
import { counts } from "./verdict.ts";

const MAX_HINTS = 200;
/** Times up to now that can be chosen; they move along with what comes. */
const LAST = ["5min", "15min", "1h", "6h", "24h"];

interface Props {
  store: Store;
  filter: RefObject<HTMLInputElement | null>;
  onTheme: () => void;
  onHelp: () => void;
}

export function Header({ store, filter, onTheme, onHelp }: Props) {
  const { data, view, source } = store;
  const { fault } = store.rows();
  const { selection } = view;
  return (
    <header class="top">
      <h1 title={data?.title}>{plain(data?.title ?? "raftlens", 80)}</h1>
      {data && <Counts store={store} data={data} />}
      {data && <Last store={store} data={data} />}
      <div class="find">
        <input
          ref={filter}
          type="search"
          list="hints"
          placeholder="Filter: duration>100ms status=error region=eu …"
          aria-label="Filter requests"
          aria-invalid={fault !== null}
          spellcheck={false}
          autocomplete="off"
          value={selection.find}
          onInput={(event) => store.type(event.currentTarget.value)}
        />
        {data && (
          <datalist id="hints">
            {hints(store, data, selection.find).map((hint) => (
              <option key={hint} value={hint} />
            ))}
          </datalist>
        )}
        {!isEverything(selection) && (
          <span class="found">
            {data && area(data, selection)}
            <b>{store.selectedCount()}</b>
            <button type="button" title="Escape" onClick={() => store.select(EVERYTHING)}>
              Clear
            </button>
          </span>
        )}
      </div>
      <nav class="tools" aria-label="Page">
        {store.isLive() && (
          <button
            type="button"
            class="live"
            aria-pressed={store.isPaused}
            onClick={() => store.pause()}
          >
            {store.isPaused ? "▶ Resume" : "⏸ Pause"}
          </button>
        )}
        {source.file && (
          <button type="button" onClick={() => save(store).catch((error) => store.fail(error))}>
            Save
          </button>
        )}
        <button
          type="button"
          onClick={onTheme}
          title="Light or dark (t)"
          aria-label="Light or dark"
        >
          ◐
        </button>
        <button type="button" onClick={onHelp} title="Keys (?)" aria-label="Keys">
          ?
        </button>
      </nav>
      {fault && (
        <p class="fault" role="status">
          {plain(fault)}
        </p>
      )}
    </header>
  );
}

async function save({ source, view }: Store) {
  if (!source.file) return;
  const href = URL.createObjectURL(await source.file(writeAddress(view)));
  Object.assign(document.createElement("a"), { href, download: "report.html" }).click();
}

/** What was selected in a picture. */
function area(data: Overview, { time, took, step }: Selection): string {
  const base = BigInt(data.base_ns);
  const words = [
    plain(step, 40),
    time && period(base, relative(base, time)),
    took && `${duration(took[0])} to ${duration(took[1])}`,
  ];
  return words.filter(Boolean).join(", ");
}

function Counts({ store, data }: { store: Store; data: Overview }) {
  const base = BigInt(data.base_ns);
  const { requests, slow, failed } = counts(data);
  // Without a request there is no time range.
  if (!data.live && data.rows.id.length === 0) return <p class="counts">0 requests · 0 slow</p>;
  const limits = data.limits.slice(0, 8).map((it) => `${it.what}: ≥ ${duration(it.from)}`);
  return (
    <p class="counts">
      {period(base, [0, end(data)])} · {data.all && !data.streamed && "a sample of "}
      {countedRequests(data, requests)} ·{" "}
      <button
        type="button"
        class={`link ${slow ? "wrong" : ""}`}
        title={`Slow thresholds: ${limits.join("; ") || "none"}`}
        onClick={() => store.toggle("slow")}
      >
        {count(slow)} slow
        {data.reads && data.reads.slow < slow && ` (${counted(data.reads.slow, "read")})`}
      </button>
      {failed > 0 && (
        <>
          ,{" "}
          <button type="button" class="link" onClick={() => store.toggle("failed")}>
            {count(failed)} failed
          </button>
        </>
      )}
      {data.streamed && ` · ${count(data.rows.id.length)} listed`}
    </p>
  );
}

function countedRequests({ reads }: Overview, requests: number): string {
  if (!reads) return counted(requests, "request");
  const others = requests - reads.requests;
  return `${counted(reads.requests, "read")}${others > 0 ? `, ${counted(others, "other request")}` : ""}`;
}

/** Only what came lately. */
function Last({ store, data }: { store: Store; data: Overview }) {
  const known = terms(store.view.selection.find);
  const chosen = known.find((it) => it.startsWith("last="))?.slice("last=".length) ?? "";
  const all = end(data);
  const useful = LAST.filter((it) => store.isLive() || (parseDuration(it) ?? 0) < all);
  const offered = chosen && !useful.includes(chosen) ? [...useful, chosen] : useful;
  if (offered.length === 0) return null;
  const choose = (length: string) => {
    const others = known.filter((it) => !it.startsWith("last="));
    store.select({ find: [...others, ...(length ? [`last=${length}`] : [])].join(" ") });
  };
  return (
    <select
      aria-label="How far back"
      value={chosen}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="">All time</option>
      {offered.map((length) => (
        <option key={length} value={length}>
          Last {length.replace(/(?<=\d)(?=\D)/, " ")}
        </option>
      ))}
    </select>
  );
}

/** What the last word of the filter may become. */
function hints(store: Store, data: Overview, find: string): string[] {
  const before = find.replace(/\S*$/, "");
  const last = find.slice(before.length);
  const key = last.split("=")[0] ?? "";
  const column =
    (last.includes("=") && store.values?.key(key)) || data.columns.find((it) => it.key === key);
  const words =
    column && last.includes("=")
      ? column.values.slice(0, MAX_HINTS).map((value) => condition(key, value))
      : [
          ...[
            "slow",
            "status=error",
            "duration>",
            "since=",
            "last=15min",
            "operation=",
            "service=",
          ],
          ...new Set([...data.columns.map((it) => it.key), ...(store.values?.names() ?? [])]),
        ].map((it, place) => (place < 7 ? it : condition(it, "").slice(0, -2)));
  return words.slice(0, MAX_HINTS).map((word) => before + word);
}
