// Access control entries: which user, group or role may do what.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { place, setQuery } from "../../lib/location.js";
import { withQuery } from "../../lib/route.js";
import { writable } from "../../lib/session.js";
import { count } from "../../lib/units.js";
import { CheckRight } from "../../dialogs/check-right.js";
import { GrantRight } from "../../dialogs/grant-right.js";
import { RevokeRight } from "../../dialogs/revoke-right.js";
import { Command } from "../../parts/command.js";
import { openDialog } from "../../parts/dialog.js";
import { Filter } from "../../parts/field.js";
import { Empty, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name } from "../../parts/text.js";

/** @typedef {import("../../api").AclEntry} AclEntry */
/** @typedef {{ head: (state: import("../../lib/element.js").Children, actions?: import("../../lib/element.js").Children) => import("../../lib/element.js").Children }} Properties */

const REFRESH_MS = 10_000;
const ROWS_MAX = 500;
const AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin";

/** @param {Properties} properties */
export function Rights({ head }) {
  const search = place.value.query.get("search") ?? "";
  const data = /** @type {import("../../lib/data.js").Data<import("../../api").Acls>} */ (
    useOnce(withQuery("/acls", { search, limit: ROWS_MAX }), REFRESH_MS)
  );
  const acls = data.value;
  const actions = acls?.enabled && [
    el("button", { onClick: () => openDialog(CheckRight, {}) }, "Check access"),
    writable.value &&
      el("button", { class: "main", onClick: () => openDialog(GrantRight, { saved: data.reload }) }, "Grant access"),
  ];
  return [
    head(acls && (acls.enabled ? entriesOf(acls) : "All clients have all permissions."), actions),
    whenLoaded(data, ({ enabled, total, matched, rows }) => {
      if (!enabled) return use(Disabled, {});
      if (total === 0) return use(Empty, { text: "No ACL exists. Only super users have access." });
      return [
        el(
          "div",
          { class: "toolbar" },
          use(Filter, { label: "User, operation or resource", value: search, change: (text) => setQuery({ search: text }), width: 336 }),
        ),
        matched > rows.length &&
          el("p", { class: "quiet" }, `The first ${count(rows.length)} ACLs. The filter finds the others.`),
        matched === 0
          ? use(Empty, { text: `No ACL contains ${search}.`, action: "Clear filter", run: () => setQuery({ search: null }) })
          : entries(rows, data.reload),
      ];
    }),
  ];
}

/** @param {import("../../api").Acls} acls */
function entriesOf({ matched, total }) {
  const all = total === 1 ? "1 ACL" : `${count(total)} ACLs`;
  return matched === total ? `${all}.` : `${count(matched)} of ${all}.`;
}

/** The cluster has no authorizer. */
function Disabled() {
  return el(
    "div",
    { class: "message" },
    el(
      "p",
      null,
      "The cluster has no authorizer, so it does not check permissions. To restrict access, add these lines to the configuration of all nodes, with the name of your own administrator, and restart them one after the other:",
    ),
    use(Command, { text: AUTHORIZER }),
  );
}

/** @param {AclEntry[]} rows @param {() => void} saved */
function entries(rows, saved) {
  return table({
    label: "ACLs",
    rows,
    id: (row) => Object.values(row).join(" "),
    columns: [
      { title: "PRINCIPAL", cell: (entry) => principal(entry, saved) },
      { title: "PERMISSION", width: "30%", cell: right },
      { title: "RESOURCE", cell: (entry) => use(Name, { name: entry.resource }) },
      { title: "FROM ADDRESS", width: 176, from: 720, cell: ({ host }) => (host === "*" ? el("span", { class: "quiet" }, "any") : host) },
    ],
  });
}

/** @param {AclEntry} entry @param {() => void} saved */
function principal(entry, saved) {
  // A user named Group:devs keeps its type, because it would look like the group.
  const name = use(Name, { name: entry.principal.replace(/^User:(?!.*:)/, "") });
  if (!writable.value) return name;
  const open = () => openDialog(RevokeRight, { entry, saved });
  return el("button", { class: "link row-link", "aria-label": `Revoke a permission of ${entry.principal}`, onClick: open }, name);
}

/** @param {AclEntry} entry */
function right({ permission, operation }) {
  return permission === "deny" ? el("span", { class: "bad" }, `! deny ${operation}`) : operation;
}
