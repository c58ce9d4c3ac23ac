// The configuration of the cluster and of its nodes.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { path } from "../lib/route.js";
import { Head } from "../parts/page.js";
import { Settings } from "../parts/settings.js";
import { whenLoaded } from "../parts/states.js";

/** @typedef {import("../api").Setting} Setting */

/** Without a node in the URL, changes apply to all nodes, and the values are those of the first node. */
export function Configuration() {
  const nodes = /** @type {import("../lib/data.js").Data<import("../api").NodeRow[]>} */ (useOnce("/nodes"));
  const chosen = place.value.query.get("node");
  const shown = chosen ?? nodes.value?.find((row) => row.active)?.node ?? null;
  const source = shown === null ? null : path("nodes", shown, "settings");
  const data = /** @type {import("../lib/data.js").Data<Setting[]>} */ (useOnce(source));
  const choice = el(
    "select",
    { "aria-label": "Change settings of", value: chosen ?? "", onChange: (event) => setQuery({ node: event.currentTarget.value }) },
    el("option", { value: "" }, "All nodes"),
    nodes.value?.map((row) => el("option", { key: row.node, value: String(row.node) }, `Node ${row.node}`)),
  );
  const loading = /** @type {import("../lib/data.js").Data<unknown>} */ (shown === null ? nodes : data);
  const scope = chosen === null ? "all nodes" : "this node";
  return [
    use(Head, {
      title: "Configuration",
      state: shown !== null && `Values of node ${shown}. Changes apply to ${scope}, and need no restart.`,
      children: choice,
    }),
    whenLoaded(loading, () =>
      use(Settings, {
        settings: data.value ?? [],
        target: chosen === null ? "cluster" : `broker/${chosen}`,
        source: chosen === null ? "/settings" : path("nodes", chosen, "settings"),
        changed: chosen === null ? "cluster" : "broker",
        saved: data.reload,
      }),
    ),
  ];
}
