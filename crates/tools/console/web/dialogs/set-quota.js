// Sets or removes a quota.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Check, Field, Select } from "../parts/field.js";

/** Key, title and an example. @type {[string, string, string][]} */
const KEYS = [
  ["producer_byte_rate", "Bytes produced per second", "10MB"],
  ["consumer_byte_rate", "Bytes consumed per second", "10MB"],
  ["request_percentage", "Percentage of the time of a thread", "50"],
  ["controller_mutation_rate", "Created and deleted partitions per second", "10"],
  ["connection_creation_rate", "New connections per second of an address", "20"],
];

/** @param {{ quota: import("../api").Quota | null, saved: () => void }} properties `quota`: an existing one */
export function SetQuota({ quota, saved }) {
  const [entity, setEntity] = useState(quota?.entity ?? "");
  const [key, setKey] = useState(quota?.key ?? "producer_byte_rate");
  const [value, setValue] = useState(quota ? String(quota.value) : "");
  const [unset, setUnset] = useState(false);
  const body = unset ? { entity, unset: [key] } : { entity, set: { [key]: value } };
  const dryRun = useDryRun("PATCH", "/quotas", entity !== "" && (unset || value !== "") ? body : null);
  const run = async () => {
    await send("PATCH", "/quotas", body);
    saved();
    return unset ? `Removed ${key} of ${entity}.` : `Set ${key} of ${entity}.`;
  };
  const target = entity || "user/NAME";
  return use(Dialog, {
    title: quota ? `Change quota of ${entity}` : "Set quota",
    action: unset ? "Remove" : "Save",
    ready: dryRun.value !== null,
    command: unset ? command("quota", "unset", target, key) : command("quota", "set", target, `${key}=${value || "VALUE"}`),
    run,
    children: [
      !quota &&
        use(Field, {
          label: "Applies to",
          value: entity,
          change: setEntity,
          hint: "user/ann, client/app, user/ann,client/app or ip/10.0.0.1. Without a name, such as user: all others.",
        }),
      !quota && use(Select, { label: "Limit", value: key, options: KEYS, change: setKey }),
      use(Field, {
        label: quota ? key : "Value",
        value: unset ? "" : value,
        change: setValue,
        input: { disabled: unset, placeholder: KEYS.find(([name]) => name === key)?.[2] },
      }),
      quota && use(Check, { label: "No limit", checked: unset, change: setUnset }),
      use(Consequences, dryRun),
    ],
  });
}
