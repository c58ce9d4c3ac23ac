// The list of subjects in the schema registry.

import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { useList } from "../lib/paging.js";
import { path } from "../lib/route.js";
import { formatTitle } from "../lib/schemas.js";
import { writable } from "../lib/session.js";
import { UNKNOWN } from "../lib/units.js";
import { RegisterSchema } from "../dialogs/register-schema.js";
import { openDialog } from "../parts/dialog.js";
import { Check, Filter } from "../parts/field.js";
import { Head } from "../parts/page.js";
import { Empty, Incomplete, matches, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { RowLink } from "../parts/text.js";

/** Each row is a request to the registry, and subjects change seldom. */
const UPDATE_MS = 15_000;

/** @type {import("../parts/table.js").Column<import("../api").SubjectRow>[]} */
const COLUMNS = [
  { title: "SUBJECT", cell: (row) => use(RowLink, { href: path("schemas", row.subject), name: row.subject }) },
  { title: "FORMAT", width: 120, from: 720, cell: (row) => (row.format === null ? UNKNOWN : formatTitle(row.format)) },
  { title: "VERSION", width: 84, number: true, cell: (row) => row.version ?? UNKNOWN },
  { title: "ID", width: 84, number: true, cell: (row) => row.id ?? UNKNOWN },
];

export function Subjects() {
  const { query } = place.value;
  const [search, deleted] = [query.get("search") ?? "", query.has("deleted")];
  const { data, view } = useList("/subjects", { search, deleted }, { by: "subject", descending: false }, UPDATE_MS);
  const register = () => openDialog(RegisterSchema, { detail: null });
  return [
    use(Head, {
      title: "Schemas",
      state: data.value && matches(data.value, "subject", search !== ""),
      children: el("button", { class: "main", onClick: register }, writable.value ? "Register schema" : "Check schema"),
    }),
    el(
      "div",
      { class: "toolbar" },
      use(Filter, { label: "Filter by name", value: search, change: (text) => setQuery({ search: text }) }),
      use(Check, {
        label: "Deleted subjects",
        checked: deleted,
        change: (on) => setQuery({ deleted: on ? "1" : null }),
      }),
    ),
    whenLoaded(data, ({ rows, matched, incomplete }) => [
      use(Incomplete, { text: incomplete }),
      matched > 0
        ? table({ label: "Subjects", columns: COLUMNS, rows, id: (row) => row.subject, ...view })
        : search
          ? use(Empty, {
              text: `No subject matches ${search}.`,
              action: "Clear filter",
              run: () => setQuery({ search: null }),
            })
          : use(Empty, {
              text: "There is no subject that you may read. Serializers register their schemas with the first record.",
            }),
    ]),
  ];
}
