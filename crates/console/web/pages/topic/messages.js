// The records of a topic: by offset, time or key, filtered, newest or oldest first, and live.

import { useEffect, useMemo, useState } from "preact/hooks";
import { get } from "../../lib/api.js";
import { command } from "../../lib/command.js";
import { useLive, useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { navigate, place } from "../../lib/location.js";
import { parsePosition } from "../../lib/position.js";
import { jsonLines } from "../../lib/records.js";
import { path, withQuery } from "../../lib/route.js";
import { dateTime, recent, zone } from "../../lib/time.js";
import { count, plural, short } from "../../lib/units.js";
import { lastProduced } from "../../dialogs/produce.js";
import { Preview } from "../../parts/content.js";
import { CopyButton } from "../../parts/command.js";
import { AppliedField } from "../../parts/field.js";
import { Empty, FailureMessage, Incomplete, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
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
 * @typedef {{ partition: number | null, at: string, text: string, filter: string, oldest: boolean, follow: boolean, open: string | null }} View
 */

/** @param {{ detail: import("../../api").TopicDetail, partition: number | null, offset: number | null }} properties */
export function Messages({ detail: { topic, partition_count: partitions }, partition, offset }) {
  const view = viewOf(place.value.query, partition, offset);
  const change = (/** @type {Partial<View>} */ changes) => navigate(urlOf(topic, { ...view, ...changes }), { replace: true });
  const { from, key } = useMemo(() => parsePosition(view.at), [view.at]);
  const request = withQuery(`${path("topics", topic)}/records`, {
    ...{ partition, from, key, text: view.text, filter: view.filter },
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

  return [
    use(Toolbar, { view, change, partitions, equivalent: equivalentOf(topic, view, from, key) }),
    produced,
    whenLoaded(data, (first) => [
      first.unknown_partitions > 0 &&
        use(Incomplete, { text: `The records of ${plural(first.unknown_partitions, "partition")} without a leader are missing.` }),
      use(Summary, { topic, rows, first, more, filtered, pending: data.pending }),
      rows.length === 0 && first.cursor === null
        ? use(Empty, {
            text: view.follow ? "Waiting for the next record." : "No record matches.",
            action: "Show the newest records",
            run: () => change({ at: "", text: "", filter: "", oldest: false }),
          })
        : table({
            label: "Records",
            columns: columnsOf(view.open, toggle),
            rows,
            id: idOf,
            detail: record && { id: idOf(record), content: use(Record, { key: idOf(record), topic, row: record }) },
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
    text: query.get("text") ?? "",
    filter: query.get("filter") ?? "",
    oldest: query.get("order") === "oldest",
    follow: query.has("follow"),
    open: query.get("open") ?? (offset === null ? null : `${partition}:${offset}`),
  };
}

/** @param {string} topic @param {View} view */
function urlOf(topic, { partition, at, text, filter, oldest, follow, open }) {
  const parameters = { at, text, filter, order: oldest && "oldest", follow: follow && 1, open };
  return withQuery(path("topics", topic, partition ?? "messages"), parameters);
}

/** The same selection with the command line. @param {string} topic @param {View} view @param {string | null} from @param {string | null} key */
function equivalentOf(topic, { partition, text, filter }, from, key) {
  const start = from?.startsWith("@") ? new Date(Number(from.slice(1))).toISOString() : from;
  const pattern = text === "" ? null : `(?i)${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`;
  const options = { "-p": partition, "--from": start, "--key": key, "--grep": pattern, "--filter": filter || null };
  return command("consume", topic, ...Object.entries(options).flatMap(([name, value]) => (value === null ? [] : [name, value])));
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
 *   topic: string, rows: RecordRow[], first: Records, more: ReturnType<typeof useContinuation>, filtered: boolean, pending: boolean
 * }} properties
 */
function Summary({ topic, rows, first, more, filtered, pending }) {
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
    el("button", { "aria-pressed": follow, onClick: () => change({ follow: !follow, oldest: false, at: "" }) }, "Follow"),
    use(CopyButton, { text: equivalent, label: "Copy command" }),
  );
}
