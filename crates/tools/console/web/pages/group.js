// One group: lag, diagnosis, topics, members, partitions and settings.

import { useLive, useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { GROUP_TABS, path } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { forecast, maximum } from "../lib/series.js";
import { count, duration, lagOf, plural, rate } from "../lib/units.js";
import { DeleteGroup } from "../dialogs/delete-group.js";
import { DeleteOffsets } from "../dialogs/delete-offsets.js";
import { MoveOffsets } from "../dialogs/move-offsets.js";
import { Chart } from "../parts/chart.js";
import { openDialog } from "../parts/dialog.js";
import { Diagnosis } from "../parts/findings.js";
import { Head, section, tabs } from "../parts/page.js";
import { Settings } from "../parts/settings.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { withRange } from "../parts/time-range.js";
import { hidesMembers, members, protocolOf, subtopologies } from "./group/members.js";
import { behindCell, partitions, queueFigures } from "./group/partitions.js";

/** @typedef {import("../api").GroupDetail} GroupDetail */

/** @param {{ group: string, tab: import("../lib/route.js").GroupTab }} properties */
export function Group({ group, tab }) {
  const source = path("groups", group);
  const data = /** @type {import("../lib/data.js").Data<GroupDetail>} */ (useLive(withRange(source)));
  const detail = data.value;
  const actions = detail &&
    writable.value && [
      el("button", { onClick: () => openDialog(DeleteGroup, { detail }) }, "Delete"),
      detail.topics.length > 0 && el("button", { onClick: () => openDialog(DeleteOffsets, { detail }) }, "Delete offsets"),
      el("button", { class: "main", onClick: () => openDialog(MoveOffsets, { detail }) }, "Move offsets"),
    ];
  const link = (/** @type {string} */ name) => ({ name, href: name === "overview" ? source : `${source}/${name}`, current: name === tab });
  return [
    use(Head, { title: group, state: detail && stateOf(detail), children: actions }),
    // No setting applies to classic groups.
    (tab === "settings" || (detail && detail.kind !== "classic")) && tabs("Parts of the group", GROUP_TABS.map(link)),
    tab === "settings" ? use(GroupSettings, { group, kind: detail?.kind }) : whenLoaded(data, overview),
  ];
}

/** @param {GroupDetail} detail */
function overview(detail) {
  const largest = largestLag(detail);
  return [
    detail.queue && queueFigures(detail.queue),
    use(Chart, {
      sentence: largest === null ? "The lag is not measured." : `The largest lag in the chart is ${plural(largest, "record")}.${trendOf(detail)}`,
      lines: [{ label: "Lag", series: detail.lag_history }],
      format: count,
      about: `group/${detail.group}`,
      forecast: forecast(detail.lag_history, detail.lag_growth),
    }),
    use(Diagnosis, detail),
    section("Topics", topics(detail)),
    section("Members", members(detail), protocolOf(detail)),
    detail.topology && section("Topology", subtopologies(detail.topology), `The topology has epoch ${detail.topology.epoch}.`),
    section("Partitions", partitions(detail)),
    use(Unchecked, { items: detail.unchecked }),
  ];
}

/** The keys of the type of the group, or all if it has none. @param {{ group: string, kind: string | undefined }} properties */
function GroupSettings({ group, kind }) {
  const source = path("groups", group, "settings");
  const data = /** @type {import("../lib/data.js").Data<import("../api").Setting[]>} */ (useOnce(source));
  const prefixes = kind === "share" ? ["share.", "errors."] : kind === "consumer" || kind === "streams" ? [`${kind}.`] : [""];
  return whenLoaded(data, (all) => {
    const settings = all.filter((row) => row.source === "group" || prefixes.some((prefix) => row.key.startsWith(prefix)));
    return use(Settings, { settings, target: `group/${group}`, source, changed: "group", saved: data.reload });
  });
}

/** @param {GroupDetail} detail */
function stateOf(detail) {
  const { kind, state, lag, behind_ms: behind } = detail;
  const size = hidesMembers(detail) ? "" : `, ${plural(detail.members.length, "member")}`;
  const oldest = lag && behind !== null ? `; the oldest unread record is ${duration(behind)} old` : "";
  const isBound = detail.unknown_partitions > 0;
  const unread = isBound && lag === null ? "The lag is unknown" : `${isBound ? "At least " : ""}${plural(lag, "record")} behind`;
  return `${state} ${kind} group${size}. ${unread}${oldest}.`;
}

/** @param {GroupDetail} detail */
function trendOf({ lag, lag_growth: growth }) {
  if (!lag || !growth) return "";
  if (growth > 0) return ` The lag is growing by ${rate(growth)}.`;
  return ` The lag is falling by ${rate(-growth)} and will be 0 in ${duration((lag / -growth) * 1000)} at this rate.`;
}

/** @param {GroupDetail} detail */
const largestLag = ({ lag, lag_history: history }) => (lag === null ? maximum(history) : Math.max(lag, maximum(history) ?? 0));

/** @param {GroupDetail} detail */
function topics(detail) {
  return table({
    label: "Topics",
    rows: detail.topics,
    id: (row) => row.topic,
    columns: [
      { title: "TOPIC", cell: (row) => use(RowLink, { href: path("topics", row.topic), name: row.topic }) },
      { title: "PARTITIONS", width: 120, number: true, from: 720, cell: (row) => count(row.partitions) },
      { title: "LAG", width: 120, number: true, cell: lagOf },
      { title: "BEHIND", width: 120, number: true, cell: behindCell },
    ],
  });
}
