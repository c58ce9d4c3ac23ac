// Who may use the cluster: rights, roles, users and quotas.

import { use } from "../lib/element.js";
import { ACCESS_TABS } from "../lib/route.js";
import { Head, tabs } from "../parts/page.js";
import { Quotas } from "./access/quotas.js";
import { Rights } from "./access/rights.js";
import { Roles } from "./access/roles.js";
import { Users } from "./access/users.js";

/** @typedef {import("../lib/element.js").Children} Children */

const PARTS = { rights: Rights, roles: Roles, users: Users, quotas: Quotas };

/** @param {{ tab: import("../lib/route.js").AccessTab }} properties */
export function Access({ tab }) {
  return use(PARTS[tab], {
    /** The head of all parts. @param {Children} state @param {Children} actions */
    head: (state, actions) => [
      use(Head, { title: "Access", state, children: actions }),
      tabs(
        "Parts of the page",
        ACCESS_TABS.map((name) =>
          name === "rights" ? { name: "ACLs", href: "/access", current: name === tab } : { name, href: `/access/${name}`, current: name === tab },
        ),
      ),
    ],
  });
}
