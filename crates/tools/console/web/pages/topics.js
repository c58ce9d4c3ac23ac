// The list of topics.

import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { useList } from "../lib/paging.js";
import { path } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { bytes, count, duration, lagOf, plural, rate } from "../lib/units.js";
import { CreateTopic } from "../dialogs/create-topic.js";
import { openDialog } from "../parts/dialog.js";
import { Check, Filter } from "../parts/field.js";
import { FirstRecord } from "../parts/first-record.js";
import { Head } from "../parts/page.js";
import { Sparkline } from "../parts/sparkline.js";
import { Empty, matches, Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";
import { DeletedTopics } from "./deleted-topics.js";

/** @typedef {import("../api").TopicRow} TopicRow */

/** @type {import("../parts/table.js").Column<TopicRow>[]} */
const COLUMNS = [
  { title: "TOPIC", sort: "topic", cell: (row) => use(RowLink, { href: path("topics", row.topic), name: row.topic }) },
  { title: "PARTITIONS", width: 104, number: true, from: 720, sort: "partitions", cell: (row) => count(row.partitions) },
  { title: "REPLICAS", width: 92, number: true, from: 720, cell: replicas },
  { title: "SIZE", width: 84, number: true, sort: "size_bytes", cell: (row) => bytes(row.total_bytes) },
  { title: "RECORDS IN", width: 112, number: true, sort: "records_in", cell: (row) => rate(row.records_in) },
  {
    title: "LAST HOUR",
    width: 184,
    from: 1400,
    cell: (row) => use(Sparkline, { series: row.history, label: "Records in, last hour", format: rate }),
  },
  { title: "GROUPS", width: 76, number: true, from: 1600, cell: (row) => count(row.groups) },
  { title: "LARGEST LAG", width: 196, from: 1100, sort: "lag", largestFirst: true, cell: largestLag },
  { title: "RETENTION", width: 104, from: 1600, cell: retention },
];

export function Topics() {
  const { query } = place.value;
  const search = query.get("search") ?? "";
  const [withLag, internal] = [query.has("lag"), query.has("internal")];
  const { data, view } = useList("/topics", { search, with_lag: withLag, internal }, { by: "topic", descending: false });
  const filtered = search !== "" || withLag;
  const clear = () => setQuery({ search: null, lag: null });
  const create = writable.value && el("button", { class: "main", onClick: () => openDialog(CreateTopic, {}) }, "Create topic");
  const page = data.value;
  return [
    use(Head, { title: "Topics", state: page && matches(page, "topic", filtered), children: create }),
    page?.matched === 0 && !filtered && !internal
      ? use(FirstRecord, { topic: null })
      : [
          el(
            "div",
            { class: "toolbar" },
            use(Filter, { label: "Filter by name", value: search, change: (text) => setQuery({ search: text }) }),
            use(Check, { label: "Only with lag", checked: withLag, change: (on) => setQuery({ lag: on ? "1" : null }) }),
            use(Check, { label: "Internal topics", checked: internal, change: (on) => setQuery({ internal: on ? "1" : null }) }),
          ),
          whenLoaded(data, ({ rows, matched }) => [
            matched === 0 && filtered
              ? use(Empty, {
                  text: search ? `No topic matches ${search}.` : "No group has unread records.",
                  action: "Clear filter",
                  run: clear,
                })
              : table({ label: "Topics", columns: COLUMNS, rows, id: (row) => row.topic, ...view }),
          ]),
        ],
    use(DeletedTopics, { search }),
    use(Unchecked, { items: page?.unchecked ?? [] }),
  ];
}

/** @param {TopicRow} row */
function replicas({ replicas: all, in_sync: synced, offline, under_replicated: lacking }) {
  const text = `${synced} of ${all}`;
  if (offline > 0) return el("span", { class: "bad", title: `${plural(offline, "partition")} without a leader` }, `! ${text}`);
  if (lacking > 0) return el("span", { class: "warn", title: `${plural(lacking, "partition")} without all in-sync replicas` }, `! ${text}`);
  return el("span", { title: "All replicas are in sync" }, text);
}

/** @param {TopicRow} row */
function largestLag(row) {
  const { lag, lag_group: group, behind_ms: behind } = row;
  if (!lag || group === null) return count(lag);
  const isAgeKnown = behind !== null && row.unknown_partitions === 0;
  return el("a", { href: path("groups", group) }, `${group}, ${isAgeKnown ? duration(behind) : lagOf(row)}`);
}

/** @param {TopicRow} row */
function retention({ cleanup_policy: policy, retention_ms: time }) {
  if (policy === "compact") return "compacted";
  return time === -1 ? "unlimited" : duration(time);
}
