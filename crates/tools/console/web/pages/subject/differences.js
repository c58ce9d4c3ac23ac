// Two versions of a subject side by side, and whether each can read the records of the other.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { path, withQuery } from "../../lib/route.js";
import { sideBySide } from "../../lib/schemas.js";
import { plural } from "../../lib/units.js";
import { verdict } from "../../parts/incompatibilities.js";
import { Incomplete, whenLoaded } from "../../parts/states.js";
import { Readable } from "../../parts/text.js";

/** Each row has several elements. */
const ROWS_MAX = 5000;

/** @param {{ subject: string, versions: number[] }} properties */
export function Differences({ subject, versions }) {
  const [old, recent] = [Math.min(...versions), Math.max(...versions)];
  const source = withQuery(path("subjects", subject, "differences"), { old, new: recent });
  const data = /** @type {import("../../lib/data.js").Data<import("../../api").SchemaComparison>} */ (useOnce(source));
  /** @param {number} reader @param {number} writer @param {import("../../api").Incompatibility[]} reasons */
  const reads = (reader, writer, reasons) =>
    verdict(
      `Version ${reader} ${reasons.length > 0 ? "cannot" : "can"} read the records of version ${writer}.`,
      reasons,
    );
  return whenLoaded(
    data.path === source ? data : { ...data, value: null },
    ({ lines, backward, forward, incomplete }) => {
      const rows = sideBySide(lines);
      return [
        incomplete === null
          ? [reads(recent, old, backward), reads(old, recent, forward)]
          : use(Incomplete, { text: `The compatibility is unknown: ${incomplete}` }),
        el(
          "table",
          { class: "differences", "aria-label": "Differences" },
          el(
            "thead",
            null,
            el(
              "tr",
              null,
              el("th", { scope: "col" }, `VERSION ${old}`),
              el("th", { scope: "col" }, `VERSION ${recent}`),
            ),
          ),
          el("tbody", null, rows.slice(0, ROWS_MAX).map(row)),
        ),
        rows.length > ROWS_MAX &&
          use(Incomplete, {
            text: `${plural(rows.length - ROWS_MAX, "further line")}: chronik schema diff shows all.`,
          }),
      ];
    },
  );
}

/** @param {import("../../lib/schemas.js").Row} one */
function row(one) {
  if ("hidden" in one)
    return el("tr", null, el("td", { colSpan: 2, class: "quiet" }, plural(one.hidden, "unchanged line")));
  const cell = (/** @type {"old" | "new"} */ side) => {
    const line = one[side];
    if (!line) return el("td", null);
    const mark = one.changed ? (side === "old" ? "-" : "+") : " ";
    const text = [
      el("span", { class: "quiet" }, `${line[side]} ${mark} `),
      el("span", null, use(Readable, { text: line.text })),
    ];
    return el("td", { class: one.changed ? `code ${side}` : "code" }, el("div", null, text));
  };
  return el("tr", null, cell("old"), cell("new"));
}
