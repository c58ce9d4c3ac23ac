// The login with a user of the cluster, or at the identity provider.

import { useState } from "preact/hooks";
import { failureOf } from "../lib/api.js";
import { el, use } from "../lib/element.js";
import { login, loginAtProvider, providerFailure, session } from "../lib/session.js";
import { Field } from "../parts/field.js";
import { Logo } from "../parts/logo.js";
import { FailureMessage } from "../parts/states.js";

export function Login() {
  const { provider, accepts_passwords: acceptsPasswords, expired } = session.value ?? {};
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const [failed, setFailed] = useState(/** @type {import("../lib/api.js").Failure | null} */ (null));
  const failure = failed ?? providerFailure.value ?? (expired ? failureOf(expired) : null);
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    login(user, password).catch(setFailed);
  };
  return el(
    "main",
    null,
    el(
      "form",
      { class: "login", onSubmit: submit },
      use(Logo, {}),
      el("h1", null, "Log in to Chronik Stream"),
      acceptsPasswords && [
        use(Field, {
          label: "User",
          value: user,
          change: setUser,
          input: { name: "username", autocomplete: "username", required: true, autoFocus: true },
        }),
        use(Field, {
          label: "Password",
          value: password,
          change: setPassword,
          input: { type: "password", name: "password", autocomplete: "current-password" },
        }),
      ],
      failure && use(FailureMessage, { failure }),
      acceptsPasswords && el("button", { class: "main" }, "Log in"),
      provider &&
        el(
          "button",
          { type: "button", class: acceptsPasswords ? "" : "main", onClick: () => loginAtProvider().catch(setFailed) },
          `Log in with ${provider}`,
        ),
      el("p", { class: "label" }, "The console uses the users and permissions of the cluster."),
    ),
  );
}
