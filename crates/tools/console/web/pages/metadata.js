// The metadata quorum: the nodes that keep the state of the cluster.

import { useLive } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { writable } from "../lib/session.js";
import { count, duration, plural, UNKNOWN } from "../lib/units.js";
import { AddVoter, RemoveVoter } from "../dialogs/change-voter.js";
import { openDialog } from "../parts/dialog.js";
import { Head, section } from "../parts/page.js";
import { whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { Entries } from "./metadata/entries.js";

/** @typedef {import("../api").Quorum} Quorum */
/** @typedef {import("../api").QuorumMember} Member */

/** Members that are less behind are current. */
const BEHIND_MIN_MS = 5000;
const ROLES = { leader: "Leader", voter: "Voter", observer: "Observer" };

/** @param {Member} member */
const isBehind = ({ lag_ms: lag }) => lag !== null && lag >= BEHIND_MIN_MS;
/** @param {Quorum} quorum */
const votersOf = ({ members }) => members.filter((member) => member.role !== "observer");

export function Metadata() {
  const data = /** @type {import("../lib/data.js").Data<Quorum>} */ (useLive("/metadata"));
  return [
    use(Head, { title: "Metadata", state: data.value && stateOf(data.value) }),
    whenLoaded(data, (quorum) => [
      el(
        "dl",
        { class: "properties" },
        propertiesOf(quorum).map(([name, value]) => el("div", { key: name }, el("dt", null, name), el("dd", null, value))),
      ),
      section("Nodes with the metadata log", members(quorum), safety(votersOf(quorum).length)),
      use(Entries, {}),
    ]),
  ];
}

/** @param {Quorum} quorum */
function stateOf(quorum) {
  if (quorum.leader === null) {
    return el("span", { class: "bad" }, "The quorum has no leader. Topics, leaders and settings cannot change.");
  }
  const late = votersOf(quorum).filter(isBehind).length;
  if (late > 0) return el("span", { class: "warn" }, `${plural(late, "voter")} ${late === 1 ? "is" : "are"} behind the leader.`);
  return `Node ${quorum.leader} leads the quorum. All voters are current.`;
}

/** @param {Quorum} quorum @returns {[name: string, value: string][]} */
function propertiesOf({ leader, epoch, high_watermark: committed }) {
  return [
    ["Leader", leader === null ? UNKNOWN : `Node ${leader}`],
    ["Epoch", count(epoch)],
    ["Committed entries", count(committed)],
  ];
}

/** How many voters can fail. @param {number} voters */
function safety(voters) {
  const spare = Math.floor((voters - 1) / 2);
  if (voters === 1) return "Without its only voter, the cluster cannot change. With three voters, one can fail.";
  return spare > 0
    ? `A change needs ${voters - spare} of ${voters} voters, so that ${spare} can fail.`
    : `A change needs both voters. With three voters, one can fail.`;
}

/** @param {Quorum} quorum */
function members(quorum) {
  return table({
    label: "Nodes with the metadata log",
    rows: quorum.members,
    id: (row) => row.node,
    columns: [
      { title: "NODE", width: 88, cell: (row) => String(row.node) },
      { title: "ROLE", width: 112, cell: (row) => ROLES[row.role] },
      { title: "ADDRESS", code: true, from: 720, cell: (row) => row.address ?? UNKNOWN },
      { title: "END OFFSET", width: 128, number: true, from: 720, cell: (row) => count(row.log_end) },
      { title: "MISSING ENTRIES", width: 136, number: true, from: 720, cell: (row) => count(row.lag) },
      { title: "BEHIND", width: 112, number: true, cell: behind },
      { title: "ACTION", width: 128, from: 720, cell: (row) => action(row, votersOf(quorum).length) },
    ],
  });
}

/** @param {Member} member */
function behind(member) {
  if (member.role === "leader") return UNKNOWN;
  return isBehind(member) ? el("span", { class: "warn" }, `! ${duration(member.lag_ms)}`) : duration(member.lag_ms);
}

/** @param {Member} member @param {number} voters */
function action({ node, role }, voters) {
  const isVoter = role !== "observer";
  if (!writable.value || (isVoter && voters === 1)) return UNKNOWN;
  const text = isVoter ? "Remove voter" : "Add voter";
  const open = () => (isVoter ? openDialog(RemoveVoter, { node, after: safety(voters - 1) }) : openDialog(AddVoter, { node }));
  return el("button", { class: "link", "aria-label": `${text} ${node}`, onClick: open }, text);
}
