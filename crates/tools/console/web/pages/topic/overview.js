// Traffic of a topic, its groups and its changed settings.

import { el, use } from "../../lib/element.js";
import { path } from "../../lib/route.js";
import { maximum } from "../../lib/series.js";
import { duration, lagOf, rate, UNKNOWN } from "../../lib/units.js";
import { Chart } from "../../parts/chart.js";
import { Diagnosis } from "../../parts/findings.js";
import { FirstRecord } from "../../parts/first-record.js";
import { section } from "../../parts/page.js";
import { table } from "../../parts/table.js";
import { RowLink } from "../../parts/text.js";

/** @param {{ detail: import("../../api").TopicDetail, isReadOnly: boolean }} properties */
export function TopicOverview({ detail, isReadOnly }) {
  const { topic, records, records_in: traffic, groups, settings } = detail;
  if (records === 0 && !traffic.now && !isReadOnly) return [use(Diagnosis, detail), use(FirstRecord, { topic })];
  const changed = settings.filter((setting) => setting.source === "topic");
  const sentence =
    traffic.now === null
      ? "The traffic is not measured yet."
      : `Producers write ${rate(traffic.now)}; the maximum in the chart is ${rate(maximum(traffic.series))}.`;
  return [
    use(Chart, { sentence, lines: [{ label: "Records in", series: traffic.series }], format: rate, about: `topic/${topic}` }),
    use(Diagnosis, detail),
    section(
      "Consumer groups",
      groups.length === 0
        ? el("p", { class: "quiet" }, detail.has_all_groups ? "No group has committed offsets for this topic." : "The groups are unknown.")
        : table({
            label: "Consumer groups",
            rows: groups,
            id: (row) => row.group,
            columns: [
              { title: "GROUP", cell: (row) => use(RowLink, { href: path("groups", row.group), name: row.group }) },
              { title: "LAG", width: 120, number: true, cell: lagOf },
              { title: "BEHIND", width: 120, number: true, cell: (row) => (row.lag === 0 ? UNKNOWN : duration(row.behind_ms)) },
            ],
          }),
    ),
    section(
      "Changed settings",
      changed.length === 0
        ? el("p", { class: "quiet" }, detail.has_settings ? "All settings have the defaults of the cluster." : "The settings are unknown.")
        : el(
            "dl",
            { class: "headers code" },
            changed.map(({ key, value }) => [el("dt", null, key), el("dd", null, value ?? "(secret)")]),
          ),
    ),
  ];
}
