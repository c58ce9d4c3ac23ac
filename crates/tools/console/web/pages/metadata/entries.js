// The entries of the metadata log, without secrets.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { place } from "../../lib/location.js";
import { withQuery } from "../../lib/route.js";
import { recent } from "../../lib/time.js";
import { UNKNOWN } from "../../lib/units.js";
import { section } from "../../parts/page.js";
import { Empty } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Name, Readable } from "../../parts/text.js";

/** @typedef {import("../../api").MetadataEntry} MetadataEntry */

const REFRESH_MS = 2000;

/** Other Kafka clusters do not serve their entries. */
export function Entries() {
  const before = place.value.query.get("before");
  const source = withQuery("/metadata/entries", { before });
  const { value } = /** @type {import("../../lib/data.js").Data<MetadataEntry[]>} */ (useOnce(source, REFRESH_MS));
  if (!value) return null;
  const title = before === null ? "Newest entries" : `Entries before offset ${before}`;
  const oldest = value.at(-1)?.offset ?? 0;
  const links = [
    "Secrets and the values of settings are not shown. ",
    oldest > 0 && el("a", { href: withQuery("/metadata", { before: oldest }) }, "Older"),
    " ",
    before !== null && el("a", { href: "/metadata" }, "Newest"),
  ];
  if (value.length === 0) return section(title, use(Empty, { text: "A snapshot has replaced these entries." }), links);
  const rows = value.flatMap(({ offset, time, changes, authors }) =>
    changes.map((text, line) => ({ offset, time, text, line, author: authors[line] ?? UNKNOWN })),
  );
  const list = table({
    label: title,
    rows,
    id: (row) => `${row.offset} ${row.line}`,
    columns: [
      { title: "OFFSET", width: 88, code: true, cell: (row) => (row.line === 0 ? String(row.offset) : "") },
      { title: "TIME", width: 176, from: 720, cell: (row) => (row.line === 0 ? recent(row.time) : "") },
      { title: "CHANGE", cell: (row) => use(Readable, { text: row.text }) },
      { title: "AUTHOR", width: 200, from: 720, cell: (row) => use(Name, { name: row.author }) },
    ],
  });
  return section(title, list, links);
}
