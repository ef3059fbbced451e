/** The state of the page, in one place: what is known, and what is looked at. */

import {
  isEverything,
  readAddress,
  type Selection,
  START,
  type View,
  writeAddress,
} from "./address.ts";
import type { Chart, Overview, Work } from "./data.ts";
import { isSameId, terms } from "./filter.ts";
import { answersOf, findingOf, type Selected, type Subject, select, subject } from "./selection.ts";
import type { Everything, Source } from "./source.ts";
import { count } from "./units.ts";
import { Index } from "./values.ts";

/** How often a live page asks, at most; while nobody sees it, only its title tells. */
const TURN_MS = 1000;
const HIDDEN_TURN_MS = 10_000;
const NOTHING: Selected = {
  rows: new Uint32Array(),
  fault: null,
  needsWork: false,
  needsValues: false,
};

interface Found {
  words: string;
  work: Work | null;
  values: Index | null;
  chart: Chart | null | undefined;
  value: Selected;
}

export class Store {
  view: View = START;
  data: Overview | null = null;
  work: Work | null = null;
  /** What the filter looks through; asked for when it does. */
  values: Index | null = null;
  fault: string | null = null;
  isPaused = false;
  /** How far the list of requests was scrolled when one was opened. */
  scrolled = 0;

  private readonly listeners = new Set<() => void>();
  private readonly found = new Map<string, Found>();
  private readonly charts = new Map<string, { version: number; chart?: Chart | null }>();
  private isAsking = false;
  /** Whether the last change was a letter in the filter. */
  private isTyping = false;
  /** Whether the browser is on its way back, which takes a moment. */
  private isLeaving = false;

  constructor(readonly source: Source) {
    if (!location.hash && source.savedView) history.replaceState(null, "", `#${source.savedView}`);
    this.view = readAddress(location.hash);
    addEventListener("popstate", () => {
      if (this.isLeaving) {
        this.isLeaving = false;
        return this.settle();
      }
      this.isTyping = false;
      this.view = readAddress(location.hash);
      this.tell();
    });
  }

