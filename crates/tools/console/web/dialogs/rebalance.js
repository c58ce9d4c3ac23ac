// Evens out replicas, leaders and bytes, and cancels moves.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { bytes, count, plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";

/** @typedef {import("../api").RebalancePlan} Plan */

/** @param {string} before @param {string} after */
const change = (before, after) => (before === after ? before : `${before} → ${after}`);

/** @type {import("../parts/table.js").Column<import("../api").NodeShare>[]} */
const COLUMNS = [
  { title: "NODE", width: 64, cell: (row) => String(row.node) },
  { title: "REPLICAS", number: true, cell: (row) => change(count(row.before.replicas), count(row.after.replicas)) },
  { title: "LEADS", number: true, cell: (row) => change(count(row.before.leaders), count(row.after.leaders)) },
  { title: "STORED", number: true, from: 720, cell: (row) => change(bytes(row.before.bytes), bytes(row.after.bytes)) },
];

/** @param {Plan} plan */
const hasChanges = (plan) => plan.partitions + plan.leader_changes > 0;

export function Rebalance() {
  const data = /** @type {import("../lib/data.js").Data<Plan>} */ (useOnce("/rebalance"));
  const [throttle, setThrottle] = useState("100MB");
  const run = async () => {
    await send("POST", "/rebalance", { throttle });
    return "The rebalance has started.";
  };
  const isPossible = data.value !== null && data.value.obstacle === null && hasChanges(data.value);
  return use(Dialog, {
    title: "Rebalance",
    action: "Start",
    wide: true,
    ready: isPossible && !data.pending && throttle !== "",
    command: command("cluster", "rebalance", "--throttle", throttle),
    run,
    children: whenLoaded(data, (plan) => [
      summary(plan),
      use(Unchecked, { items: plan.unchecked }),
      table({ label: "Plan", columns: COLUMNS, rows: plan.nodes, id: (row) => row.node }),
      isPossible &&
        use(Field, {
          label: "Throttle",
          value: throttle,
          change: setThrottle,
          hint: "For each node and second. It must be above the throughput of the producers.",
        }),
    ]),
  });
}

/** @param {Plan} plan */
function summary(plan) {
  if (plan.obstacle !== null)
    return el("p", { class: "warn" }, `Not possible now: ${plan.obstacle.replaceAll("`", "")}.`);
  if (!hasChanges(plan)) return el("p", null, "The cluster is balanced.");
  const copies = `${plural(plan.copies, "replica")} (${bytes(plan.copied_bytes)})`;
  return el(
    "p",
    null,
    `The plan copies ${copies} and changes ${plural(plan.leader_changes, "leader")}. Clients continue to work.`,
  );
}

export function CancelMoves() {
  const run = async () => {
    await send("DELETE", "/moves");
    return "The moves are cancelled.";
  };
  return use(Dialog, {
    title: "Cancel moves",
    action: "Cancel all moves",
    danger: true,
    command: command("cluster", "rebalance", "--cancel"),
    run,
    children: el(
      "p",
      null,
      "Partitions that are still moving keep their former replicas, and their copies are deleted.",
    ),
  });
}
