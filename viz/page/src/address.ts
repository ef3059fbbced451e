/** What is looked at, and the same as the end of the page's address, so that it can be shared. */

/** The tabs with their titles, in the order of their number keys, from 0. */
export const TABS = [
  ["overview", "Overview"],
  ["requests", "Requests"],
  ["flow", "Call flow"],
  ["compare", "Compare"],
  ["metrics", "Metrics"],
  ["breakdown", "Breakdown"],
  ["flame", "Flame graph"],
] as const;

export type Tab = (typeof TABS)[number][0];

/** From, to. */
export type Range = [number, number];

/** Which requests are meant; all that are set must hold. */
export interface Selection {
  /** When they began, in microseconds since the Unix epoch. */
  time: Range | null;
  /** How long they took, in nanoseconds. */
  took: Range | null;
  /** The identity of a node of the call flow that counts them. */
  step: string;
  /** The `word` of their finding. */
  answer: string;
  /** What was typed into the filter. */
  find: string;
}

export interface View {
  selection: Selection;
  tab: Tab;
  /** The column that sorts the table; with a `-` in front the largest come first. "" for what was slow or
   * failed first. */
  sort: string;
  /** The service that is open in the chart; "" for what fits, "*" for all, "-" for none. */
  open: string;
  /** The request whose timeline is shown. */
  request: string;
  /** The request that it is compared with. */
  beside: string;
  /** Whether the functions that ran are shown in the place of waits. */
  recorded: boolean;
  /** Whether concurrent requests are shown, in a lane per process. */
  lanes: boolean;
  /** Whether a request is shown as a sequence diagram instead of a waterfall. */
  sequence: boolean;
  /** The attribute of the breakdown; "" for the default. */
  by: string;
  /** What the selection is compared with; `null` for all other requests. */
  against: Selection | null;
}

export const EVERYTHING: Selection = { time: null, took: null, step: "", answer: "", find: "" };

export const START: View = {
  selection: EVERYTHING,
  tab: "overview",
  sort: "",
  open: "",
  request: "",
  beside: "",
  recorded: false,
  lanes: false,
  sequence: false,
  by: "",
  against: null,
};

export function isEverything(selection: Selection): boolean {
  const { time, took, step, answer, find } = selection;
  return !time && !took && !step && !answer && !find.trim();
}

export function writeAddress(view: View): string {
  const words = new URLSearchParams();
  const put = (key: string, value: string) => {
    if (value) words.set(key, value);
  };
  putSelection(put, view.selection, "");
  if (view.tab !== START.tab) put("tab", view.tab);
  if (view.sort !== START.sort) put("sort", view.sort);
  put("open", view.open);
  put("request", view.request);
  put("beside", view.beside);
  put("recorded", view.recorded ? "1" : "");
  put("lanes", view.lanes ? "1" : "");
  put("sequence", view.sequence ? "1" : "");
  put("by", view.by);
  if (view.against) {
    put("against", "1");
    putSelection(put, view.against, "against-");
  }
  return words.toString();
}

function putSelection(
  put: (key: string, value: string) => void,
  { time, took, step, answer, find }: Selection,
  prefix: string,
) {
  if (time) put(`${prefix}time`, time.map(Math.round).join("-"));
  if (took) put(`${prefix}took`, took.map(Math.round).join("-"));
  put(`${prefix}step`, step);
  put(`${prefix}answer`, answer);
  put(`${prefix}find`, find.trim());
}

export function readAddress(text: string): View {
  const words = new URLSearchParams(text.replace(/^#/, ""));
  const word = (key: string) => words.get(key) ?? "";
  const tab = word("tab");
  return {
    selection: readSelection(word, ""),
    tab: TABS.find(([name]) => name === tab)?.[0] ?? START.tab,
    sort: word("sort") || START.sort,
    open: word("open"),
    request: word("request"),
    beside: word("beside"),
    recorded: words.has("recorded"),
    lanes: words.has("lanes"),
    sequence: words.has("sequence"),
    by: word("by"),
    against: words.has("against") ? readSelection(word, "against-") : null,
  };
}

function readSelection(word: (key: string) => string, prefix: string): Selection {
  return {
    time: readRange(word(`${prefix}time`)),
    took: readRange(word(`${prefix}took`)),
    step: word(`${prefix}step`),
    answer: word(`${prefix}answer`),
    find: word(`${prefix}find`),
  };
}

function readRange(text: string): Range | null {
  const parts = /^(\d+)-(\d+)$/.exec(text);
  if (!parts) return null;
  const [from, to] = [Number(parts[1]), Number(parts[2])];
  return from <= to ? [from, to] : null;
}