  listen(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  tell() {
    for (const listener of this.listeners) listener();
  }

  /** Looks at something else. A step that one would want to take back is a step of the browser's
   * history; a further letter and going on to the next request are not. */
  go(change: Partial<View>, isStep = true) {
    const next = { ...this.view, ...change };
    const [before, after] = [writeAddress(this.view), writeAddress(next)];
    this.view = next;
    this.isTyping = false;
    // What has failed is asked for again if this view needs it.
    if (this.data && !this.isLive()) this.fault = null;
    // Such as a space at the end of the filter; what changes on the way back is written when it has ended.
    if (before === after || this.isLeaving) return this.tell();
    const url = `${location.pathname}${location.search}${after ? `#${after}` : ""}`;
    if (isStep) history.pushState({ before }, "", url);
    else history.replaceState(history.state, "", url);
    this.tell();
  }

  /** Closes what is open: a step back, if it was opened by one, so that the browser's way back leads on to
   * what was before and not to what was just closed. */
  close(change: Partial<View>) {
    this.view = { ...this.view, ...change };
    this.tell();
    this.settle();
  }

  /** Makes the address say what is looked at. */
  private settle() {
    const before = writeAddress(readAddress(location.hash));
    const after = writeAddress(this.view);
    if (this.isLeaving || before === after) return;
    if (history.state?.before === after) {
      this.isLeaving = true;
      history.back();
    } else {
      const url = `${location.pathname}${location.search}${after ? `#${after}` : ""}`;
      history.pushState({ before }, "", url);
    }
  }

  select(change: Partial<Selection>, isStep = true) {
    const selection = { ...this.view.selection, ...change };
    this.go({ selection, request: "", beside: "" }, isStep);
  }

  /** What is typed is one step, however many letters it has. */
  type(find: string) {
    const { selection, tab } = this.view;
    const shown = { tab: tab === "overview" ? "requests" : tab, request: "", beside: "" } as const;
    this.go({ selection: { ...selection, find }, ...shown }, !this.isTyping);
    this.isTyping = true;
  }

  /** A file keeps the counts of the live page that it was saved from, and does not change. */
  isLive(): boolean {
    return this.data?.live !== undefined && !this.source.isFile;
  }

  /** Adds a word to the filter, or takes it away. */
  toggle(word: string) {
    const known = terms(this.view.selection.find);
    const others = known.filter((it) => it !== word);
    this.select({ find: (others.length < known.length ? others : [...known, word]).join(" ") });
  }

  async open() {
    try {
      this.data = await this.source.overview();
      const { id } = this.data.rows;
      // Whoever opens one trace wants to see it.
      if (id.length === 1 && !this.isLive()) this.go({ request: id[0] ?? "" }, false);
      this.tell();
      // The first picture does not wait for it.
      const work = await this.source.work();
      if (work.version === this.data?.version) this.work = work;
    } catch (error) {
      this.fail(error);
    }
    this.tell();
    if (this.isLive()) this.follow();
  }

  fail(error: unknown) {
    this.fault = error instanceof Error ? error.message : String(error);
    this.tell();
  }

  /** Stops a live page, or lets it go on. */
  async pause() {
    this.isPaused = !this.isPaused;
    this.tell();
    // What it is stopped at can still be searched.
    if (this.isPaused && !this.values) await this.refresh(true);
  }

  /** Looks for what has come since, as often as that takes little of the time. */
  private async follow() {
    let pause_ms = TURN_MS;
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, pause_ms));
      if (this.isPaused) continue;
      const began = performance.now();
      await this.refresh(this.rows().needsValues);
      const turn_ms = document.hidden ? HIDDEN_TURN_MS : TURN_MS;
      pause_ms = Math.max(turn_ms, 10 * (performance.now() - began));
    }
  }

  private async refresh(hasValues: boolean) {
    const isKnown = !hasValues || this.values !== null;
    try {
      const version = isKnown ? (this.data?.version ?? null) : null;
      const all = await this.source.everything(version, hasValues);
      const hasRecovered = this.fault !== null;
      this.fault = null;
      if (all) this.takeAll(all);
      else if (hasRecovered) this.tell();
    } catch (error) {
      this.fail(error);
    }
  }

  private takeAll({ overview, work, values }: Everything) {
    this.data = overview;
    this.work = work;
    this.values = values && new Index(values, overview.rows.id.length);
    this.tell();
  }

  /** Asks for what the filter needs. */
  private async ask() {
    if (this.isAsking || this.values || !this.data) return;
    this.isAsking = true;
    try {
      if (this.isLive()) await this.refresh(true);
      else this.values = new Index(await this.source.values(), this.data.rows.id.length);
      this.tell();
    } catch (error) {
      this.fail(error);
    }
    this.isAsking = false;
  }

  /** The selected rows; the same array for as long as nothing changes. */
  rows(): Selected {
    return this.find("selection", this.view.selection);
  }

  /** The index of the finding of the open request or of the selection; -1 if that has none. */
  finding(): number {
    const { data, view } = this;
    if (!data) return -1;
    if (view.request) return findingOf(data, [this.row(view.request)])[0];
    if (isEverything(view.selection)) return 0;

    const [chosen] = answersOf(data, view.selection.answer);
    return chosen ? data.answers.indexOf(chosen) : findingOf(data, this.rows().rows)[0];
  }

  /** The call flow; `undefined` at first, and the previous one while the next loads. */
  chart(): Chart | null | undefined {
    const { open } = this.view;
    const version = this.data?.version ?? 0;
    const known = this.charts.get(open) ?? { version: -1 };
    if (known.version !== version) {
      this.charts.set(open, Object.assign(known, { version }));
      const show = (chart: Chart | null) => {
        known.chart = chart;
        this.tell();
      };
      this.source.chart(open).then(show, (error) => this.fail(error));
    }
    return known.chart;
  }

  /** Whether the filter still waits for what it looks through. */
  isSearching(): boolean {
    if (!this.data) return true;
    const { needsWork, needsValues } = this.rows();
    const needsChart = this.view.selection.step !== "" && this.chart() === undefined;
    return needsChart || (needsWork && !this.work) || (needsValues && !this.values);
  }

  /** The number of selected requests as text, or an ellipsis until it is known. */
  selectedCount(): string {
    return this.isSearching() ? "…" : count(this.rows().rows.length);
  }

  /** The rows of any selection. */
  find(name: string, selection: Selection): Selected {
    const { data, work, values } = this;
    if (!data) return NOTHING;
    const known = this.found.get(name);
    const words = JSON.stringify([selection, data.version]);
    const chart = selection.step ? this.chart() : undefined;
    // What requests called and have is known a little later than the requests.
    const isSame =
      known?.words === words &&
      known.chart === chart &&
      (!known.value.needsWork || known.work === work) &&
      (!known.value.needsValues || known.values === values);
    if (known && isSame) return known.value;
    const value = select({ data, work, values }, selection, chart);
    this.found.set(name, { words, work, values, chart, value });
    if (value.needsValues) this.ask();
    return value;
  }

  subject(): Subject {
    if (!this.data) return { rows: new Uint32Array(), words: "" };
    return subject(this.data, this.view.selection, this.rows().rows);
  }

  /** The row of a request, by its id or the beginning of it; -1 if it is not there. */
  row(id: string): number {
    if (!id || !this.data) return -1;
    return this.data.rows.id.findIndex((known) => isSameId(known, id));
  }
}
