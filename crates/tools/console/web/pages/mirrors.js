// The list of mirrors.

import { command } from "../lib/command.js";
import { useLive } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { byteRate, count, duration, plural } from "../lib/units.js";
import { Command } from "../parts/command.js";
import { Head, section } from "../parts/page.js";
import { whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { copiedCell, stateCell } from "./mirror/cells.js";

/** @typedef {import("../api").MirrorRow} MirrorRow */

/** @type {import("../parts/table.js").Column<MirrorRow>[]} */
const COLUMNS = [
  { title: "MIRROR", cell: (row) => use(RowLink, { href: path("mirrors", row.mirror), name: row.mirror }) },
  {
    title: "SOURCE",
    from: 1100,
    cell: ({ bootstrap }) => el("span", { title: bootstrap.join(", ") }, bootstrap.join(", ")),
  },
  { title: "STATE", width: 112, cell: (row) => stateCell(row.state, row.fault) },
  { title: "TOPICS", width: 84, number: true, from: 720, cell: (row) => count(row.topics) },
  { title: "COPIED", width: 84, number: true, cell: copiedCell },
  { title: "LAG", width: 128, number: true, from: 720, cell: (row) => count(row.lag) },
  { title: "BEHIND", width: 84, number: true, from: 1100, cell: (row) => duration(row.lag_ms) },
  { title: "RATE", width: 104, number: true, from: 1400, cell: (row) => byteRate(row.bytes_per_second) },
  { title: "REMAINING", width: 104, number: true, from: 720, cell: (row) => duration(row.remaining_ms) },
];

export function Mirrors() {
  const data = /** @type {import("../lib/data.js").Data<import("../api").Mirrors>} */ (useLive("/mirrors"));
  return [
    use(Head, {
      title: "Mirrors",
      state: data.value && !data.value.unavailable && plural(data.value.rows.length, "mirror"),
    }),
    whenLoaded(data, ({ rows, unavailable }) => {
      if (unavailable) return el("p", { class: "message quiet" }, `Mirrors are not available: ${unavailable}.`);
      return rows.length > 0
        ? table({ label: "Mirrors", columns: COLUMNS, rows, id: (row) => row.mirror })
        : firstMirror();
    }),
  ];
}

function firstMirror() {
  const source = ["--from", "kafka:9092"];
  return section(
    "Copy another cluster",
    el(
      "div",
      { class: "message" },
      el("p", null, "Find out what would not work. This only reads:"),
      use(Command, { text: command("mirror", "check", ...source) }),
      el("p", null, "Start the copy:"),
      use(Command, { text: command("mirror", "create", "old", ...source) }),
    ),
    "A mirror copies topics at the same offsets, with their settings, groups, ACLs and quotas, for a migration or for disaster recovery.",
  );
}
