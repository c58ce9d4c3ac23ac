// Users with passwords that the cluster stores.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { withQuery } from "../../lib/route.js";
import { writable } from "../../lib/session.js";
import { plural } from "../../lib/units.js";
import { CreateUser, EditUser } from "../../dialogs/change-user.js";
import { openDialog } from "../../parts/dialog.js";
import { Empty, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name } from "../../parts/text.js";

/** @typedef {import("../../api").User} User */

/** @param {import("./rights.js").Properties} properties */
export function Users({ head }) {
  const data = /** @type {import("../../lib/data.js").Data<User[]>} */ (useOnce("/users"));
  const create = el("button", { class: "main", onClick: () => openDialog(CreateUser, { saved: data.reload }) }, "Create user");
  return [
    head(data.value && `${plural(data.value.length, "user")} with a password in the cluster.`, data.value && writable.value && create),
    whenLoaded(data, (rows) =>
      rows.length === 0
        ? use(Empty, { text: "The cluster stores no passwords. Clients can also log in with certificates or tokens." })
        : table({
            label: "Users",
            rows,
            id: (row) => row.user,
            columns: [
              { title: "USER", cell: (row) => user(row, data.reload) },
              { title: "MECHANISMS", width: "40%", cell: (row) => row.mechanisms.join(", ") },
              {
                title: "RIGHTS",
                width: 96,
                cell: (row) =>
                  el("a", { href: withQuery("/access", { search: `User:${row.user}` }), "aria-label": `Permissions of ${row.user}` }, "Show"),
              },
            ],
          }),
    ),
  ];
}

/** @param {User} row @param {() => void} saved */
function user({ user: name }, saved) {
  if (!writable.value) return use(Name, { name });
  const open = () => openDialog(EditUser, { user: name, saved });
  return el("button", { class: "link row-link", "aria-label": `Change ${name}`, onClick: open }, use(Name, { name }));
}
