// Allows a user, group or role operations, or denies them.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Check, Field, Select } from "../parts/field.js";
import { OPERATIONS, resourceOf, ResourceFields } from "../parts/resource.js";

/** @param {{ saved: () => void }} properties */
export function GrantRight({ saved }) {
  const [user, setUser] = useState("");
  const [type, setType] = useState("topic");
  const [name, setName] = useState("");
  const [chosen, setChosen] = useState(/** @type {string[]} */ (["read"]));
  const [deny, setDeny] = useState(false);
  const [host, setHost] = useState("");
  const possible = OPERATIONS[type] ?? [];
  const operations = possible.filter((operation) => chosen.includes(operation));
  const resource = resourceOf(type, name);
  const body = { user, operations, resource, host: host || null, deny };
  const isComplete = user !== "" && resource !== null && operations.length > 0;
  const dryRun = useDryRun("POST", "/acls", isComplete ? body : null);
  const run = async () => {
    await send("POST", "/acls", body);
    saved();
    return `${deny ? "Denied" : "Allowed"} ${user} ${operations.join(", ")} on ${resource}.`;
  };
  const options = [...(host ? ["--host", host] : []), ...(deny ? ["--deny"] : [])];
  const toggle = (/** @type {string} */ operation, /** @type {boolean} */ on) =>
    setChosen(on ? [...chosen, operation] : chosen.filter((one) => one !== operation));
  return use(Dialog, {
    title: "Grant access",
    action: deny ? "Deny" : "Allow",
    ready: dryRun.value !== null,
    command: command("acl", "grant", user || "USER", operations.join(",") || "OPERATION", resource ?? "RESOURCE", ...options),
    run,
    children: [
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "User, group or role", value: user, change: setUser, hint: "ann, Group:devs, Role:payments, or * for every user" }),
        use(Field, {
          label: "Only from address",
          value: host,
          change: setHost,
          hint: "An IP address, or a range such as 10.0.0.0/8",
          input: { placeholder: "Any" },
        }),
      ),
      use(ResourceFields, { type, name, setType, setName, hint: "orders* for all names that begin with orders" }),
      el(
        "fieldset",
        null,
        el("legend", null, "Operations"),
        possible.map((operation) =>
          use(Check, {
            key: operation,
            label: operation,
            checked: chosen.includes(operation),
            change: (on) => toggle(operation, on),
          }),
        ),
      ),
      use(Select, {
        label: "Effect",
        value: deny ? "deny" : "allow",
        options: [
          ["allow", "Allow"],
          ["deny", "Deny, even if another ACL allows it"],
        ],
        change: (value) => setDeny(value === "deny"),
      }),
      use(Consequences, dryRun),
    ],
  });
}
