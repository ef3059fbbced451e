/** What the command gives the page. `viz/src/page/document.rs` writes it; both change together. */

/** All requests, as columns: the row `n` is the n-th entry of each. Times are in nanoseconds. */
export interface Overview {
  /** Goes up when something has changed; for a page that is live. */
  version: number;
  /** What was read, for the title. */
  title: string;
  /** The moment that all times are counted from, in nanoseconds since the Unix epoch. */
  base_ns: string;
  /** Spans that were read. */
  spans: number;
  /** Requests that were read; there may be fewer rows. */
  requests: number;
  /** Of the requests that were neither slow nor failed, each so-many-th has a row. */
  every: number;
  /** Whether the input exceeded the window, so that `rows` has a sample of the `requests`. */
  streamed?: boolean;
  rows: Rows;
  /** Where a database has counted them: all requests, of which the rows are some. */
  all?: Counted;
  /** Operations: a name within a service. */
  ops: Op[];
  /** Why requests were slow or failed. */
  whys: Why[];
  /** Sentences of verdicts, each once. */
  sentences: string[];
  /** What counts as slow, the kinds with most slow requests first. */
  limits: Limit[];
  /** How many of the requests are reads of a store, and how many of those are slow; `raftlens slow` speaks of
   * them alone. */
  reads?: { requests: number; slow: number };
  /** Where the logs of a request are, with `{trace_id}`, `{span_id}` and `{service}` in it. */
  log_url?: string;
  /** The address of a trace in Jaeger, up to its ID. */
  trace_url?: string;
  /** The counts and latency of each population, as in `raftlens slow`.  */
  budgets: Budget[];
  /** The findings of `raftlens slow`, in its order.  */
  answers: Answer[];
  /** The latency of the input given with `--baseline`. */
  baseline?: { requests: number; p50: number; p95: number; p99: number };
  columns: Column[];
  /** What the reader should know of the data: what was left out, clocks that differ. */
  notes: string[];
  /** Only while the page is live. */
  live?: Live;
}

/** Requests by when they began and how long they took: the n-th entry of each list is of one such group. */
export interface Counted {
  at: number[];
  took: number[];
  requests: number[];
}

export interface Rows {
  /** The beginning of the trace's id, as much as tells it from all others. */
  id: string[];
  at: number[];
  took: number[];
  /** The median of its read mode or operation; 0 if that is unknown. */
  median: number[];
  op: number[];
  /** Its verdict, an index into `whys`; -1 where nothing was wrong. */
  why: number[];
  /** Its verdict in words, an index into `sentences`; -1 for none. */
  sentence: number[];
  /** Equal for rows with the same places at fault. */
  place: number[];
  /** Whether `raftlens slow` calls it slow; what failed may be that as well. */
  slow: (0 | 1)[];
  failed: (0 | 1)[];
  spans: number[];
  /** Whether its spans are there to be shown. */
  kept: (0 | 1)[];
}

export interface Op {
  service: string;
  name: string;
}

export interface Why {
  /** The word for it, which stays the same from run to run. */
  cause: string;
  /** The same for people. */
  title: string;
  /** What to do next. */
  next: string;
  /** Whether its reads are only the ordinary latency tail, which is no finding. */
  tail?: boolean;
}

/** What counts as slow among requests of one kind. */
export interface Limit {
  /** Such as `web POST /checkout`. */
  what: string;
  /** From which duration on. */
  from: number;
  median?: number;
  /** How many are slow, if that was counted. */
  slow?: number;
  requests: number;
}

export interface Answer {
  /** The places at fault, the most suspect first. */
  at_fault: { kind: string; name: string }[];
  /** Its cause, its subject and its places, which stay while data arrives: `disk_sync||store 2`. */
  word: string;
  /** The kind of finding: `regression`, `N+1`, `stall`. */
  label: string;
  headline: string;
  /** Its confidence, size and episodes, and what a fix would gain. `evidence` starts with them. */
  summary: string[];
  /** Its row in the table by cause, such as `31 requests, 30% of the lost time`. */
  size: string | null;
  /** The number of its requests. */
  affected: number;
  /** Label and headline, as in the JSON of `raftlens slow`. */
  sentence: string;
  evidence: string[];
  help: string[];
  /** The attribute that singles its requests out. */
  key?: string;
  /** The process or request that blocked its requests, which only the lanes show. */
  culprit?: Culprit;
  /** The row that shows it best. */
  example: number | null;
  /** When something changed, in nanoseconds since the first request. */
  since?: number;
  /** The rows of its requests, each as how far it is from the one before. */
  rows: number[];
}

/** A stalled service, or one in which requests wait for a lock. */
export interface Culprit {
  service: string;
  is_stall: boolean;
  /** For each example, the trace that held the lock or ran during the stall, if known. */
  holders: string[];
}

/** One attribute of the requests. */
export interface Column {
  key: string;
  values: (string | number)[];
  /** Of each row, an index into `values`; -1 where it does not have the attribute. */
  of: number[];
  /** Further values of rows whose spans or processes differ in it, as pairs of row and index. */
  more?: [number, number][];
}

/** Every value of the spans and processes of the requests: what the filter looks through. */
export interface Values {
  version: number;
  keys: Known[];
  /** Keys and values for which there was no room. */
  left_out: number;
}

