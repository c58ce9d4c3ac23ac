// The topics of a mirror.

import { el, use } from "../../lib/element.js";
import { place, setQuery } from "../../lib/location.js";
import { useList } from "../../lib/paging.js";
import { path } from "../../lib/route.js";
import { count, duration } from "../../lib/units.js";
import { Check, Filter } from "../../parts/field.js";
import { section } from "../../parts/page.js";
import { Empty, matches, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { RowLink } from "../../parts/text.js";
import { copiedCell, stateCell } from "./cells.js";

/** @typedef {import("../../parts/table.js").Column<import("../../api").MirrorTopicRow>} Column */

const REFRESH_MS = 2000;

/** @type {Column[]} */
const COLUMNS = [
  { title: "TOPIC", sort: "topic", cell: (row) => use(RowLink, { href: path("topics", row.topic), name: row.topic }) },
  {
    title: "STATE",
    width: 112,
    sort: "state",
    cell: ({ state, is_failover: isFailover, fault }) =>
      stateCell(isFailover && state === "promoted" ? "failed over" : state, fault),
  },
  { title: "PARTITIONS", width: 104, number: true, from: 1100, cell: (row) => count(row.partitions) },
  {
    title: "COPIED",
    width: 92,
    number: true,
    from: 720,
    sort: "copied_percent",
    largestFirst: false,
    cell: copiedCell,
  },
  { title: "LAG", width: 120, number: true, sort: "lag", cell: (row) => count(row.lag) },
  { title: "BEHIND", width: 92, number: true, from: 720, sort: "lag_ms", cell: (row) => duration(row.lag_ms) },
];
/** @type {Column[]} */
const FAILOVER_COLUMNS = [
  { title: "ABORTED", width: 92, number: true, from: 1100, cell: (row) => count(row.aborted_transactions) },
  { title: "LOWERED", width: 92, number: true, from: 1100, cell: (row) => count(row.lowered_offsets) },
];

/** @param {{ mirror: string, hasFailover: boolean }} properties */
export function MirrorTopics({ mirror, hasFailover }) {
  const { query } = place.value;
  const [search, withLag] = [query.get("search") ?? "", query.has("lag")];
  const filters = { search, with_lag: withLag };
  const { data, view } = useList(
    path("mirrors", mirror, "topics"),
    filters,
    { by: "topic", descending: false },
    REFRESH_MS,
  );
  const filtered = search !== "" || withLag;
  const columns = hasFailover ? [...COLUMNS, ...FAILOVER_COLUMNS] : COLUMNS;
  const empty = filtered
    ? { text: "No topic matches.", action: "Clear filter", run: () => setQuery({ search: null, lag: null }) }
    : { text: "The mirror has no topic yet." };
  return section(
    "Topics",
    [
      el(
        "div",
        { class: "toolbar" },
        use(Filter, { label: "Filter by name", value: search, change: (text) => setQuery({ search: text }) }),
        use(Check, { label: "Only with lag", checked: withLag, change: (on) => setQuery({ lag: on ? "1" : null }) }),
      ),
      whenLoaded(data, ({ rows, matched }) =>
        matched === 0 ? use(Empty, empty) : table({ label: "Topics", columns, rows, id: (row) => row.topic, ...view }),
      ),
    ],
    data.value && matches(data.value, "topic", filtered),
  );
}
