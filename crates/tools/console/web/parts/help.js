// Keys and version.

import { el, use } from "../lib/element.js";
import { session } from "../lib/session.js";
import { Dialog } from "./dialog.js";

/** @type {[keys: string, effect: string][]} */
const KEYS = [
  ["/ or Ctrl K", "Search, or open a page, topic or group"],
  ["j and k", "Select the next or previous row"],
  ["Enter", "Open the selected row"],
  ["g then t", "Topics; o overview, s schemas, g groups, x transactions, r mirrors, k connectors, e events, l latency, n nodes, m metadata, a access, c configuration"],
  ["Esc", "Close a dialog or the search"],
  ["?", "This help"],
];

export function Help() {
  const { version, cluster_id: cluster, bootstrap } = session.value ?? {};
  return use(Dialog, {
    title: "Help",
    children: [
      el(
        "dl",
        { class: "headers" },
        KEYS.map(([keys, effect]) => [el("dt", null, el("kbd", null, keys)), el("dd", null, effect)]),
      ),
      el("p", null, el("a", { href: "/manual/", target: "manual" }, "Open the manual")),
      el("p", null, "The command line has the same functions: ", el("code", null, "chronik --help")),
      el("p", { class: "quiet" }, `Chronik Stream ${version}, cluster ${cluster}, ${bootstrap}`),
    ],
  });
}
