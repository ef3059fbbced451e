/** One incident in full: its cause, the table of what changed with a plot for each row, and advice. */

import { useState } from "preact/hooks";
import type { Incident, Row } from "./data.ts";
import { type Members, RowPlot, TimeAxis } from "./plot.tsx";

export function withArrows(text: string): string {
  return text.replaceAll(" <-> ", " ↔ ").replaceAll(" -> ", " → ");
}

/** A sentence whose parts between backticks are code. */
export function Sentence({ text }: { text: string }) {
  const parts = withArrows(text).split("`");
  return (
    <>{parts.map((part, index) => (index % 2 === 1 ? <code key={part}>{part}</code> : part))}</>
  );
}

/** A query with each side of a quotient on a line of its own. */
function Query({ text }: { text: string }) {
  return <code class="query">{text.replace(" / ", "\n/ ")}</code>;
}

function ChangeRow({ row, incident, members }: { row: Row; incident: Incident; members: Members }) {
  const [signal, member, before, during] = row.cells;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <tr class={row.isCause ? "cause" : ""}>
        <td>
          <details onToggle={(event) => setOpen(event.currentTarget.open)}>
            <summary title="Show its PromQL">{signal}</summary>
          </details>
          {row.remark && <small>{row.remark}</small>}
        </td>
        <td>{member}</td>
        <td class="number">{before}</td>
        <td class="number">{during}</td>
        <td class="plot">
          {row.plot && <RowPlot plot={row.plot} incident={incident} members={members} />}
        </td>
      </tr>
      {isOpen && (
        <tr>
          <td colSpan={5}>
            <Query text={row.query} />
          </td>
        </tr>
      )}
    </>
  );
}

export function Details({ incident, members }: { incident: Incident; members: Members }) {
  const query = incident.rows[0]?.query;
  return (
    <section class="details" aria-label="The chosen incident">
      <h2>
        <span class="label">{incident.label}</span> {withArrows(incident.headline)}
      </h2>
      <p class="quiet">
        {incident.confidence} · from {incident.cells[0]} UTC for {incident.cells[1]}
        {incident.isOngoing && <strong class="ongoing"> · ongoing</strong>}
      </p>
      <ul class="advice">
        {incident.help.map((text) => (
          <li key={text}>
            <b>help:</b> <Sentence text={text} />
          </li>
        ))}
      </ul>
      <table class="changes">
        <thead>
          <tr>
            <th>what changed</th>
            <th>member</th>
            <th class="number">before</th>
            <th class="number">during</th>
            <td class="plot">
              <TimeAxis period={incident.plotted} most={3} />
            </td>
          </tr>
        </thead>
        <tbody>
          {incident.rows.map((row) => (
            <ChangeRow
              key={row.cells[0] + row.cells[1]}
              row={row}
              incident={incident}
              members={members}
            />
          ))}
        </tbody>
      </table>
      {query && (
        <p>
          <b>PromQL:</b> <Query text={query} />
          <small>Click the name of a row for its query.</small>
        </p>
      )}
      <Notes notes={incident.notes} />
    </section>
  );
}

export function Notes({ notes }: { notes: string[] }) {
  return (
    <ul class="notes">
      {notes.map((text) => (
        <li key={text}>
          <Sentence text={text} />
        </li>
      ))}
    </ul>
  );
}
