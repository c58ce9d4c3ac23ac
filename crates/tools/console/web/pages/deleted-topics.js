// The deleted topics that a restore can bring back, below the list of topics.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { writable } from "../lib/session.js";
import { dateTime } from "../lib/time.js";
import { count } from "../lib/units.js";
import { RestoreTopic } from "../dialogs/restore-topic.js";
import { openDialog } from "../parts/dialog.js";
import { section } from "../parts/page.js";
import { table } from "../parts/table.js";
import { Name } from "../parts/text.js";

/** @typedef {import("../api").DeletedTopic} DeletedTopic */

const REFRESH_MS = 5000;

/** @type {import("../parts/table.js").Column<DeletedTopic>[]} */
const COLUMNS = [
  { title: "TOPIC", cell: (row) => use(Name, { name: row.topic }) },
  { title: "DELETED BY", width: 200, from: 1400, cell: (row) => use(Name, { name: row.deleted_by }) },
  { title: "DELETED", width: 232, from: 1100, cell: (row) => dateTime(row.deleted_ms) },
  { title: "RECORDS", width: 104, number: true, cell: (row) => count(row.records) },
  { title: "RESTORABLE UNTIL", width: 232, from: 1100, cell: (row) => dateTime(row.restorable_until_ms) },
  { title: "", width: 104, cell: action },
];

/** Most clusters have none, and then it shows nothing. @param {{ search: string }} properties */
export function DeletedTopics({ search }) {
  const data = /** @type {import("../lib/data.js").Data<import("../api").DeletedTopics>} */ (
    useOnce("/deleted-topics", REFRESH_MS)
  );
  const rows = data.value?.rows.filter((row) => row.topic.toLowerCase().includes(search.toLowerCase())) ?? [];
  if (rows.length === 0) return null;
  return section("Deleted topics", table({ label: "Deleted topics", columns: COLUMNS, rows, id: (row) => row.id }));
}

/** @param {DeletedTopic} deleted */
function action(deleted) {
  if (deleted.restored_as.includes(deleted.topic)) return "restored";
  const open = () => openDialog(RestoreTopic, { deleted });
  return writable.value && el("button", { "aria-label": `Restore ${deleted.topic}`, onClick: open }, "Restore");
}
