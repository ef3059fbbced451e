/** A short table that sorts by any column. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "./units.ts";

/** Rows beyond this many are only counted. */
const MAX_ROWS = 200;

export interface Field<Row> {
  title: string;
  /** What it sorts by. */
  value: (row: Row) => number | string;
  cell: (row: Row) => ComponentChildren;
}

interface Props<Row> {
  rows: Row[];
  /** The first names the row; the others are numbers. */
  fields: Field<Row>[];
  /** The title of the field that sorts at first, descending. */
  initial: string;
}

export function Sortable<Row>({ rows, fields, initial }: Props<Row>) {
  const [[title, sign], setOrder] = useState<[string, number]>([initial, -1]);
  const value = fields.find((field) => field.title === title)?.value ?? (() => 0);
  const sorted = rows
    .slice()
    .sort((a, b) => sign * (Number(value(a) > value(b)) - Number(value(a) < value(b))));
  return (
    <table class="sortable">
      <thead>
        <tr>
          {fields.map((field, index) => (
            <th
              key={field.title}
              scope="col"
              class={index > 0 ? "number" : ""}
              aria-sort={field.title !== title ? "none" : sign < 0 ? "descending" : "ascending"}
            >
              <button
                type="button"
                onClick={() => setOrder([field.title, field.title === title ? -sign : -1])}
              >
                {field.title}
                {field.title === title && (sign < 0 ? " ↓" : " ↑")}
              </button>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {sorted.slice(0, MAX_ROWS).map((row, place) => (
          <tr key={place}>
            {fields.map((field, index) => (
              <td key={field.title} class={index > 0 ? "number" : ""}>
                {field.cell(row)}
              </td>
            ))}
          </tr>
        ))}
        {rows.length > MAX_ROWS && (
          <tr>
            <td colSpan={fields.length}>{count(rows.length - MAX_ROWS)} more</td>
          </tr>
        )}
      </tbody>
    </table>
  );
}
