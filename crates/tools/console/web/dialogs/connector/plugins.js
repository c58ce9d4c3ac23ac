// The plugins of a Connect cluster with their keys, as a help for the file of a new connector.

import { useState } from "preact/hooks";
import { shortClass } from "../../lib/connectors.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { path } from "../../lib/route.js";
import { Select } from "../../parts/field.js";
import { FailureMessage } from "../../parts/states.js";
import { Readable } from "../../parts/text.js";

/** @typedef {import("../../api").Plugin} Plugin */
/** @typedef {import("../../api").PluginKey} PluginKey */

/** @param {string} cluster @param {string | null} plugin @returns {import("../../lib/data.js").Data<PluginKey[]>} */
export function usePluginKeys(cluster, plugin) {
  return useOnce(plugin ? path("connect", cluster, "plugins", plugin) : null);
}

/** @param {{ cluster: string, start: ((text: string) => void) | null }} properties `start` receives the first lines of a file */
export function Plugins({ cluster, start }) {
  const plugins = /** @type {import("../../lib/data.js").Data<Plugin[]>} */ (
    useOnce(path("connect", cluster, "plugins"))
  );
  const [chosen, setChosen] = useState("");
  const plugin = plugins.value?.find((one) => one.class === chosen);
  const keys = usePluginKeys(cluster, plugin?.class ?? null);

  // A worker lists each version of a plugin.
  const titles = new Map(plugins.value?.map((one) => [one.class, `${shortClass(one.class)} (${one.type})`]));
  const failure = plugins.failure ?? keys.failure;
  const begin = plugin && keys.value && start?.bind(null, template(plugin, keys.value));
  return el(
    "details",
    { class: "plugins" },
    el("summary", null, "Plugins and their keys"),
    use(Select, { label: "Plugin", value: chosen, options: [["", "Select a plugin"], ...titles], change: setChosen }),
    failure && use(FailureMessage, { failure }),
    plugin && el("p", { class: "code" }, `connector.class=${plugin.class}`),
    begin && el("button", { type: "button", onClick: begin }, "Start with its required keys"),
    plugin && keys.value && el("dl", { class: "preview", tabIndex: 0 }, keys.value.map(description)),
  );
}

/** @param {Plugin} plugin @param {PluginKey[]} keys */
function template(plugin, keys) {
  const required = keys.filter((key) => key.required).map((key) => key.name);
  const empty = new Set(["name", ...(plugin.type === "sink" ? ["topics"] : []), ...required]);
  empty.delete("connector.class");
  return [`connector.class=${plugin.class}`, ...[...empty].map((key) => `${key}=`), ""].join("\n");
}

/** @param {PluginKey} key */
function description({ name, type, required, default_value: preset, documentation }) {
  const facts = [type.toLowerCase(), required && "required", preset && `default ${preset}`].filter(Boolean).join(", ");
  return [
    el("dt", null, el("code", null, name), " ", el("span", { class: "label" }, facts)),
    el("dd", { class: "quiet" }, use(Readable, { text: documentation ?? "" })),
  ];
}
