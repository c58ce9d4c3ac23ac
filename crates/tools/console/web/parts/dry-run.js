// Dry runs in dialogs: what the node says about a change before it is made.

import { useEffect, useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { el, use } from "../lib/element.js";
import { FailureMessage } from "./states.js";

/** @typedef {import("../api").Done} Done */
/** @typedef {import("../lib/api.js").Failure} Failure */
/** @typedef {"POST" | "PATCH" | "DELETE"} Method */
/** @template Value @typedef {{ value: Value | null, failure: Failure | null }} DryRun */

/** The pause in typing after which a dry run is sent. */
const DELAY_MS = 300;

/**
 * The response to the dry run of exactly this request. It is null again as soon as the request changes.
 * @param {Method} method @param {string} path @param {object | null} body null: no request
 * @returns {DryRun<any>}
 */
export function useDryRun(method, path, body) {
  const request = JSON.stringify([path, body]);
  const [result, setResult] = useState({
    request: "",
    value: /** @type {unknown} */ (null),
    failure: /** @type {Failure | null} */ (null),
  });

  useEffect(() => {
    if (body === null) return;
    let ended = false;
    const timer = setTimeout(() => {
      send(method, path, { ...body, dry_run: true }).then(
        (value) => ended || setResult({ request, value, failure: null }),
        (failure) => ended || setResult({ request, value: null, failure }),
      );
    }, DELAY_MS);
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [request]);

  return result.request === request ? result : { value: null, failure: null };
}

/** The effect and the warnings of a change, or the reason why it would fail. @param {DryRun<Done>} properties */
export function Consequences({ value, failure }) {
  if (failure) return use(FailureMessage, { failure });
  return [
    value?.effect && el("p", { class: "effect" }, value.effect),
    value?.warnings.map((warning) => el("p", { class: "warn" }, `Warning: ${warning}`)),
  ];
}
