// Adds and removes voters of the metadata quorum.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";

/** @param {{ node: number }} properties */
export function AddVoter({ node }) {
  const [endpoint, setEndpoint] = useState("");
  const run = async () => {
    await send("POST", path("metadata", "voters", node), { endpoint });
    return `Node ${node} is a voter.`;
  };
  return use(Dialog, {
    title: `Add voter ${node}`,
    action: "Add voter",
    ready: endpoint !== "",
    command: command("cluster", "voters", "add", String(node), endpoint),
    run,
    children: [
      el("p", null, "The node votes as soon as it has all entries. It must have the role controller."),
      use(Field, { label: "Controller listener", value: endpoint, change: setEndpoint, hint: "For example CONTROLLER://kafka-4:9093" }),
    ],
  });
}

/** @param {{ node: number, after: string }} properties `after`: a sentence about the remaining voters */
export function RemoveVoter({ node, after }) {
  const run = async () => {
    await send("DELETE", path("metadata", "voters", node));
    return `Node ${node} is an observer.`;
  };
  return use(Dialog, {
    title: `Remove voter ${node}`,
    action: "Remove voter",
    danger: true,
    command: command("cluster", "voters", "remove", String(node)),
    run,
    children: [el("p", null, "The node becomes an observer and keeps its partitions. Afterwards:"), el("p", null, after)],
  });
}
