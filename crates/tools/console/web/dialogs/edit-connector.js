// Changes keys of a connector. Only the changed keys are sent, so that its secrets keep their values.

import { useEffect, useRef, useState } from "preact/hooks";
import { MASK, outcomeText, sourceOf, useConnectorCommand } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { KeyField, NewKey } from "./connector/key-field.js";
import { Differences, refusal, usePlan } from "./connector/plan.js";
import { usePluginKeys } from "./connector/plugins.js";

const MASK_ERROR = `${MASK} only stands for a secret. Enter the whole value, or leave the key unchanged.`;

/** @param {{ connector: import("../api").ConnectorDescription, saved: () => void }} properties */
export function EditConnector({ connector, saved }) {
  const old = new Map(Object.entries(connector.config ?? {}));
  const [edits, setEdits] = useState(/** @type {Map<string, string | null>} */ (new Map()));
  const edit = (/** @type {string} */ key, /** @type {string | null | undefined} */ value) => {
    const next = new Map(edits);
    if (value === undefined) next.delete(key);
    else next.set(key, value);
    setEdits(next);
  };
  const changes = [...edits].filter(([key, value]) => value !== old.get(key));
  const masked = changes.filter(([, value]) => value?.includes(MASK)).map(([key]) => key);

  const { plan, invalidKeys, submit, progress } = usePlan("PATCH", sourceOf(connector), {
    config: Object.fromEntries(changes),
  });
  const run = async () => {
    const change = await submit();
    if (!change) return null;
    saved();
    return `Changed ${connector.name}. ${outcomeText(change)}`;
  };

  const fields = useRef(/** @type {HTMLDivElement | null} */ (null));
  useEffect(() => {
    /** @type {HTMLElement | null | undefined} */ (fields.current?.querySelector("[aria-invalid=true]"))?.focus();
  }, [invalidKeys]);

  // The name cannot change. A required key can be invalid because it is missing.
  const editable = [...old.keys()].filter((key) => key !== "name");
  const keys = [...new Set([...editable, ...invalidKeys.keys(), ...edits.keys()])];
  const definitions = usePluginKeys(connector.cluster, connector.class).value ?? [];
  const field = (/** @type {string} */ key) =>
    use(KeyField, {
      key,
      name: key,
      old: old.get(key),
      value: edits.has(key) ? (edits.get(key) ?? null) : (old.get(key) ?? ""),
      error: masked.includes(key) ? MASK_ERROR : invalidKeys.get(key),
      help: old.has(key) ? null : definitions.find(({ name }) => name === key)?.documentation,
      change: (value) => edit(key, value),
    });
  const suggestions = definitions.map(({ name }) => name).filter((key) => !keys.includes(key));

  const command = useConnectorCommand(connector.cluster);
  const hasSecret = plan?.differences.some((difference) => difference.new?.includes(MASK));
  return use(Dialog, {
    title: `Edit connector ${connector.name}`,
    action: plan ? "Save" : "Check",
    wide: true,
    ready: changes.length > 0 && masked.length === 0,
    command: command("connector", "alter", connector.name, ...assignments(plan)),
    run,
    children: [
      el("p", null, "A change restarts the tasks. All other keys keep their values, also the secret ones."),
      el("div", { ref: fields, class: "key-fields" }, keys.map(field)),
      use(NewKey, { suggestions, add: (key) => keys.includes(key) || edit(key, "") }),
      refusal(invalidKeys),
      plan && use(Differences, { plan }),
      hasSecret && el("p", { class: "quiet" }, `The command has ${MASK} in the place of each secret.`),
      progress,
    ],
  });
}

/**
 * The arguments of the command. Only the node knows which values are secret, so they come from its dry run.
 * @param {import("../api").ConnectorChange | null} plan
 */
function assignments(plan) {
  if (!plan?.differences.length) return ["KEY=VALUE"];
  return plan.differences.flatMap(({ key, new: value }) => (value === null ? ["--unset", key] : [`${key}=${value}`]));
}
