// Cells that mirrors and their topics have in common.

import { el } from "../../lib/element.js";
import { UNKNOWN } from "../../lib/units.js";

/** @param {string} state @param {string | null} fault */
export function stateCell(state, fault) {
  const title = state.charAt(0).toUpperCase() + state.slice(1);
  return fault === null ? title : el("span", { class: "bad", title: fault }, `! ${title}`);
}

/** Rounded down, so that 100 % means all records. @param {{ copied_percent: number | null }} row */
export function copiedCell({ copied_percent: percent }) {
  return percent === null ? UNKNOWN : `${Math.floor(percent * 10) / 10} %`;
}
