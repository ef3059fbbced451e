/** What is known of one span: its ids, its process, its attributes, each of which finds the requests that
 * have it. */

import { useState } from "preact/hooks";
import type { Bars, TimelineSpan } from "./data.ts";
import { condition } from "./filter.ts";
import type { Store } from "./store.ts";
import { duration, plain } from "./units.ts";
import { asKnown } from "./values.ts";

/** Which version ran, and where: what people ask for first. */
const VERSION = ["service.version"];
const HOST = ["host.name", "k8s.pod.name", "container.id", "service.instance.id"];

interface DetailsProps {
  store: Store;
  trace: string;
  bars: Bars;
  span: TimelineSpan;
  onZoom: () => void;
  onClose: () => void;
}

export function Details({ store, trace, bars, span, onZoom, onClose }: DetailsProps) {
  const process = bars.processes[span.process] ?? [];
  const first = (keys: string[]) =>
    keys.map((key) => process.find(([known]) => known === key)?.[1]).find(Boolean);
  const [version, host] = [first(VERSION), first(HOST)];
  const pattern = store.data?.log_url;
  const ids = { trace_id: trace, span_id: span.id, service: span.service };
  return (
    <aside class="details" aria-label="Span">
      <header>
        <span class="tools">
          {pattern && (
            <a class="button" href={logsOf(pattern, ids)} target="_blank" rel="noreferrer">
              Logs ↗
            </a>
          )}
          <button type="button" title="Only the time of this span" onClick={onZoom}>
            Zoom to span
          </button>
          <button type="button" onClick={onClose} title="Escape">
            Close
          </button>
        </span>
        <b>{plain(span.name, 400)}</b>
        <p>
          {span.service && <>{plain(span.service, 100)}</>}
          {version && <> version {plain(version, 60)}</>}
          {host && <> on {plain(host, 100)}</>} · {duration(span.took)}, starts at{" "}
          {duration(span.at)} · span <Copied text={span.id} /> of trace <Copied text={trace} />
        </p>
      </header>
      <Attributes store={store} all={span.attributes} />
      {span.events.length > 0 && (
        <ol>
          {span.events.map((event) => (
            <li key={`${event.at} ${event.name}`}>
              <b>{duration(event.at)}</b> {plain(event.name)}
              <Attributes store={store} all={event.attributes} />
            </li>
          ))}
        </ol>
      )}
      {process.length > 0 && (
        <>
          <h3>Process</h3>
          <Attributes store={store} all={process} />
        </>
      )}
    </aside>
  );
}

function Attributes({ store, all }: { store: Store; all: [string, string][] }) {
  if (all.length === 0) return null;
  return (
    <dl>
      {all.map(([key, value]) => (
        <div key={key}>
          <dt>{plain(key, 100)}</dt>
          <dd>
            <button
              type="button"
              title="Add to the filter"
              onClick={() => store.toggle(condition(key, asKnown(value)))}
            >
              {plain(value, 5000)}
            </button>
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** The address of the logs of a span. */
export function logsOf(pattern: string, ids: Record<string, string>): string {
  return pattern.replace(/\{(\w+)\}/g, (whole, name) =>
    name in ids ? encodeURIComponent(ids[name] ?? "") : whole,
  );
}

/** An id; a click copies it. */
export function Copied({ text }: { text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // A page from a file may not write to the clipboard by itself.
      const field = document.createElement("textarea");
      field.value = text;
      document.body.append(field);
      field.select();
      document.execCommand("copy");
      field.remove();
    }
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return (
    <button type="button" class="copied" title="Copy" onClick={copy}>
      <code>{text}</code>
      {isCopied && <small role="status"> copied</small>}
    </button>
  );
}
