/** The call tree, with a checkbox for each call. Its keys are those of the ARIA pattern "Tree View". */

import { Fragment } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { count, duration } from "../units.ts";
import { isBelow, key, type Path, type Row, type View } from "./data.ts";
import type { Editor } from "./editor.ts";
import { Toggle } from "./field.tsx";

const INDENT_PX = 12;

/** A row with its indentation, and the conditions that begin above it. */
interface Line {
  row: Row;
  level: number;
  /** The number of its conditions that the sibling before it has too. */
  shared: number;
}

/** Leaves out the minor rows that are neither drawn nor on the way to the selected one. */
function visibleLines(rows: Row[], selected: Path | undefined, showsMinor: boolean): Line[] {
  const lines: Line[] = [];
  const open: Line[] = [];
  for (const row of rows) {
    const depth = row.path.length - 1;
    const caller = open[depth - 1];
    const leadsToSelected = selected && isBelow([...selected, 0], row.path);
    const isWanted = showsMinor || !row.is_minor || row.presence !== "absent" || leadsToSelected;
    if (!isWanted || (depth > 0 && !(caller && isBelow(row.path, caller.row.path)))) continue;

    const before = open[depth]?.row.conditions ?? [];
    const differs = row.conditions.findIndex((condition, at) => condition !== before[at]);
    const line = {
      row,
      level: (caller ? caller.level + 1 : 0) + row.conditions.length,
      shared: differs < 0 ? row.conditions.length : differs,
    };
    open.splice(depth, open.length, line);
    lines.push(line);
  }
  return lines;
}

export function Tree({ editor, view }: { editor: Editor; view: View }) {
  const [showsMinor, setShowsMinor] = useState(false);
  const [focused, setFocused] = useState<string | null>(null);
  const element = useRef<HTMLDivElement>(null);

  const selected = view.selected && key(view.selected.path);
  const lines = visibleLines(view.rows, view.selected?.path, showsMinor);
  const keys = lines.map((line) => key(line.row.path));
  const tabStop = [focused, selected].find((own) => own && keys.includes(own)) ?? keys[0];

  const item = (own: string | null | undefined) =>
    element.current?.querySelector<HTMLElement>(`[data-path="${own}"]`);
  useEffect(() => {
    setFocused(null);
    item(selected)?.scrollIntoView({ block: "nearest" });
  }, [selected]);

  const onKeyDown = (event: KeyboardEvent, row: Row, position: number) => {
    const focus = (own: string | undefined) => item(own)?.focus();
    const actions: Record<string, () => unknown> = {
      ArrowDown: () => focus(keys[position + 1]),
      ArrowUp: () => focus(keys[position - 1]),
      Home: () => focus(keys[0]),
      End: () => focus(keys.at(-1)),
      ArrowRight: () =>
        row.is_expanded ? focus(keys[position + 1]) : editor.setOpen(row.path, true),
      ArrowLeft: () =>
        row.is_expanded ? editor.setOpen(row.path, false) : focus(key(row.path.slice(0, -1))),
      Enter: () => editor.select(row.path),
      " ": () => toggle(editor, row),
    };
    const action = actions[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    action();
  };

  return (
    <>
      <div class="tools">
        <button type="button" onClick={() => editor.clear()}>
          Untick all
        </button>
        {view.rows.some((row) => row.is_minor) && (
          <Toggle
            label="Minor calls and fields"
            isOn={showsMinor}
            set={(it) => void setShowsMinor(it)}
          />
        )}
      </div>
      <div class="tree" role="tree" aria-label="Call tree" ref={element}>
        {lines.map((line, position) => (
          <Fragment key={keys[position]}>
            <Conditions line={line} />
            <div
              role="treeitem"
              class={line.row.is_minor ? "minor" : undefined}
              data-path={keys[position]}
              style={{ paddingLeft: `${line.level * INDENT_PX}px` }}
              tabIndex={keys[position] === tabStop ? 0 : -1}
              aria-description={line.row.conditions.join(", ") || undefined}
              aria-level={line.row.path.length}
              aria-selected={keys[position] === selected}
              aria-expanded={line.row.has_callees ? line.row.is_expanded : undefined}
              onFocus={() => setFocused(keys[position] ?? null)}
              onKeyDown={(event) => onKeyDown(event, line.row, position)}
              onClick={() => editor.select(line.row.path)}
            >
              <RowContent editor={editor} row={line.row} />
            </div>
          </Fragment>
        ))}
      </div>
    </>
  );
}

async function toggle(editor: Editor, { path, presence, is_fixed }: Row) {
  if (is_fixed) return;
  await editor.pick(path, presence === "drawn" ? "absent" : "drawn");
}

/** The description of the row has them too, for a screen reader. */
function Conditions({ line: { row, level, shared } }: { line: Line }) {
  const first = level - row.conditions.length + shared;
  return (
    <>
      {row.conditions.slice(shared).map((condition, at) => (
        <div
          key={condition}
          class="condition"
          aria-hidden="true"
          title={condition}
          style={{ paddingLeft: `${(first + at) * INDENT_PX}px` }}
        >
          {condition}
        </div>
      ))}
    </>
  );
}

function RowContent({ editor, row }: { editor: Editor; row: Row }) {
  const [wanted, setWanted] = useState<boolean | null>(null);

  const tick = async (event: MouseEvent) => {
    event.stopPropagation();
    setWanted(row.presence !== "drawn");
    await toggle(editor, row);
    setWanted(null);
  };
  const open = (event: MouseEvent) => {
    event.stopPropagation();
    editor.setOpen(row.path, !row.is_expanded);
  };

  const details = [...row.remarks];
  if (row.figures)
    details.unshift(`${count(row.figures.calls)}× ${duration(row.figures.median_ns)}`);
  if (!row.is_expanded && row.callee_count > 0) details.unshift(`+${row.callee_count}`);
  return (
    <>
      <button
        type="button"
        class="arrow"
        tabIndex={-1}
        disabled={!row.has_callees}
        aria-label={`${row.is_expanded ? "Close" : "Open"} ${row.title}`}
        onClick={open}
      >
        {row.is_expanded ? "▾" : "▸"}
      </button>
      <input
        type="checkbox"
        tabIndex={-1}
        aria-label={row.title}
        checked={wanted ?? row.presence === "drawn"}
        indeterminate={wanted === null && row.presence === "folded"}
        disabled={row.is_fixed}
        onClick={tick}
      />
      <span class="name">{row.title}</span>
      <span class="quiet">{details.join(" · ")}</span>
    </>
  );
}
