// The time range of charts, which is part of the URL.

import { el } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { withQuery } from "../lib/route.js";

const HOURS = [1, 6, 24];

const selected = () => HOURS.find((hours) => String(hours) === place.value.query.get("hours")) ?? 1;

/** The default is not part of an address. @param {number} hours */
const parameters = (hours) => ({ hours: hours === 1 ? null : String(hours) });

/** An address of the API with the selected range. @param {string} source */
export function withRange(source) {
  return withQuery(source, parameters(selected()));
}

/** The selected range in words: `last 6 hours`. */
export function rangeName() {
  return selected() === 1 ? "last hour" : `last ${selected()} hours`;
}

export function TimeRange() {
  return el(
    "div",
    { class: "actions", role: "group", "aria-label": "Time range" },
    HOURS.map((hours) =>
      el("button", { key: hours, "aria-pressed": hours === selected(), onClick: () => setQuery(parameters(hours)) }, `${hours} h`),
    ),
  );
}
