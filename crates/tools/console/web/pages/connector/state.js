// The state of a connector or a task. Problems have a mark, so that the colour is not their only sign.

import { el } from "../../lib/element.js";

/** @param {import("../../api").ConnectorHealth} health @param {string} text */
export function stateLabel(health, text) {
  if (health === "bad" || health === "warn") return el("span", { class: health, title: text }, `! ${text}`);
  return el("span", { class: health === "idle" ? "quiet" : undefined, title: text }, text);
}
