// Roles: the users and groups that share rights.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { place, setQuery } from "../../lib/location.js";
import { withQuery } from "../../lib/route.js";
import { writable } from "../../lib/session.js";
import { count, plural } from "../../lib/units.js";
import { CreateRole, EditRole } from "../../dialogs/change-role.js";
import { openDialog } from "../../parts/dialog.js";
import { Filter } from "../../parts/field.js";
import { Empty, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name } from "../../parts/text.js";

/** @typedef {import("../../api").Page_AccessRole["rows"][number]} Role */

const REFRESH_MS = 10_000;
const ROWS_MAX = 500;

/** @param {import("./rights.js").Properties} properties */
export function Roles({ head }) {
  const search = place.value.query.get("search") ?? "";
  const data = /** @type {import("../../lib/data.js").Data<import("../../api").Roles>} */ (
    useOnce(withQuery("/roles", { search, limit: ROWS_MAX }), REFRESH_MS)
  );
  const roles = data.value;
  const create = el(
    "button",
    { class: "main", onClick: () => openDialog(CreateRole, { saved: data.reload }) },
    "Create role",
  );

  return [
    head(roles?.enabled && `${plural(roles.total, "role")}.`, roles?.enabled && writable.value && create),
    whenLoaded(data, ({ enabled, total, matched, rows }) => {
      if (!enabled)
        return use(Empty, {
          text: "Roles need a Chronik cluster with an authorizer.",
        });
      if (total === 0)
        return use(Empty, { text: "No role exists. A role gives the same permissions to several users and groups." });

      return [
        el(
          "div",
          { class: "toolbar" },
          use(Filter, { label: "Role or member", value: search, change: (text) => setQuery({ search: text }) }),
        ),
        matched > rows.length &&
          el("p", { class: "quiet" }, `The first ${count(rows.length)} roles. The filter finds the others.`),
        matched === 0
          ? use(Empty, {
              text: `No role or member contains ${search}.`,
              action: "Clear filter",
              run: () => setQuery({ search: null }),
            })
          : roleTable(rows, data.reload),
      ];
    }),
  ];
}

/** @param {Role[]} rows @param {() => void} saved */
function roleTable(rows, saved) {
  return table({
    label: "Roles",
    rows,
    id: (role) => role.name,
    columns: [
      { title: "ROLE", width: "30%", cell: (role) => roleName(role, saved) },
      { title: "MEMBERS", cell: ({ members }) => use(Name, { name: members.join(", ") || "none" }) },
      {
        title: "RIGHTS",
        width: 96,
        cell: ({ name }) =>
          el(
            "a",
            { href: withQuery("/access", { search: `Role:${name}` }), "aria-label": `Permissions of ${name}` },
            "Show",
          ),
      },
    ],
  });
}

/** @param {Role} role @param {() => void} saved */
function roleName(role, saved) {
  const name = use(Name, { name: role.name });
  if (!writable.value) return name;

  const open = () => openDialog(EditRole, { role, saved });
  return el("button", { class: "link row-link", "aria-label": `Change ${role.name}`, onClick: open }, name);
}
