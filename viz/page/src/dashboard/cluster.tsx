/** One cluster: its overview, the list of its incidents, and the chosen one in full. */

import { useState } from "preact/hooks";
import type { Cluster, Incident, Period } from "./data.ts";
import { Details, Notes, withArrows } from "./incident.tsx";
import { lineClass, type Members, Overview } from "./plot.tsx";

/** The columns of the list that have figures. */
const NUMBERS = [1, 3];

/** Finds an incident in newer data, where its period may have grown or moved by a step. */
function sameAs(known: Incident, incidents: Incident[]): Incident | undefined {
  const overlap = ({ period }: Incident) =>
    Math.min(period[1], known.period[1]) - Math.max(period[0], known.period[0]);
  const alike = incidents.filter((other) => other.label === known.label && overlap(other) > 0);
  return alike.find((other) => other.cells[4] === known.cells[4]) ?? alike[0];
}

/** Returns the incident that the address links to, as `#at=2026-03-01T14:02:00Z&label=disk_sync`. */
function linked(incidents: Incident[]): Incident | null {
  const link = new URLSearchParams(location.hash.slice(1));
  const time = Date.parse(link.get("at") ?? "");
  const isLinked = ({ period, label }: Incident) =>
    label === link.get("label") && period[0] <= time && time <= period[1];
  return incidents.find(isLinked) ?? null;
}

/** Puts an incident into the address. Its middle stays within it if its edges move by a step. */
function link({ period, label }: Incident): void {
  const middle = new Date((period[0] + period[1]) / 2).toISOString().slice(0, 19);
  history.replaceState(null, "", `#at=${middle}Z&label=${label}`);
}

function Legend({ members }: { members: Members }) {
  return (
    <ul class="legend">
      {members.all.map((member) => (
        <li key={member}>
          <svg aria-hidden="true">
            <path class={lineClass(member, members)} d="M0 6H24" />
          </svg>
          {member}
        </li>
      ))}
    </ul>
  );
}

interface ListProps {
  cluster: Cluster;
  chosen: Incident | undefined;
  onChoose: (incident: Incident) => void;
}

function List({ cluster, chosen, onChoose }: ListProps) {
  const align = (column: number) => (NUMBERS.includes(column) ? "number" : "");
  return (
    <table class="incidents">
      <thead>
        <tr>
          {cluster.columns.map((title, column) => (
            <th key={title} class={align(column)}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {cluster.incidents.map((incident) => (
          <tr
            key={incident.period[0] + incident.headline}
            class={incident === chosen ? "chosen" : ""}
            onClick={() => onChoose(incident)}
          >
            {incident.cells.map((cell, column) => (
              <td key={cluster.columns[column]} class={align(column)}>
                {column === 0 ? (
                  <button type="button" aria-pressed={incident === chosen}>
                    {cell}
                  </button>
                ) : (
                  withArrows(cell)
                )}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function ClusterView({
  cluster,
  onSelect,
}: {
  cluster: Cluster;
  onSelect: ((period: Period) => void) | null;
}) {
  // Until the reader chooses an incident, the page follows the most urgent one.
  const [clicked, setClicked] = useState(() => linked(cluster.incidents));
  const choose = (incident: Incident) => {
    setClicked(incident);
    link(incident);
  };
  const { incidents, plot } = cluster;
  const own = clicked && (incidents.includes(clicked) ? clicked : sameAs(clicked, incidents));
  const chosen = own ?? incidents[0];

  // If all members are at fault, orange tells nothing, and their own colors tell them apart.
  const atFault = chosen?.atFault ?? [];
  const isAll = cluster.members.every((member) => atFault.includes(member));
  const members = { all: cluster.members, atFault: isAll ? [] : atFault };

  return (
    <article>
      <h2 class="summary">{withArrows(cluster.summary.join(" · "))}</h2>
      {plot && (
        <>
          <div class="caption">
            <span class="quiet">
              {plot.name}, log scale, UTC. Click an incident
              {onSelect && ", or drag to analyze a period"}.
            </span>
            <Legend members={members} />
          </div>
          <Overview
            plot={plot}
            failures={cluster.failures}
            blind={cluster.blind}
            period={cluster.period}
            members={members}
            incidents={incidents}
            chosen={chosen}
            onChoose={choose}
            onSelect={onSelect}
          />
        </>
      )}
      <div class="panes">
        <section aria-label="Incidents">
          {chosen ? (
            <List cluster={cluster} chosen={chosen} onChoose={choose} />
          ) : (
            <p>No incident in this period.</p>
          )}
          <Notes notes={cluster.notes} />
        </section>
        {chosen && <Details incident={chosen} members={members} />}
      </div>
    </article>
  );
}
