// The list of groups.

import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { useList } from "../lib/paging.js";
import { path } from "../lib/route.js";
import { count, duration, lagOf, short, UNKNOWN } from "../lib/units.js";
import { Command } from "../parts/command.js";
import { Check, Filter } from "../parts/field.js";
import { Head } from "../parts/page.js";
import { Sparkline } from "../parts/sparkline.js";
import { Empty, matches, Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";

/** @typedef {import("../api").GroupRow} GroupRow */

/** @type {import("../parts/table.js").Column<GroupRow>[]} */
const COLUMNS = [
  { title: "GROUP", sort: "group", cell: (row) => use(RowLink, { href: path("groups", row.group), name: row.group }) },
  { title: "TYPE", width: 104, from: 720, sort: "kind", cell: (row) => row.kind },
  { title: "STATE", width: 160, from: 720, sort: "state", cell: (row) => row.state ?? UNKNOWN },
  { title: "MEMBERS", width: 96, number: true, from: 1100, sort: "members", cell: (row) => count(row.members) },
  { title: "TOPICS", width: 84, number: true, from: 1400, cell: (row) => count(row.topics) },
  { title: "LAG", width: 112, number: true, sort: "lag", cell: lagOf },
  { title: "LAST HOUR", width: 184, from: 1400, cell: (row) => use(Sparkline, { series: row.history, label: "Lag, last hour", format: short }) },
  {
    title: "BEHIND",
    width: 96,
    number: true,
    sort: "behind_ms",
    cell: (row) => (row.lag === 0 ? UNKNOWN : duration(row.behind_ms)),
  },
];

export function Groups() {
  const { query } = place.value;
  const search = query.get("search") ?? "";
  const withLag = query.has("lag");
  const filtered = search !== "" || withLag;
  const { data, view } = useList("/groups", { search, with_lag: withLag }, { by: "group", descending: false });
  const page = data.value;
  const clear = () => setQuery({ search: null, lag: null });
  return [
    use(Head, { title: "Groups", state: page && matches(page, "group", filtered) }),
    page?.matched === 0 && !filtered
      ? el(
          "div",
          { class: "message" },
          el(
            "p",
            { class: "quiet" },
            `No consumer group ${page.unchecked.length > 0 ? "that you may see " : ""}exists.`,
            " A group appears when a consumer with a group.id subscribes to a topic, for example:",
          ),
          use(Command, { text: command("consume", "TOPIC", "-g", "GROUP") }),
        )
      : [
          el(
            "div",
            { class: "toolbar" },
            use(Filter, { label: "Filter by name", value: search, change: (text) => setQuery({ search: text }) }),
            use(Check, { label: "Only with lag", checked: withLag, change: (on) => setQuery({ lag: on ? "1" : null }) }),
          ),
          whenLoaded(data, ({ rows, matched }) => [
            matched === 0
              ? use(Empty, {
                  text: search ? `No group matches ${search}.` : "No group has unread records.",
                  action: "Clear filter",
                  run: clear,
                })
              : table({ label: "Consumer groups", columns: COLUMNS, rows, id: (row) => row.group, ...view }),
          ]),
        ],
    use(Unchecked, { items: page?.unchecked ?? [] }),
  ];
}
