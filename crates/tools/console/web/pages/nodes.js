// The nodes of the cluster.

import { useLive, useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { writable } from "../lib/session.js";
import { bytes, count, duration, latency, plural, UNKNOWN } from "../lib/units.js";
import { DrainNode } from "../dialogs/drain-node.js";
import { Rebalance } from "../dialogs/rebalance.js";
import { openDialog } from "../parts/dialog.js";
import { Head } from "../parts/page.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { Clients } from "./nodes/clients.js";
import { Moves } from "./nodes/moves.js";

/** @typedef {import("../api").NodeRow} NodeRow */

/** How often the nodes measure their disk times. */
const DISK_TIMES_MS = 10_000;

/** @param {import("../api").DiskTimes[]} disks @param {boolean} isAnyInactive @returns {import("../parts/table.js").Column<NodeRow>[]} */
const columns = (disks, isAnyInactive) => [
  { title: "NODE", width: 64, cell: (row) => use(RowLink, { href: `/configuration?node=${row.node}`, name: String(row.node) }) },
  { title: "STATE", width: isAnyInactive ? 160 : 72, cell: (row) => (row.active ? "Active" : el("span", { class: "bad" }, "! Does not respond")) },
  { title: "ADDRESS", code: true, cell: (row) => el("span", { class: "wrapped" }, row.address ?? UNKNOWN) },
  { title: "RACK", width: 64, from: 1100, cell: (row) => row.rack ?? UNKNOWN },
  { title: "VOTER", width: 68, from: 720, cell: (row) => (row.voter === null ? UNKNOWN : row.voter ? "Yes" : "No") },
  { title: "PARTITIONS", width: 104, number: true, from: 720, cell: (row) => count(row.partitions) },
  { title: "LEADS", width: 72, number: true, from: 720, cell: (row) => count(row.led) },
  { title: "SYNC P99", width: 96, number: true, from: 1100, cell: (row) => syncTime(disks.find((disk) => disk.node === row.node)) },
  { title: "STORED", width: 88, number: true, from: 1100, cell: (row) => bytes(row.size_bytes) },
  { title: "DISK FREE", width: 148, number: true, from: 1100, cell: diskFree },
  { title: "FULL IN", width: 88, number: true, from: 1100, cell: fullIn },
  { title: "ACTION", width: 72, from: 720, cell: drain },
];

export function Nodes() {
  const data = /** @type {import("../lib/data.js").Data<NodeRow[]>} */ (useLive("/nodes"));
  // Only the nodes of Chronik Stream measure them.
  const times = /** @type {import("../lib/data.js").Data<import("../api").LatencyDetail>} */ (useOnce("/latency", DISK_TIMES_MS));
  const inactive = data.value?.filter((node) => !node.active).length ?? 0;
  const state =
    inactive > 0 ? el("span", { class: "bad" }, `${plural(inactive, "node")} without response.`) : "All nodes are active.";
  const canRebalance = writable.value && (data.value?.length ?? 0) > 1;
  return [
    use(Head, { title: "Nodes", state: data.value && state, children: canRebalance && rebalanceButton() }),
    use(Moves, {}),
    whenLoaded(data, (rows) => table({ label: "Nodes", columns: columns(times.value?.disks ?? [], inactive > 0), rows, id: (row) => row.node })),
    use(Unchecked, { items: data.value?.[0]?.unchecked ?? [] }),
    use(Clients, {}),
  ];
}

function rebalanceButton() {
  return el("button", { onClick: () => openDialog(Rebalance, {}) }, "Rebalance");
}

/** @param {NodeRow} row */
function drain({ node, partitions }) {
  if (!writable.value || partitions === 0) return UNKNOWN;
  return el("button", { class: "link", "aria-label": `Drain node ${node}`, onClick: () => openDialog(DrainNode, { node }) }, "Drain");
}

/** @param {import("../api").DiskTimes | undefined} disk */
function syncTime(disk) {
  if (!disk || disk.sync_p99 === null) return UNKNOWN;
  const title = `Last ten seconds: half of the syncs took at most ${latency(disk.sync)}, 99 % of the writes ${latency(disk.write_p99)}`;
  return el("span", { title }, latency(disk.sync_p99));
}

/** @param {NodeRow} row */
function diskFree({ disk_free_bytes: free, disk_total_bytes: total }) {
  return free === null || total === null ? UNKNOWN : `${bytes(free)} of ${bytes(total)}`;
}

/** Later forecasts are not useful. */
const FORECAST_MAX_MS = 365 * 86_400_000;
const SOON_MS = 2 * 86_400_000;

/** @param {NodeRow} row */
function fullIn({ disk_full_in_ms: time }) {
  if (time === null || time > FORECAST_MAX_MS) return UNKNOWN;
  const title = "At the rate of the last hour";
  return el("span", { title, class: time < SOON_MS ? "warn" : undefined }, time < SOON_MS ? `! ${duration(time)}` : duration(time));
}
