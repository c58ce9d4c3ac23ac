// Open transactions, and those that hang in a partition.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { count, duration, plural } from "../lib/units.js";
import { AbortTransaction } from "../dialogs/abort-transaction.js";
import { openDialog } from "../parts/dialog.js";
import { Head, section } from "../parts/page.js";
import { Incomplete, Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { Name } from "../parts/text.js";

/** @typedef {import("../api").Transactions} Found */

/** Each update requests the offsets of all partitions. */
const REFRESH_MS = 15_000;

export function Transactions() {
  const data = /** @type {import("../lib/data.js").Data<Found>} */ (useOnce("/transactions", REFRESH_MS));
  return [
    use(Head, { title: "Transactions", state: data.value && stateOf(data.value) }),
    whenLoaded(data, (found) => [
      use(Incomplete, { text: found.incomplete }),
      found.hanging.length > 0 && hanging(found, data.reload),
      found.open.length > 0 && open(found),
      use(Unchecked, { items: found.unchecked }),
    ]),
  ];
}

/** @param {Found} found */
function stateOf({ open_count: opened, hanging_count: stuck, incomplete, unchecked }) {
  const sentence = `${plural(opened, "open transaction")}.`;
  if (stuck > 0) return [el("span", { class: "bad" }, `! ${plural(stuck, "hanging transaction")}.`), ` ${sentence}`];
  return incomplete || unchecked.length > 0 ? sentence : `${sentence} None hangs.`;
}

/** @param {Found} found @param {() => void} reload */
function hanging({ hanging: rows, hanging_count: total, idle_ms: idle, time_ms: now }, reload) {
  /** @type {import("../parts/table.js").Column<import("../api").HangingTransaction>[]} */
  const columns = [
    {
      title: "PARTITION",
      cell: (row) =>
        el(
          "a",
          { href: path("topics", row.topic, row.partition, row.start_offset) },
          use(Name, { name: `${row.topic}-${row.partition}` }),
        ),
    },
    { title: "START OFFSET", width: 128, number: true, from: 720, cell: (row) => count(row.start_offset) },
    { title: "PRODUCER", width: 176, number: true, from: 720, cell: (row) => String(row.producer_id) },
    { title: "IDLE FOR", width: 96, number: true, cell: (row) => age(now, row.last_record_ms) },
  ];
  const abort = (/** @type {import("../api").HangingTransaction} */ transaction) => {
    const label = `Abort the transaction at offset ${transaction.start_offset} of ${transaction.topic}-${transaction.partition}`;
    const onClick = () => openDialog(AbortTransaction, { transaction, aborted: reload });
    return el("button", { class: "link", "aria-label": label, onClick }, "Abort");
  };
  if (writable.value) columns.push({ title: "ACTION", width: 80, cell: abort });
  const list = table({
    label: "Hanging transactions",
    columns,
    rows,
    id: (row) => `${row.topic} ${row.partition} ${row.start_offset}`,
  });
  const cause = `They have had no record for ${duration(idle)}, and no coordinator will end them.`;
  return section(
    "Hanging",
    list,
    `${cause} Consumers with read_committed wait at their start offset.${omitted(rows, total)}`,
  );
}

/** @param {Found} found */
function open({ open: rows, open_count: total, time_ms: now }) {
  const list = table({
    label: "Open transactions",
    rows,
    id: (row) => row.transactional_id,
    columns: [
      { title: "TRANSACTIONAL ID", cell: (row) => use(Name, { name: row.transactional_id }) },
      { title: "STATE", width: 160, from: 720, cell: (row) => row.state },
      {
        title: "PARTITIONS",
        from: 1100,
        cell: ({ partitions }) => el("span", { title: partitions.join(", ") }, partitions.join(", ")),
      },
      { title: "OPEN FOR", width: 96, number: true, cell: (row) => age(now, row.start_ms) },
      { title: "TIMEOUT", width: 96, number: true, from: 720, cell: (row) => duration(row.timeout_ms) },
    ],
  });
  return section("Open", list, `Their coordinators abort them after the timeout.${omitted(rows, total)}`);
}

/** @param {number} now @param {number | null} time */
function age(now, time) {
  return duration(time === null || time < 0 ? null : Math.max(now - time, 0));
}

/** @param {unknown[]} rows @param {number} total */
function omitted(rows, total) {
  return rows.length < total ? ` The first ${count(rows.length)} of ${count(total)}.` : "";
}
