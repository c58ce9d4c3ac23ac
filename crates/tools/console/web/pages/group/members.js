// The members of each type of group, and the topology of a streams group.

import { el } from "../../lib/element.js";
import { assignmentText, tasksText } from "../../lib/group.js";
import { count, lagOf, UNKNOWN } from "../../lib/units.js";
import { table } from "../../parts/table.js";

/** @typedef {import("../../api").GroupDetail} GroupDetail */
/** @typedef {import("../../api").GroupMember} Member */
/** @typedef {import("../../parts/table.js").Column<Member>} Column */

/** A text that can be longer than its column. @param {string} text @param {string} [style] */
const long = (text, style) => el("span", { title: text, class: style }, text);

/** @param {Member} row */
const current = (row) => (row.tasks ? tasksText(row.tasks.current) : assignmentText(row.assignment));

/** @param {Member} row */
function target(row) {
  const text = row.tasks ? tasksText(row.tasks.target) : assignmentText(row.target ?? []);
  return text === current(row) ? long("same", "quiet") : long(text, "warn");
}

/** @type {Column} */
const CLIENT = { title: "CLIENT", cell: (row) => el("span", { title: row.member }, row.client_id || row.member) };
/** @type {Column} */
const ADDRESS = { title: "ADDRESS", code: true, from: 720, cell: (row) => row.host };
/** @type {Column} */
const SHORT_ADDRESS = { ...ADDRESS, width: 144, from: 1100 };
/** @type {Column} */
const PARTITIONS = {
  title: "PARTITIONS",
  width: 120,
  number: true,
  cell: (row) => (row.partitions === 0 ? el("span", { class: "warn" }, "! idle") : count(row.partitions)),
};
/** @type {Column} */
const LAG = { title: "LAG", width: 120, number: true, cell: lagOf };
/** @type {Column} */
const EPOCH = {
  title: "EPOCH",
  width: 80,
  number: true,
  from: 720,
  cell: (row) => ((row.epoch ?? 0) < 0 ? el("span", { class: "warn" }, "! away") : count(row.epoch)),
};
/** @type {Column} */
const PROTOCOL = {
  title: "PROTOCOL",
  width: 104,
  from: 1100,
  cell: (row) => (row.is_classic ? "classic" : "consumer"),
};
/** @type {Column} */
const ASSIGNMENT = { title: "ASSIGNMENT", code: true, cell: (row) => long(current(row)) };
/** @type {Column} */
const TARGET = { title: "TARGET", code: true, from: 720, cell: target };

/** @param {GroupDetail} detail @returns {Column[]} */
function columns({ kind, members }) {
  if (kind === "share") return [CLIENT, SHORT_ADDRESS, EPOCH, ASSIGNMENT];
  if (kind === "streams") return [CLIENT, SHORT_ADDRESS, EPOCH, { ...ASSIGNMENT, title: "TASKS" }, TARGET, LAG];
  if (kind !== "consumer") return [CLIENT, ADDRESS, PARTITIONS, LAG];
  return [
    CLIENT,
    SHORT_ADDRESS,
    ...(members.some((row) => row.is_classic) ? [PROTOCOL] : []),
    EPOCH,
    ASSIGNMENT,
    TARGET,
    LAG,
  ];
}

/** Whether the user may not see the members. @param {GroupDetail} detail */
export const hidesMembers = ({ kind, epoch, state }) => kind !== "classic" && epoch === null && state !== "Empty";

/** @param {GroupDetail} detail */
export function members(detail) {
  if (hidesMembers(detail))
    return el("p", { class: "quiet" }, "The members are not shown, because you may not describe all their topics.");
  if (detail.members.length === 0) {
    return el(
      "p",
      { class: "quiet" },
      "No consumer is a member now. The group keeps its offsets, and they can be moved.",
    );
  }
  return table({ label: "Members", rows: detail.members, id: (row) => row.member, columns: columns(detail) });
}

/** The epochs and the assignor. @param {GroupDetail} detail */
export function protocolOf({ epoch, target_epoch: targetEpoch, assignor, members: { length } }) {
  const parts = [
    epoch !== null &&
      `The group has epoch ${epoch}${targetEpoch === epoch || length === 0 ? "" : `, its target assignment epoch ${targetEpoch}`}.`,
    assignor && `The assignor is ${assignor}.`,
  ];
  return parts.filter(Boolean).join(" ");
}

/** @param {import("../../api").Topology} topology */
export function subtopologies(topology) {
  const topics = (/** @type {string[]} */ names) => (names.length === 0 ? UNKNOWN : long(names.join(", ")));
  return table({
    label: "Subtopologies",
    rows: topology.subtopologies,
    id: (row) => row.subtopology,
    columns: [
      { title: "SUBTOPOLOGY", width: 120, code: true, cell: (row) => long(row.subtopology) },
      { title: "READS", cell: (row) => topics([...row.source_topics, ...row.repartition_source_topics]) },
      { title: "REPARTITIONS TO", from: 720, cell: (row) => topics(row.repartition_sink_topics) },
      { title: "CHANGELOGS", from: 720, cell: (row) => topics(row.changelog_topics) },
    ],
  });
}
