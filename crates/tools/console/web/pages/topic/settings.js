// The settings of a topic, and its recent changes with their authors.

import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { path, withQuery } from "../../lib/route.js";
import { recent } from "../../lib/time.js";
import { section } from "../../parts/page.js";
import { Settings } from "../../parts/settings.js";
import { Unchecked } from "../../parts/states.js";
import { table } from "../../parts/table.js";
import { Readable } from "../../parts/text.js";

const REFRESH_MS = 5000;
const CHANGES_MAX = 20;

/** @param {{ detail: import("../../api").TopicDetail }} properties */
export function TopicSettings({ detail: { topic, settings, has_settings: hasSettings, unchecked } }) {
  const target = `topic/${topic}`;
  return [
    hasSettings
      ? use(Settings, { settings, target, source: `${path("topics", topic)}/settings`, changed: "topic" })
      : use(Unchecked, { items: unchecked }),
    use(RecentChanges, { about: target }),
  ];
}

/** Absent if the user may not read the events. @param {{ about: string }} properties */
function RecentChanges({ about }) {
  const source = withQuery("/events", { about, limit: 1000 });
  const { value } = /** @type {import("../../lib/data.js").Data<import("../../api").Event[]>} */ (useOnce(source, REFRESH_MS));
  // Events about leaders and in-sync sets name a node first.
  const rows = (value ?? []).filter((event) => event.about[0] === about).slice(0, CHANGES_MAX);
  if (rows.length === 0) return null;
  const list = table({
    label: "Changes of the topic",
    rows,
    id: (row) => `${row.time_ms} ${row.text}`,
    columns: [
      { title: "TIME", width: 176, cell: (row) => recent(row.time_ms) },
      { title: "CHANGE", cell: ({ text }) => el("span", { title: text }, use(Readable, { text })) },
    ],
  });
  return section("Recent changes", list);
}
