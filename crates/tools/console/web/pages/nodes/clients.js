// The clients of the nodes: the busiest ones, and connections by library.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { byteRate, count, rate, UNKNOWN } from "../../lib/units.js";
import { section } from "../../parts/page.js";
import { table } from "../../parts/table.js";
import { Name } from "../../parts/text.js";

/** @typedef {import("../../api").ClientUsage} ClientUsage */

const REFRESH_MS = 5000;

/** @param {string | null} name */
const nameOf = (name) => (name ? use(Name, { name }) : UNKNOWN);

/** Other Kafka clusters have no such data, and not all users may read it. */
export function Clients() {
  const { value } = /** @type {import("../../lib/data.js").Data<import("../../api").Clients>} */ (useOnce("/clients", REFRESH_MS));
  if (!value) return null;
  const omitted = value.omitted > 0 ? ` ${count(value.omitted)} with less traffic are not shown.` : "";
  return [
    section("Connections by library", libraries(value.libraries)),
    section("Busiest clients", busiest(value.busiest), `Averages of the last one to two minutes, for each node.${omitted}`),
  ];
}

/** @param {import("../../api").Clients["libraries"]} rows */
function libraries(rows) {
  return table({
    label: "Connections by library",
    rows,
    id: ([library]) => library ?? "",
    columns: [
      { title: "LIBRARY", cell: ([library]) => nameOf(library) },
      { title: "CONNECTIONS", width: 128, number: true, cell: ([, connections]) => count(connections) },
    ],
  });
}

/** @param {ClientUsage[]} rows */
function busiest(rows) {
  return table({
    label: "Busiest clients",
    rows,
    id: (row) => JSON.stringify([row.node, row.client_id, row.principal, row.host, row.software]),
    columns: [
      { title: "CLIENT", cell: (row) => (row.client_id === null ? el("span", { class: "quiet" }, "Other clients") : nameOf(row.client_id)) },
      { title: "USER", from: 1100, cell: (row) => nameOf(row.principal) },
      { title: "ADDRESS", code: true, from: 720, cell: (row) => row.host ?? UNKNOWN },
      { title: "NODE", width: 64, number: true, from: 720, cell: (row) => String(row.node) },
      { title: "REQUESTS", width: 96, number: true, from: 720, cell: (row) => rate(row.request_rate) },
      { title: "IN", width: 96, number: true, cell: (row) => byteRate(row.received_rate) },
      { title: "OUT", width: 96, number: true, cell: (row) => byteRate(row.sent_rate) },
      { title: "FROM DISK", width: 104, number: true, from: 1100, cell: (row) => byteRate(row.segment_rate) },
      { title: "ERRORS", width: 80, number: true, from: 1100, cell: (row) => count(row.errors) },
      { title: "THROTTLED", width: 104, number: true, from: 1100, cell: (row) => `${Math.round(100 * row.throttled)} %` },
    ],
  });
}
