// The logo: a ring (the journal) with a dot in its gap (the next record).

import { el } from "../lib/element.js";

const RING = "M18.9 6.2A9 9 0 1 0 18.9 17.8";

export function Logo() {
  return el(
    "svg",
    { viewBox: "0 0 24 24", "aria-hidden": "true" },
    el("path", { d: RING, fill: "none", stroke: "currentColor", "stroke-width": "3.2", "stroke-linecap": "round" }),
    el("circle", { cx: "21", cy: "12", r: "2.3" }),
  );
}
