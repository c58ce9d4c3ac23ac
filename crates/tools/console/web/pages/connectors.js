// The list of the connectors of all Connect clusters.

import { pageOf, shortClass, useStates } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { writable } from "../lib/session.js";
import { count, plural, UNKNOWN } from "../lib/units.js";
import { CreateConnector } from "../dialogs/create-connector.js";
import { openDialog } from "../parts/dialog.js";
import { Check, Filter } from "../parts/field.js";
import { Head } from "../parts/page.js";
import { Empty, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { clusterStates, firstCluster } from "./connector/clusters.js";
import { stateLabel } from "./connector/state.js";

/** @typedef {import("../api").Connectors} Listing */
/** @typedef {import("../api").ConnectorSummary} ConnectorSummary */

/** The order of the list. */
const WORST_FIRST = ["bad", "warn", "idle", "good"];

export function Connectors() {
  const data = /** @type {import("../lib/data.js").Data<Listing>} */ (useStates("/connectors"));
  const clusters = data.value?.clusters.map(({ name }) => name) ?? [];
  const create = () => openDialog(CreateConnector, { clusters });
  const canCreate = writable.value && clusters.length > 0;
  return [
    use(Head, {
      title: "Connectors",
      state: data.value && stateOf(data.value),
      children: canCreate && el("button", { class: "main", onClick: create }, "Create connector"),
    }),
    whenLoaded(data, (listing) =>
      clusters.length === 0 ? firstCluster(listing.announced_workers) : [clusterStates(listing), list(listing)],
    ),
  ];
}

/** @param {Listing} listing */
function stateOf({ clusters, connectors }) {
  if (clusters.every((cluster) => cluster.read_ms === null)) return null;
  const failed = connectors.filter(({ health }) => health === "bad").length;
  return [
    plural(connectors.length, "connector"),
    failed > 0 && [", ", el("span", { class: "bad" }, `${count(failed)} failed`)],
  ];
}

/** @param {Listing} listing */
function list({ clusters, connectors }) {
  if (connectors.length === 0) {
    const isKnown = clusters.every((cluster) => cluster.read_ms !== null);
    return isKnown && use(Empty, { text: "The workers have reported no connector." });
  }

  const { query } = place.value;
  const search = query.get("search") ?? "";
  const onlyProblems = query.has("problems");
  const rows = connectors
    .filter((row) => contains(row, search) && (!onlyProblems || row.health === "bad" || row.health === "warn"))
    .sort((a, b) => WORST_FIRST.indexOf(a.health) - WORST_FIRST.indexOf(b.health));
  const clear = () => setQuery({ search: null, problems: null });
  return [
    el(
      "div",
      { class: "toolbar" },
      use(Filter, {
        label: "Filter by name, plugin or state",
        width: 288,
        value: search,
        change: (text) => setQuery({ search: text }),
      }),
      use(Check, {
        label: "Only with problems",
        checked: onlyProblems,
        change: (on) => setQuery({ problems: on ? "1" : null }),
      }),
      rows.length < connectors.length && el("span", { class: "quiet" }, `${count(rows.length)} shown`),
    ),
    rows.length === 0
      ? use(Empty, { text: "No connector matches.", action: "Clear filter", run: clear })
      : table({ label: "Connectors", columns: columns(clusters), rows, id: pageOf }),
  ];
}

/** Whether the texts of a row contain each word of the search. @param {ConnectorSummary} row @param {string} search */
function contains(row, search) {
  const text = [row.name, row.cluster, row.type, shortClass(row.class ?? ""), row.state].join(" ").toLowerCase();
  const words = search.toLowerCase().split(" ");
  return words.every((word) => text.includes(word));
}

/**
 * @param {Listing["clusters"]} clusters
 * @returns {import("../parts/table.js").Column<ConnectorSummary>[]}
 */
function columns(clusters) {
  const isOld = (/** @type {ConnectorSummary} */ row) =>
    clusters.some(({ name, error }) => name === row.cluster && error !== null);
  /** @type {import("../parts/table.js").Column<ConnectorSummary>} */
  const cluster = { title: "CLUSTER", width: 120, from: 720, cell: (row) => row.cluster };
  return [
    { title: "CONNECTOR", cell: (row) => use(RowLink, { href: pageOf(row), name: row.name }) },
    ...(clusters.length > 1 ? [cluster] : []),
    { title: "STATE", width: 144, cell: (row) => stateLabel(row.health, isOld(row) ? `was ${row.state}` : row.state) },
    { title: "TASKS", width: 64, number: true, cell: tasksCell },
    { title: "TYPE", width: 88, from: 1100, cell: (row) => row.type },
    {
      title: "PLUGIN",
      from: 720,
      cell: (row) => el("span", { title: row.class ?? "" }, shortClass(row.class ?? UNKNOWN)),
    },
  ];
}

/** @param {ConnectorSummary} row */
function tasksCell({ tasks, running_tasks: running }) {
  return el("span", { title: `${running} of ${plural(tasks, "task")} running` }, `${running}/${tasks}`);
}
