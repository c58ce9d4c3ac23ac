// URLs of the pages. Every URL contains the whole state of its page.

/**
 * @typedef {(
 *   | { page: "overview" } | { page: "topics" } | { page: "groups" } | { page: "nodes" } | { page: "configuration" } | { page: "events" } | { page: "latency" } | { page: "metadata" }
 *   | { page: "topic", topic: string, tab: TopicTab, partition: number | null, offset: number | null }
 *   | { page: "group", group: string, tab: GroupTab } | { page: "transactions" }
 *   | { page: "access", tab: AccessTab }
 *   | { page: "schemas" } | { page: "schema", subject: string }
 *   | { page: "mirrors" } | { page: "mirror", mirror: string }
 *   | { page: "connectors" } | { page: "connector", cluster: string, name: string }
 *   | { page: "missing" }
 * )} Route
 */
/** @typedef {"overview" | "messages" | "partitions" | "table" | "settings"} TopicTab */

/** @typedef {"overview" | "settings"} GroupTab */
/** @typedef {"rights" | "roles" | "users" | "quotas"} AccessTab */

/** @type {readonly AccessTab[]} */
export const ACCESS_TABS = ["rights", "roles", "users", "quotas"];
/** @type {readonly TopicTab[]} */
export const TOPIC_TABS = ["overview", "messages", "partitions", "table", "settings"];
/** @type {readonly GroupTab[]} */
export const GROUP_TABS = ["overview", "settings"];
const LISTS = /** @type {const} */ (["topics", "schemas", "groups", "transactions", "mirrors", "connectors", "nodes", "configuration", "events", "latency", "metadata"]);

/** @param {string} path @returns {Route} */
export function parseRoute(path) {
  const missing = /** @type {Route} */ ({ page: "missing" });
  let parts;
  try {
    parts = path.split("/").slice(1).map(decodeURIComponent);
  } catch {
    return missing;
  }
  if (parts.at(-1) === "") parts.pop();
  const [first, name, ...rest] = parts;
  if (first === undefined) return { page: "overview" };
  const list = LISTS.find((page) => page === first);
  if (list && name === undefined) return { page: list };
  if (first === "schemas" && name !== undefined && rest.length === 0) return { page: "schema", subject: name };
  if (first === "mirrors" && name !== undefined && rest.length === 0) return { page: "mirror", mirror: name };
  if (first === "connectors" && name && rest[0] && rest.length === 1) return { page: "connector", cluster: name, name: rest[0] };
  const groupTab = GROUP_TABS.find((tab) => tab === (rest[0] ?? "overview"));
  if (first === "groups" && name !== undefined && groupTab && rest.length <= 1) return { page: "group", group: name, tab: groupTab };
  const accessTab = ACCESS_TABS.find((tab) => tab === (name ?? "rights"));
  if (first === "access" && accessTab && rest.length === 0) return { page: "access", tab: accessTab };
  if (first !== "topics" || name === undefined) return missing;

  const [tab = "overview", offset] = rest;
  const topic = { page: /** @type {const} */ ("topic"), topic: name, partition: null, offset: null };
  const known = TOPIC_TABS.find((one) => one === tab);
  if (known && rest.length <= 1) return { ...topic, tab: known };
  const numbers = rest.every((part) => /^\d{1,15}$/.test(part));
  if (!numbers || rest.length > 2) return missing;
  return { ...topic, tab: "messages", partition: Number(tab), offset: offset === undefined ? null : Number(offset) };
}

/** A path with encoded parts: `path("topics", "orders", 3)` is `/topics/orders/3`. @param {...(string | number)} parts */
export function path(...parts) {
  return `/${parts.map((part) => encodeURIComponent(part)).join("/")}`;
}

/**
 * A path with the parameters that have a value.
 * @param {string} base
 * @param {Record<string, string | number | boolean | null | undefined>} parameters
 */
export function withQuery(base, parameters) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== null && value !== undefined && value !== "" && value !== false) query.set(name, String(value));
  }
  const text = query.toString();
  return text ? `${base}?${text}` : base;
}
