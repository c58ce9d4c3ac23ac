// The Connect clusters above the list: the age of their states, their errors, and how to configure the first one.

import { el, use } from "../../lib/element.js";
import { recent } from "../../lib/time.js";
import { duration } from "../../lib/units.js";
import { Command } from "../../parts/command.js";
import { section } from "../../parts/page.js";
import { Readable, Sentence } from "../../parts/text.js";

/** @typedef {import("../../api").ConnectClusterState} ConnectClusterState */

/** @param {import("../../api").Connectors} listing */
export function clusterStates({ clusters, time_ms: now }) {
  const items = clusters.map((cluster) => clusterState(cluster, now));
  return el("ul", { class: "connect-clusters", "aria-label": "Connect clusters" }, items);
}

/** @param {ConnectClusterState} cluster @param {number} now */
function clusterState({ name, read_ms: readMs, error, hint }, now) {
  if (error === null) {
    const text =
      readMs === null ? `Waiting for cluster ${name}.` : `The states of cluster ${name} are ${age(readMs, now)}.`;
    return el("li", { key: name, class: "quiet" }, text);
  }

  const known = readMs === null ? "Its connectors are unknown." : `Its last known states are ${age(readMs, now)}.`;
  return el(
    "li",
    { key: name, class: "message failure" },
    el("p", { role: "alert" }, use(Readable, { text: error })),
    el("p", { class: "warn" }, known),
    hint && el("p", { class: "quiet" }, use(Sentence, { text: hint })),
  );
}

/** @param {number} time @param {number} now by the clock of the node, from which that of the browser can differ */
function age(time, now) {
  const seconds = Math.max(Math.floor((now - time) / 1000), 0);
  return `${duration(seconds * 1000)} old (${recent(time).replace(/\.\d+$/, "")})`;
}

/** Any client can announce a URL, so none becomes a link or a part of the setting. @param {string[]} announced */
export function firstCluster(announced) {
  const worker = (/** @type {string} */ url) => el("li", { key: url, class: "code" }, use(Readable, { text: url }));
  return section(
    "Add a Connect cluster",
    el(
      "div",
      { class: "message connector" },
      el("p", null, "Name its workers in the configuration of all brokers, and restart them:"),
      use(Command, { text: "connect.cluster.main.urls=http://HOST:8083" }),
      el(
        "p",
        null,
        use(Sentence, {
          text: "For `chronik console`, add `--connect URL`. docs/connect.md has the keys for authentication and TLS.",
        }),
      ),
      announced.length > 0 && [
        el("p", null, "Workers announce these URLs. Any client can announce one, so check them before you use them:"),
        el("ul", { "aria-label": "Announced workers" }, announced.map(worker)),
      ],
    ),
    "This page shows and changes the connectors of Kafka Connect. The console has no Connect cluster yet.",
  );
}
