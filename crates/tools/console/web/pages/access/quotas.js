// Limits for users, client IDs and addresses.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { writable } from "../../lib/session.js";
import { bytes, count, plural } from "../../lib/units.js";
import { SetQuota } from "../../dialogs/set-quota.js";
import { openDialog } from "../../parts/dialog.js";
import { Empty, whenLoaded } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name } from "../../parts/text.js";

/** @typedef {import("../../api").Quota} Quota */

/** @param {import("./rights.js").Properties} properties */
export function Quotas({ head }) {
  const data = /** @type {import("../../lib/data.js").Data<Quota[]>} */ (useOnce("/quotas"));
  const open = (/** @type {Quota | null} */ quota) => openDialog(SetQuota, { quota, saved: data.reload });
  const set = el("button", { class: "main", onClick: () => open(null) }, "Set quota");
  return [
    head(data.value && `${plural(data.value.length, "quota")}. Each broker applies them separately.`, data.value && writable.value && set),
    whenLoaded(data, (rows) =>
      rows.length === 0
        ? use(Empty, { text: "No quota exists. Clients are not limited." })
        : table({
            label: "Quotas",
            rows,
            id: (row) => `${row.entity} ${row.key}`,
            columns: [
              { title: "APPLIES TO", cell: (row) => entity(row, open) },
              { title: "LIMIT", width: "46%", code: true, cell: (row) => row.key },
              { title: "VALUE", width: 88, number: true, cell: value },
            ],
          }),
    ),
  ];
}

/** @param {Quota} quota @param {(quota: Quota) => void} open */
function entity(quota, open) {
  const name = use(Name, { name: quota.entity });
  if (!writable.value) return name;
  const label = `Change ${quota.key} of ${quota.entity}`;
  return el("button", { class: "link row-link", "aria-label": label, onClick: () => open(quota) }, name);
}

/** @param {Quota} quota */
function value({ key, value: limit }) {
  if (key.endsWith("_byte_rate")) return `${bytes(limit)}/s`;
  return key === "request_percentage" ? `${limit} %` : `${count(limit)}/s`;
}
