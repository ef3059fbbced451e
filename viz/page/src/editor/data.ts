/** What the command sends and takes. `src/cmd/draw/editor/` has the same types. */

/** A step's position among the roots, and then among the callees of each step on the way. */
export type Path = number[];
export type Presence = "drawn" | "folded" | "absent";
export type Switch = "indented" | "guards" | "comments" | "footer";

export interface Step {
  path: Path;
  title: string;
  presence: Presence;
  conditions: string[];
  remarks: string[];
  is_minor: boolean;
  is_fixed: boolean;
  callee_count: number;
  has_callees: boolean;
  definition: { file: string; line: number } | null;
  figures: { calls: number; total_ns: number; median_ns: number } | null;
}

export interface Row extends Step {
  is_expanded: boolean;
}

export interface Annotations {
  label: string;
  note: string;
  group: string;
  is_highlighted: boolean;
  quote: string | null;
  is_body_quoted: boolean | null;
  edges: { position: number; from: string; to: string; label: string }[];
}

export interface Listing {
  file: string;
  first_line: number;
  marked_line: number;
  lines: string[];
}

export interface SelectedStep extends Step {
  can_fold: boolean;
  annotations: Annotations | null;
  listings: Listing[];
}

export interface Chart {
  title: string;
  svg: string;
  size: [number, number] | null;
  boxes: { path: Path; title: string; rect: [number, number, number, number] }[];
  warnings: string[];
}

export interface Recipe {
  path: string;
  picture_path: string;
  text: string;
  is_on_disk: boolean;
  has_edits: boolean;
  can_undo: boolean;
  can_redo: boolean;
  switches: [Switch, boolean][];
  groups: string[];
}

export interface View {
  recipe: Recipe;
  chart: Chart;
  rows: Row[];
  selected: SelectedStep | null;
}

export interface Refusal {
  message: string;
  is_changed_on_disk: boolean;
}

export interface Match {
  title: string;
  routes: { path: Path; titles: string[] }[];
  has_more_routes: boolean;
}

export type Annotation =
  | { kind: "label" | "note" | "group" | "quote"; text: string }
  | { kind: "quote_body" | "highlight"; is_on: boolean }
  | { kind: "edge"; to: string; label: string };

export type Edit =
  | { kind: "pick"; path: Path; presence: Presence }
  | { kind: "clear" }
  | { kind: "annotate"; path: Path; annotation: Annotation }
  | { kind: "remove_edge"; position: number }
  | { kind: "title"; text: string }
  | { kind: "switch"; switch: Switch; is_on: boolean };

export type Action =
  | { kind: "show" | "undo" | "redo" | "reload" }
  | { kind: "edit"; edit: Edit }
  | { kind: "write" | "save"; text: string };

export interface TreeState {
  open: Path[];
  closed: Path[];
  selected: Path | null;
}

export function key(path: Path): string {
  return path.join(".");
}

export function isBelow(path: Path, above: Path): boolean {
  return path.length > above.length && above.every((position, depth) => path[depth] === position);
}
