// A table of settings that can be searched and changed.

import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { writable } from "../lib/session.js";
import { meaningOf } from "../lib/setting.js";
import { UNKNOWN } from "../lib/units.js";
import { EditSetting } from "../dialogs/edit-setting.js";
import { openDialog } from "./dialog.js";
import { Check, Filter } from "./field.js";
import { Empty } from "./states.js";
import { table } from "./table.js";
import { Name } from "./text.js";

/** @typedef {import("../api").Setting} Setting */

/**
 * @param {{ settings: Setting[], target: string, source: string, changed: Setting["source"], saved?: () => void }} properties
 *   `target`: for the command line, `source`: path in the API, `changed`: the source of values that were set here
 */
export function Settings({ settings, target, source, changed, saved }) {
  const { query } = place.value;
  const search = query.get("search") ?? "";
  const onlyChanged = query.has("changed");
  // Values that were set here, then those from other places, then defaults.
  const rank = (/** @type {Setting} */ row) => (row.source === changed ? 0 : row.source === "default" ? 2 : 1);
  const rows = settings
    .filter((row) => row.key.includes(search.trim().toLowerCase()) && (!onlyChanged || row.source !== "default"))
    .sort((a, b) => rank(a) - rank(b));
  const edit = (/** @type {Setting} */ setting) =>
    openDialog(EditSetting, { setting, target, source, own: setting.source === changed, saved });
  return [
    el(
      "div",
      { class: "toolbar" },
      use(Filter, { label: "Filter by key", value: search, change: (text) => setQuery({ search: text }) }),
      use(Check, { label: "Only changed", checked: onlyChanged, change: (on) => setQuery({ changed: on ? "1" : null }) }),
    ),
    rows.length === 0
      ? use(Empty, { text: "No setting matches.", action: "Clear filter", run: () => setQuery({ search: null, changed: null }) })
      : table({
          label: "Settings",
          rows,
          id: (row) => row.key,
          columns: [
            { title: "KEY", code: true, cell: (row) => key(row, edit) },
            { title: "VALUE", code: true, cell: (row) => value(row) },
            {
              title: "DEFAULT",
              code: true,
              from: 720,
              cell: (row) => el("span", { class: "quiet", title: row.default ?? "" }, meaningOf(row.key, row.default ?? "") ?? (row.default || "-")),
            },
            {
              title: "SOURCE",
              width: 144,
              from: 720,
              cell: (row) => el("span", { class: row.source === "default" ? "quiet" : undefined }, row.source),
            },
          ],
        }),
  ];
}

/** @param {Setting} row @param {(setting: Setting) => void} edit */
function key(row, edit) {
  const name = use(Name, { name: row.key });
  if (row.read_only || !writable.value) return name;
  return el("button", { class: "link row-link", "aria-label": `Change ${row.key}`, onClick: () => edit(row) }, name);
}

/** @param {Setting} row */
function value(row) {
  if (row.value === null) return el("span", { class: "quiet", title: "Not set, or secret" }, UNKNOWN);
  if (row.value === "") return el("span", { class: "quiet" }, "(empty)");
  const meaning = meaningOf(row.key, row.value);
  const text = el(row.source === "default" ? "span" : "strong", null, meaning ?? row.value);
  return el("span", { title: row.value }, text, meaning && el("span", { class: "quiet" }, ` (${row.value})`));
}
