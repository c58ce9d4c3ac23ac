// One consumer group: lag, diagnosis, topics, members and partitions.

import { useLive } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { forecast, maximum } from "../lib/series.js";
import { count, duration, plural, rate, UNKNOWN } from "../lib/units.js";
import { DeleteGroup } from "../dialogs/delete-group.js";
import { MoveOffsets } from "../dialogs/move-offsets.js";
import { Chart } from "../parts/chart.js";
import { openDialog } from "../parts/dialog.js";
import { Diagnosis } from "../parts/findings.js";
import { Head, section } from "../parts/page.js";
import { whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { withRange } from "../parts/time-range.js";

/** @typedef {import("../api").GroupDetail} GroupDetail */

/** @param {{ group: string }} properties */
export function Group({ group }) {
  const data = /** @type {import("../lib/data.js").Data<GroupDetail>} */ (useLive(withRange(path("groups", group))));
  const detail = data.value;
  const actions = detail &&
    writable.value && [
      el("button", { onClick: () => openDialog(DeleteGroup, { detail }) }, "Delete"),
      el("button", { class: "main", onClick: () => openDialog(MoveOffsets, { detail }) }, "Move offsets"),
    ];
  return [
    use(Head, { title: group, state: detail && stateOf(detail), children: actions }),
    whenLoaded(data, (loaded) => [
      use(Chart, {
        sentence: `The largest lag in the chart is ${plural(largestLag(loaded), "record")}.${trendOf(loaded)}`,
        lines: [{ label: "Lag", series: loaded.lag_history }],
        format: count,
        about: `group/${group}`,
        forecast: forecast(loaded.lag_history, loaded.lag_growth),
      }),
      use(Diagnosis, loaded),
      section("Topics", topics(loaded)),
      section("Members", members(loaded)),
      section("Partitions", partitions(loaded)),
    ]),
  ];
}

/** @param {GroupDetail} detail */
function stateOf({ state, members: { length }, lag, behind_ms: behind }) {
  const oldest = lag ? `; the oldest unread record is ${duration(behind)} old` : "";
  return `${state}, ${plural(length, "member")}. ${plural(lag, "record")} behind${behind === null ? "" : oldest}.`;
}

/** @param {GroupDetail} detail */
function trendOf({ lag, lag_growth: growth }) {
  if (!lag || !growth) return "";
  if (growth > 0) return ` The lag is growing by ${rate(growth)}.`;
  return ` The lag is falling by ${rate(-growth)} and will be 0 in ${duration((lag / -growth) * 1000)} at this rate.`;
}

/** @param {GroupDetail} detail */
const largestLag = ({ lag, lag_history: history }) => Math.max(lag ?? 0, maximum(history) ?? 0);

/** @param {{ lag: number | null, behind_ms: number | null }} row */
const behindCell = (row) => (row.lag === 0 ? UNKNOWN : duration(row.behind_ms));

/** @param {GroupDetail} detail */
function topics(detail) {
  return table({
    label: "Topics",
    rows: detail.topics,
    id: (row) => row.topic,
    columns: [
      { title: "TOPIC", cell: (row) => use(RowLink, { href: path("topics", row.topic), name: row.topic }) },
      { title: "PARTITIONS", width: 120, number: true, from: 720, cell: (row) => count(row.partitions) },
      { title: "LAG", width: 120, number: true, cell: (row) => count(row.lag) },
      { title: "BEHIND", width: 120, number: true, cell: behindCell },
    ],
  });
}

/** @param {GroupDetail} detail */
function members(detail) {
  if (detail.members.length === 0) {
    return el("p", { class: "quiet" }, "No consumer is a member now. The group keeps its offsets, and they can be moved.");
  }
  return table({
    label: "Members",
    rows: detail.members,
    id: (row) => row.member,
    columns: [
      { title: "CLIENT", cell: (row) => el("span", { title: row.member }, row.client_id || row.member) },
      { title: "ADDRESS", code: true, from: 720, cell: (row) => row.host },
      {
        title: "PARTITIONS",
        width: 120,
        number: true,
        cell: (row) => (row.partitions === 0 ? el("span", { class: "warn" }, "! idle") : count(row.partitions)),
      },
      { title: "LAG", width: 120, number: true, cell: (row) => count(row.lag) },
    ],
  });
}

/** @param {GroupDetail} detail */
function partitions(detail) {
  const clients = new Map(detail.members.map((member) => [member.member, member.client_id]));
  return table({
    label: "Partitions",
    rows: detail.partitions,
    id: (row) => `${row.topic}-${row.partition}`,
    columns: [
      {
        title: "PARTITION",
        cell: (row) => use(RowLink, { href: path("topics", row.topic, row.partition), name: `${row.topic}-${row.partition}` }),
      },
      { title: "COMMITTED", width: 128, number: true, from: 720, cell: (row) => count(row.committed) },
      { title: "END OFFSET", width: 128, number: true, from: 720, cell: (row) => count(row.end) },
      { title: "LAG", width: 120, number: true, cell: (row) => count(row.lag) },
      { title: "BEHIND", width: 96, number: true, cell: behindCell },
      {
        title: "MEMBER",
        width: 200,
        from: 1100,
        cell: (row) => (row.member === null ? UNKNOWN : (clients.get(row.member) ?? row.member)),
      },
    ],
  });
}
