// Removes an access control entry.

import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";

/** @param {{ entry: import("../api").AclEntry, saved: () => void }} properties */
export function RevokeRight({ entry, saved }) {
  const { principal, permission, operation, resource, host } = entry;
  const denies = permission === "deny";
  const dryRun = useDryRun("DELETE", "/acls", entry);
  const run = async () => {
    await send("DELETE", "/acls", entry);
    saved();
    return `Removed an ACL of ${principal}.`;
  };
  const effect = denies
    ? "Afterwards, other ACLs decide about this operation."
    : "Clients lose this permission at once, unless another ACL allows it.";
  return use(Dialog, {
    title: "Remove ACL",
    action: "Remove",
    danger: true,
    ready: dryRun.value !== null,
    command: command("acl", "revoke", principal, operation, "--on", resource, "--host", host, denies ? "--deny" : null),
    run,
    children: [
      use(Consequences, dryRun),
      el("p", null, effect),
    ],
  });
}
