// The offsets that a connector has committed.

import { sourceOf } from "../../lib/connectors.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { section } from "../../parts/page.js";
import { whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Readable } from "../../parts/text.js";

/** @typedef {import("../../api").ConnectorOffset} ConnectorOffset */

/** Both fields stay the text of their JSON, because JavaScript would round large numbers. @param {string} text */
const json = (text) => el("div", { class: "wrapped" }, use(Readable, { text }));

/** @type {import("../../parts/table.js").Column<ConnectorOffset>[]} */
const COLUMNS = [
  { title: "PARTITION", code: true, cell: (row) => json(row.partition) },
  { title: "OFFSET", code: true, cell: (row) => json(row.offset) },
];

/** @param {{ connector: import("../../lib/connectors.js").ConnectorName }} properties */
export function Offsets({ connector }) {
  const data = /** @type {import("../../lib/data.js").Data<ConnectorOffset[]>} */ (
    useOnce(sourceOf(connector, "offsets"))
  );
  return section(
    "Offsets",
    whenLoaded(data, (rows) =>
      rows.length === 0
        ? el("p", { class: "quiet" }, "The connector has committed no offsets.")
        : table({ label: "Offsets", columns: COLUMNS, rows, id: (row) => row.partition, wraps: true }),
    ),
  );
}
