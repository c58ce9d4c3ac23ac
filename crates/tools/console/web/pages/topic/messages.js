// The records of a topic: by offset, time or key, filtered, newest or oldest first, and live.

import { useEffect, useMemo, useState } from "preact/hooks";
import { get } from "../../lib/api.js";
import { command } from "../../lib/command.js";
import { useLive, useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { FORMATS, formatWords } from "../../lib/formats.js";
import { navigate, place } from "../../lib/location.js";
import { parsePosition } from "../../lib/position.js";
import { jsonLines } from "../../lib/records.js";
import { path, withQuery } from "../../lib/route.js";
import { writable } from "../../lib/session.js";
import { dateTime, parseTime, recent, zone } from "../../lib/time.js";
import { count, plural, short } from "../../lib/units.js";
import { lastProduced } from "../../dialogs/produce.js";
import { Replay } from "../../dialogs/replay.js";
import { Preview } from "../../parts/content.js";
import { CopyButton } from "../../parts/command.js";
import { openDialog } from "../../parts/dialog.js";
import { AppliedField } from "../../parts/field.js";
import { Empty, FailureMessage, Incomplete, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Sentence } from "../../parts/text.js";
import { Record } from "./record.js";

/** @typedef {import("../../api").Records} Records */
/** @typedef {import("../../api").RecordRow} RecordRow */
/** @typedef {import("../../lib/data.js").Data<Records>} Data */

const PART = 50;
/** The marks of records that consumers with `read_committed` do not receive, or not yet. */
const TRANSACTION_MARKS = {
  aborted: { text: "Aborted", title: "Its transaction was aborted. Consumers with read_committed skip it." },
  pending: { text: "Pending", title: "Its transaction or an earlier one of the partition is open." },
  unknown: { text: "Outcome unknown", title: "It could not be checked whether its transaction was aborted." },
};

/**
 * The state of the page, which its URL contains.
 * @typedef {{
 *   partition: number | null, at: string, to: string, text: string, filter: string, oldest: boolean, follow: boolean, open: string | null,
 *   formats: import("../../lib/formats.js").Formats
 * }} View
 */

/** @param {{ detail: import("../../api").TopicDetail, partition: number | null, offset: number | null }} properties */
export function Messages({ detail: { topic, partition_count: partitions }, partition, offset }) {
  const view = viewOf(place.value.query, partition, offset);
  const change = (/** @type {Partial<View>} */ changes) => navigate(urlOf(topic, { ...view, ...changes }), { replace: true });
  const { from, key } = useMemo(() => parsePosition(view.at), [view.at]);
  const end = useMemo(() => parseTime(view.to.trim()), [view.to]);
  const request = withQuery(`${path("topics", topic)}/records`, {
    ...{ partition, from, to_ms: end, key, text: view.text, filter: view.filter },
    ...view.formats,
    order: view.oldest ? "oldest" : "newest",
    limit: PART,
  });
  const live = /** @type {Data} */ (useLive(view.follow ? request : null));
  const once = /** @type {Data} */ (useOnce(view.follow ? null : request));
  const data = view.follow ? live : once;
  const more = useContinuation(request, data.value, view.follow);
  const rows = [...(data.value?.rows ?? []), ...more.rows];
  const filtered = view.text !== "" || view.filter !== "" || key !== null;
  const record = rows.find((row) => idOf(row) === view.open);
  const toggle = (/** @type {RecordRow} */ row) => change({ open: view.open === idOf(row) ? null : idOf(row) });
  const produced = useProduced(topic, data.reload);
  const selection = useSelection(request, rows);

  return [
    use(Toolbar, { view, change, partitions, equivalent: equivalentOf(topic, view, { from, key }, end) }),
    view.to.trim() !== "" && end === null && use(Incomplete, { text: "The end time is ignored, because it is no time such as 14:05 or 15m." }),
    produced,
    whenLoaded(data, (first) => [
      first.unknown_partitions > 0 &&
        use(Incomplete, { text: `The records of ${plural(first.unknown_partitions, "partition")} without a leader are missing.` }),
      filterWarning(first.filter_failures ?? more.filterFailures),
      use(Summary, { topic, rows, selected: selection.rows, first, more, filtered, pending: data.pending }),
      rows.length === 0 && first.cursor === null
        ? use(Empty, {
            text: view.follow ? "Waiting for the next record." : "No record matches.",
            action: "Show the newest records",
            run: () => change({ at: "", to: "", text: "", filter: "", oldest: false }),
          })
        : table({
            label: "Records",
            columns: [...columnsOf(view.open, toggle), ...(writable.value ? [selection.column] : [])],
            rows,
            id: idOf,
            detail: record && { id: idOf(record), content: use(Record, { key: idOf(record), topic, row: record, formats: view.formats }) },
          }),
      !filtered && el("div", { class: "toolbar" }, more.button),
    ]),
  ];
}

/**
 * Reloads the list after a record is produced from this page. Returns a link to the record, because a search or newer records can hide it.
 * @param {string} topic @param {() => void} reload
 */
function useProduced(topic, reload) {
  const [earlier] = useState(lastProduced.peek());
  const last = lastProduced.value;
  const produced = last !== earlier && last?.topic === topic ? last : null;
  useEffect(() => {
    if (produced) reload();
  }, [produced]);

  if (!produced || produced.offset === null) return null;
  const href = path("topics", topic, produced.partition, produced.offset);
  return el("div", { class: "toolbar" }, el("a", { href }, `Show the new record ${produced.partition}:${produced.offset}`));
}

/**
 * The listed records that the user has ticked, and the column for that. Another request starts again.
 * @param {string} request @param {RecordRow[]} rows
 */
function useSelection(request, rows) {
  const [ids, setIds] = useState(/** @type {string[]} */ ([]));
  useEffect(() => setIds([]), [request]);

  const box = (/** @type {RecordRow} */ row) => {
    const id = idOf(row);
    const checked = ids.includes(id);
    const onChange = () => setIds(checked ? ids.filter((other) => other !== id) : [...ids, id]);
    return el("input", { type: "checkbox", "aria-label": `Select ${id}`, checked, disabled: transactionMark(row) !== null, onChange });
  };
  /** @type {import("../../parts/table.js").Column<RecordRow>} */
  const column = { title: "SELECT", width: 64, number: true, from: 720, cell: box };
  return { rows: rows.filter((row) => ids.includes(idOf(row))), column };
}

/** @param {string | null} failures */
function filterWarning(failures) {
  return failures !== null && el("p", { class: "warn", role: "status" }, use(Sentence, { text: `Warning: ${failures}` }));
}

/** @param {RecordRow} row */
function transactionMark({ transaction }) {
  if (!transaction || transaction === "committed") return null;
  const { text, title } = TRANSACTION_MARKS[transaction];
  return el("strong", { class: "warn", title }, `${text} `);
}

/** @param {URLSearchParams} query @param {number | null} partition @param {number | null} offset @returns {View} */
function viewOf(query, partition, offset) {
  return {
    partition,
    at: query.get("at") ?? (offset === null ? "" : String(offset)),
    to: query.get("to") ?? "",
    text: query.get("text") ?? "",
    filter: query.get("filter") ?? "",
    oldest: query.get("order") === "oldest",
    follow: query.has("follow"),
    formats: { key_format: query.get("key_format") ?? "", value_format: query.get("value_format") ?? "" },
    open: query.get("open") ?? (offset === null ? null : `${partition}:${offset}`),
  };
}

/** @param {string} topic @param {View} view */
function urlOf(topic, { partition, at, to, text, filter, oldest, follow, open, formats }) {
  const parameters = { at, to, text, filter, ...formats, order: oldest && "oldest", follow: follow && 1, open };
  return withQuery(path("topics", topic, partition ?? "messages"), parameters);
}

/**
 * The same selection with the command line.
 * @param {string} topic @param {View} view @param {import("../../lib/position.js").Position} position @param {number | null} end
 */
function equivalentOf(topic, { partition, text, filter, formats }, { from, key }, end) {
  const to = end === null ? null : new Date(end).toJSON();
  const start = from?.startsWith("@") ? new Date(Number(from.slice(1))).toISOString() : from;
  const pattern = text === "" ? null : `(?i)${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`;
  const options = { "-p": partition, "--from": start, "--to": to, "--key": key, "--grep": pattern, "--filter": filter || null };
  const words = Object.entries(options).flatMap(([name, value]) => (value === null ? [] : [name, value]));
  return command("consume", topic, ...words, ...formatWords(formats));
}

/** @param {RecordRow} row */
const idOf = (row) => `${row.partition}:${row.offset}`;

/**
 * @param {string | null} opened @param {(row: RecordRow) => void} toggle
 * @returns {import("../../parts/table.js").Column<RecordRow>[]}
 */
function columnsOf(opened, toggle) {
  return [
    {
      title: "TIME",
      width: 132,
      cell: (row) =>
        el(
          "button",
          {
            class: "link row-link",
            "aria-expanded": opened === idOf(row),
            title: `${dateTime(row.timestamp)} ${zone(row.timestamp)}`,
            onClick: () => toggle(row),
          },
          recent(row.timestamp),
        ),
    },
    { title: "PARTITION:OFFSET", width: 148, number: true, code: true, from: 720, cell: idOf },
    { title: "KEY", width: "18%", code: true, cell: (row) => use(Preview, { content: row.key }) },
    { title: "VALUE", code: true, cell: (row) => [transactionMark(row), use(Preview, { content: row.value })] },
  ];
}

/**
 * The records after the first part. Another request starts again.
 * @param {string} request @param {Records | null} first @param {boolean} follow without older records
 */
function useContinuation(request, first, follow) {
  const [parts, setParts] = useState(/** @type {Records[]} */ ([]));
  const [failure, setFailure] = useState(/** @type {import("../../lib/api.js").Failure | null} */ (null));
  const [running, setRunning] = useState(false);
  useEffect(() => {
    setParts([]);
    setFailure(null);
  }, [request, first]);
  const last = parts.at(-1) ?? first;
  const cursor = last?.cursor ?? null;
  const load = async () => {
    setRunning(true);
    try {
      const next = /** @type {Records} */ (await get(`${request}&cursor=${encodeURIComponent(cursor ?? "")}`));
      setParts((known) => [...known, next]);
    } catch (error) {
      setFailure(/** @type {import("../../lib/api.js").Failure} */ (error));
    }
    setRunning(false);
  };
  return {
    rows: parts.flatMap((part) => part.rows),
    filterFailures: parts.find((part) => part.filter_failures !== null)?.filter_failures ?? null,
    /** The number of records that all parts have searched. */
    scanned: last?.scanned ?? 0,
    button: [
      cursor !== null && !follow && el("button", { onClick: load, disabled: running }, running ? "Searching" : "Continue"),
      failure && use(FailureMessage, { failure }),
    ],
  };
}

/**
 * @param {{
 *   topic: string, rows: RecordRow[], selected: RecordRow[], first: Records, more: ReturnType<typeof useContinuation>, filtered: boolean, pending: boolean
 * }} properties
 */
function Summary({ topic, rows, selected, first, more, filtered, pending }) {
  const replayed = selected.length > 0 ? selected : rows.filter((row) => transactionMark(row) === null);
  const replay = () => openDialog(Replay, { topic, rows: replayed });
  const shown = rows.length;
  const found = filtered
    ? `${count(shown)} ${shown === 1 ? "match" : "matches"} in ${short(more.scanned)} of ${short(first.total)} records`
    : `${count(shown)} of ${plural(first.total, "record")}`;
  return el(
    "div",
    { class: "toolbar" },
    el("span", { role: filtered ? "status" : undefined }, pending ? "Searching" : found),
    filtered && more.button,
    shown > 0 && use(Download, { topic, rows }),
    writable.value &&
      replayed.length > 0 &&
      el("button", { onClick: replay }, `Replay ${count(replayed.length)} ${selected.length > 0 ? "selected" : "listed"}`),
  );
}

/** @param {{ topic: string, rows: RecordRow[] }} properties */
function Download({ topic, rows }) {
  const [failure, setFailure] = useState(/** @type {import("../../lib/api.js").Failure | null} */ (null));
  const [running, setRunning] = useState(false);
  // In the file, such records would look like committed ones, and a replay would deliver them.
  const saved = rows.filter((row) => transactionMark(row) === null);
  const save = async () => {
    setRunning(true);
    setFailure(null);
    try {
      const href = URL.createObjectURL(new Blob(await jsonLines(topic, saved), { type: "application/jsonl" }));
      Object.assign(document.createElement("a"), { href, download: `${topic}.jsonl` }).click();
      URL.revokeObjectURL(href);
    } catch (error) {
      setFailure(/** @type {import("../../lib/api.js").Failure} */ (error));
    }
    setRunning(false);
  };
  return [
    el("button", { onClick: save, disabled: running, title: "The listed records, for chronik produce --json" }, "Download"),
    saved.length < rows.length && el("span", { class: "quiet" }, `without ${plural(rows.length - saved.length, "marked record")}`),
    failure && use(FailureMessage, { failure }),
  ];
}

/** @param {{ view: View, change: (changes: Partial<View>) => void, partitions: number, equivalent: string }} properties */
function Toolbar({ view, change, partitions, equivalent }) {
  const { partition, at, filter, oldest, follow } = view;
  const choose = (/** @type {string} */ value) => change({ partition: value === "" ? null : Number(value), open: null });
  return el(
    "div",
    { class: "toolbar" },
    el(
      "select",
      {
        "aria-label": "Order",
        value: oldest ? "oldest" : "newest",
        onChange: (event) => change({ oldest: event.currentTarget.value === "oldest", follow: false }),
      },
      el("option", { value: "newest" }, "Newest first"),
      el("option", { value: "oldest" }, "Oldest first"),
    ),
    el(
      "select",
      {
        "aria-label": "Partition",
        value: partition === null ? "" : String(partition),
        onChange: (event) => choose(event.currentTarget.value),
      },
      el("option", { value: "" }, "All partitions"),
      Array.from({ length: partitions }, (_, number) =>
        el("option", { key: number, value: String(number) }, `Partition ${number}`),
      ),
    ),
    use(AppliedField, {
      label: "Offset, time or key",
      style: "position",
      value: at,
      change: (text) => change({ at: text, open: null }),
    }),
    use(AppliedField, {
      label: "End time",
      style: "end-time",
      value: view.to,
      change: (text) => change({ to: text, follow: false, open: null }),
    }),
    use(AppliedField, {
      label: "Contains text",
      style: "position",
      value: view.text,
      change: (text) => change({ text, open: null }),
    }),
    use(AppliedField, {
      label: "jq filter, such as .value.amount > 900",
      style: "filter",
      value: filter,
      change: (text) => change({ filter: text, open: null }),
    }),
    formatSelect("Key", view.formats.key_format, (key_format) => change({ formats: { ...view.formats, key_format } })),
    formatSelect("Value", view.formats.value_format, (value_format) => change({ formats: { ...view.formats, value_format } })),
    el("button", { "aria-pressed": follow, onClick: () => change({ follow: !follow, oldest: false, at: "", to: "" }) }, "Follow"),
    use(CopyButton, { text: equivalent, label: "Copy command" }),
  );
}

/** @param {string} part @param {string} value @param {(format: string) => void} change */
function formatSelect(part, value, change) {
  return el(
    "select",
    { "aria-label": `${part} format`, value, onChange: (event) => change(event.currentTarget.value) },
    [["", "Auto"], ...FORMATS].map(([name, title]) => el("option", { key: name, value: name }, `${part}: ${title}`)),
  );
}
