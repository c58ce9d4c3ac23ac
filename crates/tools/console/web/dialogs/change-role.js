// Creates a role, changes its members or deletes it.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { distinctLines } from "../lib/text.js";
import { Dialog, openDialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Field, TextArea } from "../parts/field.js";

/** @typedef {{ role: import("../api").Page_AccessRole["rows"][number], saved: () => void }} Properties */

const MEMBERS = {
  label: "Members, one in each line",
  rows: 6,
  placeholder: "Group:payments-devs\nUser:billing-service",
};

/** @param {{ saved: () => void }} properties */
export function CreateRole({ saved }) {
  const [name, setName] = useState("");
  const [lines, setLines] = useState("");
  const members = distinctLines(lines);
  const dryRun = useDryRun("POST", "/roles", name === "" ? null : { name, members });

  const run = async () => {
    await send("POST", "/roles", { name, members });
    saved();
    return `Created role ${name}.`;
  };
  return use(Dialog, {
    title: "Create role",
    action: "Create",
    ready: dryRun.value !== null,
    command: command("role", "create", name || "NAME", ...members),
    run,
    children: [
      use(Field, { label: "Name", value: name, change: setName }),
      use(TextArea, { ...MEMBERS, value: lines, change: setLines }),
      use(Consequences, dryRun),
    ],
  });
}

/** Sends only the differences, so that it keeps the changes of other administrators. @param {Properties} properties */
export function EditRole({ role, saved }) {
  const [lines, setLines] = useState(role.members.join("\n"));
  // The name of a member can end with a space, so an unchanged line is not trimmed.
  const typed = lines.split("\n");
  const add = distinctLines(typed.filter((line) => !role.members.includes(line)).join("\n"));
  const remove = role.members.filter((member) => !typed.includes(member));

  const commands = [];
  if (add.length > 0) commands.push(command("role", "add", role.name, ...add));
  if (remove.length > 0) commands.push(command("role", "remove", role.name, ...remove));

  const address = path("roles", role.name);
  const dryRun = useDryRun("PATCH", address, commands.length > 0 ? { add, remove } : null);
  const run = async () => {
    await send("PATCH", address, { add, remove });
    saved();
    return `Changed the members of ${role.name}.`;
  };
  const openDeletion = () => openDialog(DeleteRole, { role, saved });

  return use(Dialog, {
    title: role.name,
    action: "Save",
    ready: dryRun.value !== null,
    command: commands.join(" && ") || null,
    run,
    children: [
      use(TextArea, { ...MEMBERS, value: lines, change: setLines }),
      use(Consequences, dryRun),
      el("p", null, el("button", { type: "button", class: "link bad", onClick: openDeletion }, "Delete this role")),
    ],
  });
}

/** @param {Properties} properties */
function DeleteRole({ role, saved }) {
  const [name, setName] = useState("");
  const address = path("roles", role.name);
  const dryRun = useDryRun("DELETE", address, {});

  const run = async () => {
    await send("DELETE", address);
    saved();
    return `Deleted role ${role.name}.`;
  };
  return use(Dialog, {
    title: `Delete ${role.name}`,
    action: "Delete role",
    danger: true,
    ready: name === role.name && dryRun.value !== null,
    command: command("role", "delete", role.name),
    run,
    children: [
      use(Consequences, dryRun),
      use(Field, { label: "Type the name of the role to delete it", value: name, change: setName }),
    ],
  });
}
