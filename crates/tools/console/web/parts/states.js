// Loading, failed, empty and incomplete sections.

import { el, use } from "../lib/element.js";
import { count, plural } from "../lib/units.js";
import { Command } from "./command.js";
import { WithManualLinks } from "./text.js";

/** @typedef {import("../lib/element.js").Children} Children */

/** Static rows after 200 ms; a sentence and a button after 2 s. The delays are in the style sheet. */
export function Loading() {
  return el(
    "div",
    { class: "loading", "aria-busy": "true" },
    [0, 1, 2].map((row) => el("div", { key: row, class: "row" })),
    el(
      "p",
      { class: "quiet" },
      "Waiting for the cluster. ",
      el("button", { class: "link", onClick: () => history.back() }, "Cancel"),
    ),
  );
}

/** @param {{ failure: import("../lib/api.js").Failure, retry?: () => void }} properties */
export function FailureMessage({ failure, retry }) {
  return el(
    "div",
    { class: "message failure", role: "alert" },
    el("p", null, failure.message),
    failure.hint && el("p", { class: "quiet" }, use(WithManualLinks, { text: failure.hint })),
    failure.command && use(Command, { text: failure.command }),
    retry && el("button", { onClick: retry }, "Try again"),
  );
}

/**
 * The value of a request, or its present state. A failure does not hide a value that is already there.
 * @template Value
 * @param {import("../lib/data.js").Data<Value>} data
 * @param {(value: Value) => Children} content
 * @returns {Children}
 */
export function whenLoaded(data, content) {
  const failure = data.failure && use(FailureMessage, { failure: data.failure, retry: data.reload });
  if (data.value === null) return failure ?? use(Loading, {});
  return [failure, content(data.value)];
}

/** @param {{ text: string, action?: string, run?: () => void }} properties */
export function Empty({ text, action, run }) {
  return el("p", { class: "message quiet" }, text, " ", action && el("button", { class: "link", onClick: run }, action));
}

/**
 * The number of rows of a list: `2 of 10,212 topics`.
 * @param {import("../api").Page<unknown>} page @param {string} noun @param {boolean} filtered
 */
export function matches({ matched, total }, noun, filtered) {
  return filtered ? `${count(matched)} of ${plural(total, noun)}` : plural(matched, noun);
}

/** @param {{ text: string | null }} properties */
export function Incomplete({ text }) {
  return text && el("p", { class: "incomplete", role: "status" }, text);
}

/**
 * What the rights of the user, or failed requests, leave out: one sentence for each cause.
 * @param {{ items: import("../api").Unchecked }} properties
 */
export function Unchecked({ items }) {
  const causes = [...new Set(items.map(({ cause }) => cause))];
  const sentence = (/** @type {string} */ cause) => {
    const objects = [...new Set(items.filter((item) => item.cause === cause).map(({ what }) => what))];
    const last = objects.pop();
    return el("li", { key: cause }, `Could not check ${objects.length > 0 ? `${objects.join(", ")} and ` : ""}${last}: ${cause}.`);
  };
  return causes.length > 0 && el("ul", { class: "unchecked quiet", "aria-label": "Not checked" }, causes.map(sentence));
}
