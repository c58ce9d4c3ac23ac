// Connectors of Kafka Connect: their addresses, states and commands.

import { command } from "./command.js";
import { useOnce } from "./data.js";
import { path } from "./route.js";
import { plural } from "./units.js";

/** @typedef {import("../api").ConnectorSummary} ConnectorSummary */
/** @typedef {{ cluster: string, name: string }} ConnectorName */

/** Stands for a secret in the responses of the node. */
export const MASK = "********";

/** Each update is a request to a worker. */
const UPDATE_MS = 3000;
const FORBIDDEN = 403;

/** The address of the page of a connector. @param {ConnectorName} connector */
export const pageOf = ({ cluster, name }) => path("connectors", cluster, name);

/** The path of a connector in the API. @param {ConnectorName} connector @param {...string} rest */
export const sourceOf = ({ cluster, name }, ...rest) => path("connect", cluster, "connectors", name, ...rest);

/** A class without its package. @param {string} plugin */
export const shortClass = (plugin) => plugin.slice(plugin.lastIndexOf(".") + 1);

/** A state with the tasks, as in the command line: `FAILED, 1 of 2 tasks running`. @param {ConnectorSummary} connector */
export function stateText({ state, health, tasks, running_tasks: running }) {
  if (tasks === 0) return health === "idle" ? state : `${state}, no tasks`;
  if (running === tasks || health === "idle") return `${state}, ${plural(tasks, "task")}`;
  return `${state}, ${running} of ${plural(tasks, "task")} running`;
}

/** The sentence about the state after a change. @param {import("../api").ConnectorChange} change */
export function outcomeText({ connector }) {
  return connector ? `Its state is ${stateText(connector)}.` : "No worker has reported its state yet.";
}

/**
 * A value with states of connectors, kept current until the node refuses a request.
 * @template Value
 * @param {string} source
 * @returns {import("./data.js").Data<Value>}
 */
export function useStates(source) {
  return useOnce(source, UPDATE_MS, (failure) => failure.status === FORBIDDEN);
}

/**
 * Builds `chronik connector …` commands. They name the cluster unless it is the only one.
 * @param {string} cluster
 * @returns {(...words: (string | null)[]) => string}
 */
export function useConnectorCommand(cluster) {
  const { value } = /** @type {import("./data.js").Data<import("../api").Connectors>} */ (useOnce("/connectors"));
  const choice = value?.clusters.length === 1 ? [] : ["--connect", cluster];
  return (...words) => command(...words, ...choice);
}
