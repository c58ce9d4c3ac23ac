// The Iceberg table of a topic: its state, the settings of its readers, and its columns.

import { useState } from "preact/hooks";
import { command } from "../../lib/command.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { path, withQuery } from "../../lib/route.js";
import { writable } from "../../lib/session.js";
import { recent } from "../../lib/time.js";
import { bytes, count, plural, UNKNOWN } from "../../lib/units.js";
import { EditSetting } from "../../dialogs/edit-setting.js";
import { CopyButton } from "../../parts/command.js";
import { openDialog } from "../../parts/dialog.js";
import { Diagnosis } from "../../parts/findings.js";
import { figures, section } from "../../parts/page.js";
import { Empty, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name, Readable } from "../../parts/text.js";

/** @typedef {import("../../api").TableStatus} TableStatus */
/** @typedef {import("../../api").TopicTable} Described */

/** Each update asks the leaders, the writer and the object store. */
const REFRESH_MS = 5000;
const KEY = "table.enable";
const ROWS_NOTE = "Rows of the newest files. Times are in UTC.";
const ABSENT =
  "This topic has no table. A table keeps its records in the Iceberg format, which ClickHouse, DuckDB, polars, pyiceberg, Spark and Trino can query.";

/** @type {Record<string, string | undefined>} */
const STATES = { running: "Running", paused: "Paused", "no-topic": "No topic" };
/** @type {Record<string, string | undefined>} */
const MODES = {
  append: "a row for each record",
  latest: "the last record of each key",
  debezium: "the last change of each key",
};
/** @type {Record<string, string | undefined>} */
const READERS = { clickhouse: "ClickHouse", duckdb: "DuckDB", spark: "Spark", trino: "Trino" };

/** @param {{ detail: import("../../api").TopicDetail }} properties */
export function TopicTable({ detail: { topic, settings } }) {
  const source = path("topics", topic);
  // Behind a proxy, the node does not know the address that readers need.
  const address = withQuery(`${source}/table`, { origin: location.origin });
  const data = /** @type {import("../../lib/data.js").Data<Described>} */ (useOnce(address, REFRESH_MS));
  // A user who may not read the settings may not change them either.
  const setting = writable.value ? settings.find(({ key }) => key === KEY) : undefined;
  const change = {
    target: `topic/${topic}`,
    source: `${source}/settings`,
    own: false,
    proposed: "true",
    saved: data.reload,
  };
  const offer = (/** @type {string} */ text, /** @type {string} */ action) =>
    use(Empty, setting ? { text, action, run: () => openDialog(EditSetting, { setting, ...change }) } : { text });
  return whenLoaded(data, ({ table: status, unavailable, readers, login_hint }) => {
    if (unavailable) return use(Empty, { text: unavailable });
    if (!status) return offer(ABSENT, "Enable table");
    return [
      status.state === "paused" && offer("The table gets no new records, and stays readable.", "Resume table"),
      figuresOf(status),
      use(Diagnosis, { findings: findingsOf(status) }),
      status.rows > 0 && status.columns !== null && section("First rows", use(FirstRows, { source }), ROWS_NOTE),
      use(Connect, { topic, readers, login_hint }),
      section("Columns", columnsOf(status)),
    ];
  });
}

/** @param {TableStatus} status */
function figuresOf({
  state,
  writer,
  mode,
  lag,
  committed_ms: committed,
  rows,
  error_rows: errors,
  lost_offsets: lost,
  files,
  bytes: size,
}) {
  return [
    figures("State of the table", [
      ["State", STATES[state] ?? state, writer === null ? "" : `on node ${writer}`],
      ["Mode", mode || UNKNOWN, MODES[mode] ?? ""],
      ["Lag", count(lag), "offsets that only the topic has"],
      ["Last commit", committed === null ? UNKNOWN : recent(committed), "the last change of the files"],
    ]),
    figures("Content of the table", [
      ["Rows", count(rows), "at the last commit"],
      ["Error rows", count(errors), "ever written with _kafka_error"],
      ["Lost offsets", count(lost), "deleted before they were read"],
      ["Size", bytes(size), `in ${plural(files, "file")}`],
    ]),
  ];
}

/** @param {TableStatus} status */
function findingsOf({ name, state, cause, divergences }) {
  const findings = /** @type {import("../../api").Finding[]} */ ([]);
  if (cause !== null) findings.push({ text: `The table does not advance: ${cause}.`, evidence: null, command: null });
  if (divergences > 0)
    findings.push({ text: "The table has rows that its topic has lost.", evidence: null, command: null });
  if (state === "no-topic")
    findings.push({
      text: "This is the table of a deleted topic with the same name.",
      evidence: "The present topic can have a table after this one is dropped with its rows.",
      command: command("table", "drop", name),
    });
  return findings;
}

/** The columns keep their width, so a wide table scrolls. @param {{ source: string }} properties */
function FirstRows({ source }) {
  const data = /** @type {import("../../lib/data.js").Data<import("../../api").FirstRows>} */ (
    useOnce(`${source}/table/rows`)
  );
  const cell = (/** @type {string | null} */ text) =>
    text === null
      ? el("td", { class: "code quiet" }, "null")
      : el("td", { class: "code", title: text }, use(Readable, { text }));

  return whenLoaded(data, ({ columns, rows }) => {
    if (rows.length === 0) return el("p", { class: "quiet" }, "The broker has returned no rows.");
    const head = el(
      "tr",
      null,
      columns.map((name) => el("th", { scope: "col" }, name)),
    );
    const body = rows.map((row) => el("tr", null, row.map(cell)));
    return el(
      "div",
      { class: "first-rows", tabIndex: 0, role: "group", "aria-label": "First rows" },
      el("table", { "aria-label": "First rows" }, el("thead", null, head), el("tbody", null, body)),
    );
  });
}

/** @param {{ topic: string } & Pick<Described, "readers" | "login_hint">} properties */
function Connect({ topic, readers, login_hint: loginHint }) {
  const [chosen, setChosen] = useState("duckdb");
  const text = readers.find(({ reader }) => reader === chosen)?.settings;
  if (text === undefined)
    return section(
      "Connect",
      el("p", { class: "quiet" }, "The broker has no admin listener, which serves the catalog."),
    );
  const button = (/** @type {import("../../api").TableReader} */ { reader }) =>
    el(
      "button",
      { key: reader, "aria-pressed": reader === chosen, onClick: () => setChosen(reader) },
      READERS[reader] ?? reader,
    );
  return section(
    "Connect",
    [
      el(
        "div",
        { class: "toolbar languages", role: "group", "aria-label": "Reader" },
        readers.map(button),
        el("span", { class: "grow" }),
        use(CopyButton, { text, label: "Copy" }),
      ),
      el("pre", { class: "sample", tabIndex: 0 }, text),
    ],
    [
      ["Readers find the table ", el("code", null, topic), " in the namespace ", el("code", null, "topics"), "."],
      loginHint !== null && ` ${loginHint} The user needs the permission to read the topic.`,
    ],
  );
}

/** @param {TableStatus} status */
function columnsOf({ columns, committed_ms: committed }) {
  if (columns === null) {
    const reason =
      committed === null
        ? "before the first commit"
        : "without the permission to read the topic, and while the object store does not respond";
    return el("p", { class: "quiet" }, `The columns are unknown ${reason}.`);
  }
  return table({
    label: "Columns",
    rows: columns,
    id: (row) => row.name,
    columns: [
      { title: "COLUMN", width: "40%", code: true, cell: ({ name }) => use(Name, { name }) },
      { title: "TYPE", code: true, cell: ({ type }) => el("span", { title: type }, type) },
    ],
  });
}
