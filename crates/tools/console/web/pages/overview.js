// The state of the cluster: problems, traffic, and the objects that need attention.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { byteRate, bytes, count, duration, lagOf, latency, plural, rate, short, UNKNOWN } from "../lib/units.js";
import { FirstRecord } from "../parts/first-record.js";
import { Head, section } from "../parts/page.js";
import { Problems } from "../parts/problems.js";
import { Sparkline } from "../parts/sparkline.js";
import { Incomplete, Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { rangeName, TimeRange } from "../parts/time-range.js";

/** @typedef {import("../api").Overview} Cluster */
/** @typedef {import("../api").Figure} Figure */
/** @typedef {import("../lib/data.js").Data<import("../api").Page<import("../api").TopicRow>>} Topics */
/** @typedef {import("../lib/data.js").Data<import("../api").Page<import("../api").GroupRow>>} Groups */

const LIST_MS = 5000;
const LIST_ROWS = 6;
/** The rate of one hour does not support a forecast beyond one year. */
const FORECAST_MS_MAX = 365 * 86_400_000;

/** @param {{ data: import("../lib/data.js").Data<Cluster> }} properties */
export function Overview({ data }) {
  // The lists are requested here, so that they do not wait for the summary.
  const largest = (/** @type {string} */ list, /** @type {string} */ sort) =>
    data.value?.topics === 0 ? null : `${list}?sort=${sort}&descending=true&limit=${LIST_ROWS}`;
  const topics = /** @type {Topics} */ (useOnce(largest("/topics", "records_in"), LIST_MS));
  const groups = /** @type {Groups} */ (useOnce(largest("/groups", "lag"), LIST_MS));
  return [
    use(Head, { title: "Overview", state: data.value && stateOf(data.value), children: use(TimeRange, {}) }),
    whenLoaded(data, (cluster) => [
      cluster.problems.length > 0 && use(Problems, { problems: cluster.problems }),
      use(Incomplete, { text: cluster.incomplete }),
      el("div", { class: "figures" }, figuresOf(cluster)),
      cluster.unmeasured_nodes.map((node) =>
        el("p", { key: node, class: "quiet" }, `Traffic and latency exclude node ${node}: it does not respond.`),
      ),
      cluster.topics === 0
        ? cluster.nodes > 0 && use(FirstRecord, { topic: null })
        : el("div", { class: "columns" }, use(BusyTopics, { data: topics }), use(LateGroups, { data: groups })),
      use(Unchecked, { items: cluster.unchecked }),
    ]),
  ];
}

/** @param {Cluster} cluster */
function stateOf({ problems, has_all_problems: hasAll, incomplete, nodes, active_nodes: active }) {
  const causes = problems.filter((problem) => !problem.is_consequence).length;
  const found = `${causes === 0 ? "No problems" : plural(causes, "problem")}${hasAll ? "" : " that you may see"}.`;
  const all = nodes === 1 ? "The node is active." : `All ${nodes} nodes are active.`;
  // The nodes are sampled less often than the problems, and "all active" must not contradict these.
  if (active === nodes && (incomplete || problems.some((problem) => problem.is_outage))) return found;
  return `${found} ${active === nodes ? all : `${active} of ${plural(nodes, "node")} ${active === 1 ? "is" : "are"} active.`}`;
}

/** Without measurements of the nodes, the traffic is shown in records. @param {Cluster} cluster */
function figuresOf(cluster) {
  const { bytes_in, bytes_out, produce_p99_ms: p99, disk_used_percent: disk, disk_full_in_ms: left } = cluster;
  const traffic = bytes_in ? byteRate : (/** @type {number | null} */ now) => rate(now).replace("/s", " records/s");
  const full = left !== null && left < FORECAST_MS_MAX ? `, full in ${duration(left)}` : "";
  return [
    figure("Produced", bytes_in ?? cluster.records_in, traffic),
    figure("Consumed", bytes_out ?? cluster.records_out, traffic),
    p99 && figure("Produce p99", p99, latency),
    figure("Disk used", disk ?? cluster.size_bytes, disk ? (now) => `${count(now)} %${full}` : bytes, disk ? (top) => `${count(top)} %` : bytes),
  ];
}

/** @param {string} label @param {Figure} reported @param {(value: number | null) => string} format @param {(value: number) => string} scale */
function figure(label, { now, series }, format, scale = format) {
  return el(
    "div",
    { key: label, class: "figure" },
    el("span", { class: "label" }, label),
    el("strong", null, format(now)),
    use(Sparkline, { series, label: `${label}, ${rangeName()}`, format: scale, width: 280, height: 48 }),
  );
}

/** @param {{ data: Topics }} properties */
function BusyTopics({ data }) {
  const rows = (/** @type {import("../api").TopicRow[]} */ topics) =>
    table({
      label: "Busiest topics",
      rows: topics,
      id: (row) => row.topic,
      columns: [
        { title: "TOPIC", cell: (row) => use(RowLink, { href: path("topics", row.topic), name: row.topic }) },
        { title: "RECORDS IN", width: 104, number: true, cell: (row) => rate(row.records_in) },
        {
          title: "LAST HOUR",
          width: 184,
          from: 720,
          cell: (row) => use(Sparkline, { series: row.history, label: "Records in, last hour", format: rate }),
        },
        { title: "SIZE", width: 88, number: true, cell: (row) => bytes(row.total_bytes) },
      ],
    });
  return section(
    "Busiest topics",
    whenLoaded(data, (page) => rows(page.rows)),
  );
}

/** @param {{ data: Groups }} properties */
function LateGroups({ data }) {
  const rows = (/** @type {import("../api").GroupRow[]} */ groups) =>
    table({
      label: "Groups with the largest lag",
      rows: groups,
      id: (row) => row.group,
      columns: [
        { title: "GROUP", cell: (row) => use(RowLink, { href: path("groups", row.group), name: row.group }) },
        { title: "LAG", width: 96, number: true, cell: lagOf },
        {
          title: "LAST HOUR",
          width: 184,
          from: 720,
          cell: (row) => use(Sparkline, { series: row.history, label: "Lag, last hour", format: short }),
        },
        { title: "BEHIND", width: 88, number: true, cell: (row) => (row.lag === 0 ? UNKNOWN : duration(row.behind_ms)) },
      ],
    });
  const none = (/** @type {boolean} */ seesAll) =>
    el("p", { class: "quiet" }, `No consumer group ${seesAll ? "" : "that you may see "}has committed offsets.`);
  return section(
    "Groups with the largest lag",
    whenLoaded(data, (page) => (page.rows.length > 0 ? rows(page.rows) : none(page.unchecked.length === 0))),
  );
}
