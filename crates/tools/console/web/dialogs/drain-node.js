// Moves all replicas of a node to other brokers.

import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { whenLoaded } from "../parts/states.js";

/** @param {{ node: number }} properties */
export function DrainNode({ node }) {
  const source = path("nodes", node, "drain");
  const plan = /** @type {import("../lib/data.js").Data<import("../api").Drain>} */ (useOnce(source));
  const run = async () => {
    await send("POST", source);
    return `The replicas of node ${node} are moving.`;
  };
  return use(Dialog, {
    title: `Drain node ${node}`,
    action: "Drain",
    ready: plan.value?.without_replacement === 0,
    command: command("cluster", "drain", String(node)),
    run,
    children: whenLoaded(plan, ({ partitions, without_replacement: left }) => [
      el("p", null, `This moves the replicas of ${plural(partitions, "partition")} to other brokers. Clients continue to work.`),
      left > 0 && el("p", { class: "warn" }, `No broker can replace node ${node} in ${plural(left, "partition")}. Start another broker first.`),
    ]),
  });
}
