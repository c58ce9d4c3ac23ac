// The progress of all moves of replicas.

import { useOnce } from "../../lib/data.js";
import { el } from "../../lib/element.js";
import { writable } from "../../lib/session.js";
import { bytes, plural } from "../../lib/units.js";
import { CancelMoves } from "../../dialogs/rebalance.js";
import { openDialog } from "../../parts/dialog.js";
import { section } from "../../parts/page.js";

const REFRESH_MS = 2000;

export function Moves() {
  const { value } = /** @type {import("../../lib/data.js").Data<import("../../api").Transfer>} */ (
    useOnce("/moves", REFRESH_MS)
  );
  if (!value || value.partitions === 0) return null;
  const { partitions, copied_bytes: copied, total_bytes: total } = value;
  return section(
    "Moves",
    el(
      "div",
      { class: "moves" },
      el("progress", { "aria-label": "Copied bytes", value: copied, max: Math.max(total, 1) }),
      writable.value && el("button", { onClick: () => openDialog(CancelMoves, {}) }, "Cancel moves"),
    ),
    `${plural(partitions, "partition")} in progress: ${bytes(copied)} of ${bytes(total)} copied.`,
  );
}
