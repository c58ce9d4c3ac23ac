// The partitions of a group, and the states of the records of a share group.

import { el, use } from "../../lib/element.js";
import { isShare } from "../../lib/group.js";
import { path } from "../../lib/route.js";
import { bound, count, duration, UNKNOWN } from "../../lib/units.js";
import { table } from "../../parts/table.js";
import { RowLink } from "../../parts/text.js";

/** @typedef {import("../../api").GroupDetail} GroupDetail */
/** @typedef {import("../../parts/table.js").Column<import("../../api").GroupPartition>} Column */

/** @type {[field: keyof import("../../api").QueueCounts, label: string, meaning: string][]} */
const STATES = [
  ["waiting", "Waiting", "for a member"],
  ["in_flight", "In flight", "locked by members"],
  ["retried", "Retried", "unfinished after a failed attempt"],
  ["dead", "Dead", "given up since members began to read"],
];

/** @param {{ topic: string, partition: number }} row */
const nameOf = (row) => `${row.topic}-${row.partition}`;

/** @param {{ lag: number | null, behind_ms: number | null }} row */
export const behindCell = (row) => (row.lag === 0 ? UNKNOWN : duration(row.behind_ms));

/** @param {import("../../api").Queue} queue */
export function queueFigures({ total, lower_bounds: bounds }) {
  return el(
    "div",
    { class: "figures records", role: "group", "aria-label": "Records" },
    STATES.map(([field, label, meaning]) =>
      el(
        "div",
        { key: field, class: "figure" },
        el("span", { class: "label" }, label),
        el("strong", null, bound(total[field], bounds.includes(field))),
        el("span", { class: "label" }, meaning),
      ),
    ),
  );
}

/** @param {GroupDetail} detail */
export function partitions(detail) {
  const share = isShare(detail);
  /** @type {Column} */
  const readers = share
    ? { title: "MEMBERS", width: 96, number: true, from: 1400, cell: (row) => count(row.members) }
    : { title: "MEMBER", width: 200, from: 1100, cell: (row) => row.member ?? UNKNOWN };
  return table({
    label: "Partitions",
    rows: detail.partitions,
    id: nameOf,
    columns: [
      {
        title: "PARTITION",
        cell: (row) => use(RowLink, { href: path("topics", row.topic, row.partition), name: nameOf(row) }),
      },
      {
        title: share ? "START OFFSET" : "COMMITTED",
        width: 128,
        number: true,
        from: 720,
        cell: (row) => count(row.committed),
      },
      { title: "END OFFSET", width: 128, number: true, from: 720, cell: (row) => count(row.end) },
      { title: "LAG", width: 120, number: true, cell: (row) => count(row.lag) },
      { title: "BEHIND", width: 96, number: true, cell: behindCell },
      ...queueColumns(detail.queue),
      readers,
    ],
  });
}

/** @param {import("../../api").Queue | null} queue @returns {Column[]} */
function queueColumns(queue) {
  if (!queue) return [];
  const records = new Map(queue.partitions.map((row) => [nameOf(row), row.records]));
  return STATES.map(([field, label]) => ({
    title: label.toUpperCase(),
    width: 96,
    number: true,
    from: 1400,
    cell: (row) => count(records.get(nameOf(row))?.[field]),
  }));
}
