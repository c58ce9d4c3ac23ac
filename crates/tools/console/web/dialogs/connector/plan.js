// A new configuration in two steps: the first click validates it, and the second one stores it.
//
// There is no dry run while the user types, because a validation can log in to a database with half of a password.

import { useEffect, useRef, useState } from "preact/hooks";
import { Failure, send } from "../../lib/api.js";
import { el, use } from "../../lib/element.js";
import { plural } from "../../lib/units.js";
import { Consequences } from "../../parts/dry-run.js";
import { Readable } from "../../parts/text.js";
import { useChange } from "./change.js";

/** @typedef {import("../../api").ConnectorChange} ConnectorChange */

/**
 * `plan` is the dry run of exactly this request. `invalidKeys` has the reasons of the last validation.
 * `submit` does the next step, and returns null unless it has stored the configuration.
 * @param {"POST" | "PATCH"} method @param {string} path @param {object} body
 */
export function usePlan(method, path, body) {
  const [checked, setChecked] = useState(/** @type {{ request: string, plan: ConnectorChange } | null} */ (null));
  const [invalidKeys, setInvalidKeys] = useState(/** @type {Map<string, string>} */ (new Map()));
  const { change, progress } = useChange();
  const request = JSON.stringify([path, body]);
  const plan = checked?.request === request ? checked.plan : null;

  const submit = async () => {
    try {
      if (plan) return await change(method, path, body);
      setChecked({ request, plan: await send(method, path, { ...body, dry_run: true }) });
      setInvalidKeys(new Map());
    } catch (failure) {
      if (!(failure instanceof Failure) || failure.invalidKeys.size === 0) throw failure;
      setChecked(null);
      setInvalidKeys(failure.invalidKeys);
    }
    return null;
  };
  return { plan, invalidKeys, submit, progress };
}

/** @param {Map<string, string>} invalidKeys */
export function refusal(invalidKeys) {
  const text = `The check has found ${plural(invalidKeys.size, "invalid key")}. Nothing was changed.`;
  return invalidKeys.size > 0 && el("p", { class: "bad", role: "alert" }, text);
}

/** The keys that a dry run would change. @param {{ plan: ConnectorChange }} properties */
export function Differences({ plan }) {
  // After Enter in a field of a long dialog, they would be outside the window.
  const element = useRef(/** @type {HTMLDivElement | null} */ (null));
  useEffect(() => void element.current?.scrollIntoView({ block: "nearest" }), [plan]);

  const line = (/** @type {"old" | "new"} */ side, /** @type {string} */ key, /** @type {string | null} */ value) =>
    value !== null &&
    el("li", { class: side }, use(Readable, { text: `${side === "old" ? "-" : "+"} ${key}=${value}` }));
  const lines = plan.differences.map((one) => [line("old", one.key, one.old), line("new", one.key, one.new)]);
  const sentence =
    lines.length === 0 ? "The connector has these values already." : "Connect accepts this configuration.";
  return el(
    "div",
    { ref: element, class: "verdict" },
    el("p", { class: "good", role: "status" }, sentence),
    lines.length > 0 && el("ul", { class: "differences code", "aria-label": "Differences" }, lines),
    use(Consequences, { value: plan, failure: null }),
  );
}
