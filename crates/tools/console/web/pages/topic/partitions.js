// The partitions of a topic.

import { el, use } from "../../lib/element.js";
import { path } from "../../lib/route.js";
import { bytes, count, rate } from "../../lib/units.js";
import { table } from "../../parts/table.js";
import { RowLink } from "../../parts/text.js";

/** @typedef {import("../../api").PartitionRow} PartitionRow */

/** @param {{ detail: import("../../api").TopicDetail }} properties */
export function Partitions({ detail }) {
  const { topic, partitions, partition_count: total } = detail;
  /** @type {import("../../parts/table.js").Column<PartitionRow>[]} */
  const columns = [
    {
      title: "PARTITION",
      width: 108,
      cell: (row) => use(RowLink, { href: path("topics", topic, row.partition), name: String(row.partition) }),
    },
    { title: "LEADER", width: 88, number: true, cell: leader },
    { title: "REPLICAS", width: 112, from: 720, cell: (row) => row.replicas.join(", ") },
    { title: "IN SYNC", width: 184, from: 720, cell: inSync },
    { title: "START OFFSET", number: true, from: 1100, cell: (row) => count(row.start) },
    { title: "END OFFSET", number: true, cell: (row) => count(row.end) },
    {
      title: "RECORDS",
      number: true,
      from: 1100,
      cell: (row) => count(row.start === null || row.end === null ? null : row.end - row.start),
    },
    { title: "SIZE", width: 96, number: true, from: 720, cell: (row) => bytes(row.size_bytes) },
    { title: "RECORDS IN", width: 112, number: true, from: 720, cell: (row) => rate(row.records_in) },
  ];
  return [
    partitions.length < total &&
      el("p", { class: "quiet" }, `The first ${count(partitions.length)} of ${count(total)} partitions.`),
    table({ label: "Partitions", columns, rows: partitions, id: (row) => row.partition }),
  ];
}

/** @param {PartitionRow} row */
function leader(row) {
  return row.leader === null ? el("span", { class: "bad" }, "! none") : String(row.leader);
}

/** @param {PartitionRow} row */
function inSync({ leader: node, replicas, in_sync: synced }) {
  if (node === null) return el("span", { class: "bad" }, `! 0 of ${replicas.length}`);
  const missing = replicas.filter((replica) => !synced.includes(replica));
  const text = `${replicas.length - missing.length} of ${replicas.length}`;
  return missing.length === 0 ? text : el("span", { class: "warn" }, `! ${text}, without ${missing.join(", ")}`);
}