export interface Known {
  key: string;
  values: (string | number)[];
  /** Rows that have one of the values, each as how far it is from the one before. */
  rows: number[];
  /** Which one: an index into `values`. */
  of: number[];
}

export interface Live {
  /** All requests that came, of which only the last have rows, and how many of them were slow or failed. */
  requests: number;
  slow: number;
  failed: number;
  received: number;
  /** Spans that found no room, and requests that were let go since newer ones came. */
  dropped: number;
  let_go: number;
  /** Where spans are taken. */
  addresses: string[];
}

/** Where the time of each request went: for row `n` the entries from `start[n]` to `start[n + 1]`. */
export interface Work {
  version: number;
  start: number[];
  op: number[];
  /** Nanoseconds on the critical path. */
  ns: number[];
  stacks: Stacks;
}

/** The critical paths as call stacks. */
export interface Stacks {
  /** Each distinct stack: its parent (-1 for none, else an earlier one), its operation, and for a wait state
   * of a read its name. */
  frames: [number, number, string?][];
  /** Row `n` has the entries of `frame` and `ns` from `start[n]` to `start[n + 1]`. */
  start: number[];
  frame: number[];
  /** Self time, in nanoseconds. */
  ns: number[];
}

/** The flow of calls, placed. */
export interface Chart {
  /** The service that is open; "" for what fits, "*" for all, "-" for none. */
  open: string;
  width: number;
  height: number;
  boxes: ChartBox[];
  /** On a live page, the trace ID of each row that its boxes name. */
  ids?: string[];
  /** The chart as `raftlens draw` writes it. */
  svg: string;
}

export interface ChartBox {
  title: string;
  service: string;
  /** How many operations are folded into it; 0 for a box that is one. */
  folded: number;
  /** The name by which it is selected or, if it is a collapsed group, expanded. */
  identity: string;
  /** The rows that it counts, each as how far it is from the one before. */
  rows: number[];
  x: number;
  y: number;
  w: number;
  h: number;
}

/** One request, span by span. Times are in nanoseconds from its start. */
export interface Timeline extends Bars {
  id: string;
  start_ns: string;
  took: number;
  /** Its waits, or the steps of its critical path and its queue waits: name, from, to. */
  waits: [string, number, number][];
  /** The functions that ran, where the bars above are what it waited for. */
  recorded?: Bars;
  verdict: Verdict | null;
  lanes: Lane[];
  /** A file has it only for the slowest requests and the examples. */
  sequence?: { title: string; svg: string; mermaid: string; strip: string };
}

/** What one process served while the request ran. */
export interface Lane {
  service: string;
  /** Its pod, host or instance ID; may be empty. */
  instance: string;
  spans: LaneSpan[];
}

export interface LaneSpan {
  /** The trace ID, if it belongs to another request. */
  trace?: string;
  name: string;
  at: number;
  took: number;
}

export interface Bars {
  spans: TimelineSpan[];
  /** The attributes of the processes that spans are of. */
  processes: [string, string][][];
  /** Spans that are not here, since there are so many. */
  left_out: number;
  /** The critical path: span, from, to. */
  path: [number, number, number][];
  links: TimelineLink[];
}

export interface TimelineSpan {
  id: string;
  /** Index of its caller; -1 for none. */
  parent: number;
  /** An index into `processes`. */
  process: number;
  service: string;
  name: string;
  at: number;
  took: number;
  failed: boolean;
  /** Whether the verdict of the request is about it. */
  is_cause?: boolean;
  /** The wait state that it stands for, named as in `waits`. */
  wait?: string;
  attributes: [string, string][];
  events: { at: number; name: string; attributes: [string, string][] }[];
}

/** A hand-over to a span of this request, from another span of it or from elsewhere. */
export interface TimelineLink {
  to: number;
  kind: string;
  /** The span that was followed, if it is of this request; else -1. */
  from: number;
  /** What else is known of it, if it is of another trace. */
  other: { trace: string; service: string; name: string; at: number; took: number } | null;
}

export interface Verdict {
  cause: string;
  sentence: string;
  evidence: string[];
  next: string;
}

/** The requests that are compared with each other. A trace has one row, but may have several. */
export interface Budget {
  population: "reads" | "writes" | "requests";
  requests: number;
  slow: number;
  failed: number;
  slow_and_failed: number;
  p50_ns: number | null;
  p99_ns: number | null;
  /** The time of all requests, and its components, the most important first. */
  time_ns: number;
  rows: BudgetRow[];
  /** How the reads were served, and why most missed the lease, if they did. */
  read_modes?: { name: string; reads: number; p50_ns: number; p99_ns: number }[];
  lease_misses?: { reason: string; help: string };
}

export interface BudgetRow {
  name: string;
  time_ns: number;
  /** The time of a queue wait that nobody who waits for a response sees. */
  after_response_ns: number;
  /** The requests of the operations that have this step. */
  operations?: { requests: number } | null;
  findings: number[];
}

/** The incident timeline of a finding, as `raftlens slow -o` draws it. Positions are in pixels. */
export interface Incident {
  title: string;
  svg: string;
  width: number;
  height: number;
  /** The ends of the time axis, and their times in nanoseconds since the Unix epoch. */
  plot: [number, number];
  time_ns: [string, string];
  /** The drawn requests: x, y and trace ID. */
  dots: [number, number, string][];
  /** Each lane selects the requests with `key=value`. */
  lanes: { name: string; key: string; value: string; y: number; h: number }[];
}
