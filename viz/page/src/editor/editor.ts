/** Sends what the author does to the command, one request after the other, and keeps the last answer. */

import {
  type Action,
  type Edit,
  isBelow,
  key,
  type Match,
  type Path,
  type Presence,
  type Refusal,
  type TreeState,
  type View,
} from "./data.ts";

/** The statuses with which another process on the same port, or a stopping one, answers. */
const GONE = [401, 403, 404, 405, 503];

class Stopped extends Error {}

export class Editor {
  view: View | null = null;
  refusal: Refusal | null = null;
  isStopped = false;
  /** The number of requests without an answer. */
  pending = 0;
  /** Whether a field has text that the command has not been sent. */
  isTyping = false;
  /** The labels of the fields that hold a text which the recipe has refused. */
  refusedFields = new Set<string>();
  onChange = () => {};

  private tree: TreeState = { open: [], closed: [], selected: null };
  private last: Promise<unknown> = Promise.resolve();

  /** Whether closing the tab now could lose an edit. */
  get hasUnsavedEdits(): boolean {
    return (
      this.isTyping ||
      this.refusedFields.size > 0 ||
      this.pending > 0 ||
      Boolean(this.view?.recipe.has_edits)
    );
  }

  /** Whether the author has selected a step that the view does not show yet. */
  get isSelecting(): boolean {
    const [wanted, shown] = [this.tree.selected, this.view?.selected?.path];
    return this.pending > 0 && key(wanted ?? []) !== key(shown ?? []);
  }

  /** Resolves to whether the action was carried out. A function gives it once the earlier ones are. */
  act(action: Action | (() => Action)): Promise<boolean> {
    return this.enqueue(false, async () => {
      const sent = typeof action === "function" ? action() : action;
      const body = { kind: "act", action: sent, tree: this.tree };
      const answer = await post<{ view: View; refusal: Refusal | null }>(body);

      // A refusal stays until the author tries something else, and not only until the next click.
      this.view = answer.view;
      if (sent.kind !== "show") this.refusal = answer.refusal;
      return answer.refusal === null;
    });
  }

  edit(edit: Edit): Promise<boolean> {
    return this.act({ kind: "edit", edit });
  }

  /** A field sends its text when it loses the focus, so a refusal of that must not pass for a save. */
  async save() {
    const wasRefused = this.refusal;
    if (document.activeElement instanceof HTMLElement && this.isTyping)
      document.activeElement.blur();
    await this.last;
    if (this.refusal && this.refusal !== wasRefused) return;

    const [field] = this.refusedFields;
    if (field !== undefined) {
      const message = `Nothing was saved: “${field}” has a text that was refused. Correct it, or press Escape there.`;
      this.refusal = { message, is_changed_on_disk: false };
      return this.onChange();
    }

    await this.act(() => ({ kind: "save", text: this.view?.recipe.text ?? "" }));
  }

  search(text: string): Promise<Match[]> {
    return this.enqueue([], () => post<Match[]>({ kind: "search", text }));
  }

  /** Ticks or unticks a step, and selects it. */
  pick(path: Path, presence: Presence): Promise<boolean> {
    const others = (paths: Path[]) => paths.filter((own) => key(own) !== key(path));
    this.tree = { open: others(this.tree.open), closed: others(this.tree.closed), selected: path };
    return this.edit({ kind: "pick", path, presence });
  }

  clear(): Promise<boolean> {
    this.tree = { open: [], closed: [], selected: null };
    return this.edit({ kind: "clear" });
  }

  select(path: Path): Promise<boolean> {
    this.tree = { ...this.tree, selected: path };
    return this.act({ kind: "show" });
  }

  /** Selects a step, and lists its callees. */
  reveal(path: Path): Promise<boolean> {
    this.tree = { ...this.tree, selected: path };
    return this.setOpen(path, true);
  }

  setOpen(path: Path, isOpen: boolean): Promise<boolean> {
    const { open, closed, selected } = this.tree;
    const others = (paths: Path[]) => paths.filter((own) => key(own) !== key(path));
    const isSelectionHidden = !isOpen && selected !== null && isBelow(selected, path);
    this.tree = {
      open: isOpen ? [...others(open), path] : others(open),
      closed: isOpen ? others(closed) : [...others(closed), path],
      selected: isSelectionHidden ? path : selected,
    };
    return this.act({ kind: "show" });
  }

  private enqueue<T>(fallback: T, request: () => Promise<T>): Promise<T> {
    const run = async () => {
      try {
        const result = await request();
        this.isStopped = false;
        return result;
      } catch (error) {
        this.isStopped = error instanceof Stopped;
        const message = error instanceof Error ? error.message : String(error);
        this.refusal = this.isStopped ? null : { message, is_changed_on_disk: false };
        return fallback;
      } finally {
        this.pending -= 1;
        this.onChange();
      }
    };

    this.pending += 1;
    this.onChange();
    const result = this.last.then(run);
    this.last = result;
    return result;
  }
}

/** The address of the page has the token. */
async function post<T>(body: object): Promise<T> {
  const request = { method: "POST", body: JSON.stringify(body), referrerPolicy: "origin" as const };
  const response = await fetch(`/api/editor${location.search}`, request).catch(() => null);
  if (!response || GONE.includes(response.status)) throw new Stopped();
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}
