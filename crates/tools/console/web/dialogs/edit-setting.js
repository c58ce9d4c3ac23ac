// Changes one setting, or returns it to its default.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Check, Field } from "../parts/field.js";

/**
 * @param {{ setting: import("../api").Setting, target: string, source: string, own: boolean, proposed?: string, saved?: () => void }} properties
 *   `own`: the value was set for this target, so that it can be removed; `proposed`: the first content of the field
 */
export function EditSetting({ setting: { key, value: present, default: standard, documentation }, target, source, own, proposed, saved }) {
  const [value, setValue] = useState(proposed ?? present ?? "");
  const [unset, setUnset] = useState(false);
  const body = unset ? { set: {}, unset: [key] } : { set: { [key]: value }, unset: [] };
  const dryRun = useDryRun("PATCH", source, unset || value !== present ? body : null);
  const run = async () => {
    await send("PATCH", source, body);
    saved?.();
    return unset ? `${key} has its default.` : `${key} is ${value}.`;
  };
  return use(Dialog, {
    title: key,
    action: "Save",
    ready: dryRun.value !== null,
    command: unset ? command("config", "unset", target, key) : command("config", "set", target, `${key}=${value}`),
    run,
    children: [
      documentation && el("p", null, documentation),
      use(Field, {
        label: "Value",
        value: unset ? (standard ?? "") : value,
        change: setValue,
        hint: standard === null ? undefined : `Default: ${standard || "(empty)"}`,
        input: { class: "code", disabled: unset },
      }),
      own && use(Check, { label: "Use the default", checked: unset, change: setUnset }),
      use(Consequences, dryRun),
    ],
  });
}
