// Deletes versions of a subject, and sets its compatibility level.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path, withQuery } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select } from "../parts/field.js";

/** @typedef {{ detail: import("../api").SubjectDetail, saved: () => void }} Properties */

const LEVELS = [
  ["", "The default of the registry"],
  ["BACKWARD", "BACKWARD: a new version reads the last one"],
  ["BACKWARD_TRANSITIVE", "BACKWARD_TRANSITIVE: a new version reads all earlier ones"],
  ["FORWARD", "FORWARD: the last version reads a new one"],
  ["FORWARD_TRANSITIVE", "FORWARD_TRANSITIVE: all versions read a new one"],
  ["FULL", "FULL: both directions, with the last version"],
  ["FULL_TRANSITIVE", "FULL_TRANSITIVE: both directions, with all versions"],
  ["NONE", "NONE: no check"],
];

/** @param {Properties} properties */
export function SetLevel({ detail: { subject, level: present, has_own_level: own }, saved }) {
  const first = own ? (present ?? "") : "";
  const [level, setLevel] = useState(first);
  const run = async () => {
    await send("PATCH", path("subjects", subject, "level"), { level: level || null });
    saved();
    return `The compatibility of ${subject} is ${level || "the default"}.`;
  };
  return use(Dialog, {
    title: "Compatibility",
    action: "Save",
    wide: true,
    ready: level !== first,
    command: command("schema", "compatibility", subject, ...(level ? ["--set", level] : ["--unset"])),
    run,
    children: [
      el("p", null, "The level applies to new versions. Existing ones are not checked again."),
      use(Select, { label: "Level", value: level, options: LEVELS, change: setLevel }),
    ],
  });
}

/** @param {Properties} properties */
export function DeleteVersions({ detail: { subject, version: shown, versions, deleted_versions: deleted }, saved }) {
  const [scope, setScope] = useState("one");
  const [name, setName] = useState("");
  const version = scope === "one" ? shown : null;
  const permanent = version === null ? versions.length === 0 : deleted.includes(version);
  const run = async () => {
    await send("DELETE", withQuery(path("subjects", subject, "versions"), { version, permanent }));
    const remains = version !== null && versions.some((other) => other !== version);
    navigate(remains ? path("schemas", subject) : "/schemas");
    if (remains) saved();
    return `Deleted ${version === null ? "all versions" : `version ${version}`} of ${subject}.`;
  };
  const scopes = [
    ["one", `Version ${shown}`],
    ["all", "All versions"],
  ];
  return use(Dialog, {
    title: "Delete versions",
    action: permanent ? "Delete permanently" : "Delete",
    danger: true,
    ready: name === subject,
    command: command(
      "schema",
      "delete",
      subject,
      ...(version === null ? [] : ["--version", version]),
      permanent ? "--permanent" : null,
    ),
    run,
    children: [
      use(Select, { label: "Delete", value: scope, options: scopes, change: setScope }),
      permanent
        ? el(
            "p",
            { class: "warn" },
            "This is already soft-deleted. After a permanent deletion, records that use it can no longer be decoded.",
          )
        : el(
            "p",
            null,
            "Existing records stay readable. Producers that do not register their schema can no longer look it up.",
          ),
      use(Field, { label: "Type the name of the subject to confirm", value: name, change: setName }),
    ],
  });
}
