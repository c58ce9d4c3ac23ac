// Resources of access control entries, as in the command line: `topic:orders*`.

import { el, use } from "../lib/element.js";
import { Field, Select } from "./field.js";

const SETTINGS = ["describe-configs", "alter-configs"];

/** The operations that Kafka checks for each type of resource. @type {Record<string, string[]>} */
export const OPERATIONS = {
  topic: ["read", "write", "describe", "create", "delete", "alter", ...SETTINGS, "all"],
  group: ["read", "describe", "delete", ...SETTINGS, "all"],
  "transactional-id": ["write", "describe", "all"],
  cluster: ["describe", "create", "alter", "idempotent-write", "cluster-action", ...SETTINGS, "all"],
};
const TYPES = [
  ["topic", "Topic"],
  ["group", "Consumer group"],
  ["transactional-id", "Transactional ID"],
  ["cluster", "Cluster"],
];

/** The resource, or null if its name is missing. @param {string} type @param {string} name */
export function resourceOf(type, name) {
  if (type === "cluster") return type;
  return name === "" ? null : `${type}:${name}`;
}

/**
 * @param {{
 *   type: string, name: string, setType: (type: string) => void, setName: (name: string) => void, hint?: string
 * }} properties
 */
export function ResourceFields({ type, name, setType, setName, hint }) {
  return el(
    "div",
    { class: "pair" },
    use(Select, { label: "Resource", value: type, options: TYPES, change: setType }),
    type !== "cluster" && use(Field, { label: "Name", value: name, change: setName, hint }),
  );
}
