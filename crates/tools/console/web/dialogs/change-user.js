// Creates a user, changes the password or deletes the user.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { Dialog, openDialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";

/** @typedef {{ user: string, saved: () => void }} Properties */
/** @type {import("../parts/field.js").InputProperties} */
const SECRET = { type: "password", autocomplete: "new-password" };

/** @param {{ saved: () => void }} properties */
export function CreateUser({ saved }) {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const run = async () => {
    await send("POST", "/users", { user, password });
    saved();
    return `Created user ${user}.`;
  };
  return use(Dialog, {
    title: "Create user",
    action: "Create",
    ready: user !== "" && password !== "",
    command: command("user", "create", user || "NAME"),
    run,
    children: [
      use(Field, { label: "Name", value: user, change: setUser }),
      use(Field, { label: "Password", value: password, change: setPassword, input: SECRET }),
      el("p", { class: "quiet" }, "A new user has no permissions until an ACL allows an operation."),
    ],
  });
}

/** @param {Properties} properties */
export function EditUser({ user, saved }) {
  const [password, setPassword] = useState("");
  const run = async () => {
    await send("PATCH", path("users", user), { password });
    saved();
    return `Changed the password of ${user}.`;
  };
  return use(Dialog, {
    title: user,
    action: "Change password",
    ready: password !== "",
    command: command("user", "password", user),
    run,
    children: [
      use(Field, {
        label: "New password",
        value: password,
        change: setPassword,
        hint: "Existing connections remain.",
        input: SECRET,
      }),
      el(
        "p",
        null,
        el("button", { type: "button", class: "link bad", onClick: () => openDialog(DeleteUser, { user, saved }) }, "Delete this user"),
      ),
    ],
  });
}

/** @param {Properties} properties */
function DeleteUser({ user, saved }) {
  const [name, setName] = useState("");
  const run = async () => {
    await send("DELETE", path("users", user));
    saved();
    return `Deleted user ${user}.`;
  };
  return use(Dialog, {
    title: `Delete ${user}`,
    action: "Delete user",
    danger: true,
    ready: name === user,
    command: command("user", "delete", user),
    run,
    children: [
      el("p", null, "The connections of this user are closed, and the password cannot be restored. Its ACLs remain."),
      use(Field, { label: "Type the name of the user to delete it", value: name, change: setName }),
    ],
  });
}
