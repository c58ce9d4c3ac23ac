// One mirror: progress, causes, conditions for the cutover, losses of a failover, settings and topics.

import { command } from "../lib/command.js";
import { useLive } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path, withQuery } from "../lib/route.js";
import { byteRate, bytes, count, duration, plural } from "../lib/units.js";
import { Command } from "../parts/command.js";
import { figures, Head, section } from "../parts/page.js";
import { whenLoaded } from "../parts/states.js";
import { causeList } from "./mirror/causes.js";
import { copiedCell } from "./mirror/cells.js";
import { Cutover } from "./mirror/cutover.js";
import { MirrorTopics } from "./mirror/topics.js";

/** @typedef {import("../api").MirrorDetail} MirrorDetail */
/** @typedef {import("../api").MirrorRow} MirrorRow */

/** @param {{ mirror: string }} properties */
export function Mirror({ mirror }) {
  const data = /** @type {import("../lib/data.js").Data<MirrorDetail>} */ (useLive(path("mirrors", mirror)));
  const events = el("a", { href: withQuery("/events", { about: `mirror/${mirror}` }) }, "Show events");
  return [
    use(Head, { title: mirror, state: data.value && [stateOf(data.value.summary), " ", events] }),
    whenLoaded(data, (detail) => {
      const { summary, causes, notices, failover } = detail;
      const copies = summary.state === "copying" || summary.state === "paused";
      return [
        copies && progress(summary),
        summary.state === "promoted" && lastStep(mirror),
        causes.length > 0 && diagnosis(causes),
        notices.length > 0 && section("Not copied", el("div", null, causeList(notices))),
        failover && losses(failover),
        copies && use(Cutover, { mirror }),
        settings(detail),
        use(MirrorTopics, { mirror, hasFailover: failover !== null }),
      ];
    }),
  ];
}

/** @param {MirrorRow} summary */
function stateOf({ state, bootstrap, topics, promoted_topics: promoted }) {
  const source = bootstrap.join(", ");
  if (state === "promoted") return `The cutover from ${source} is complete. All topics accept writes.`;
  if (state === "stopping")
    return `The cutover from ${source} is running: ${count(promoted)} of ${plural(topics, "topic")} promoted.`;
  const rest = `${plural(topics - promoted, "topic")} from ${source}${promoted > 0 ? `; ${count(promoted)} promoted` : ""}.`;
  return state === "paused" ? `Paused with ${rest}` : `Copies ${rest}`;
}

/** @param {MirrorRow} summary */
function progress(summary) {
  const { copied_percent: percent, lag, lag_ms: behind, bytes_per_second: rate, remaining_ms: remaining } = summary;
  return [
    el("progress", { class: "copy", "aria-label": "Copied records", value: percent ?? 0, max: 100 }),
    figures("State of the copy", [
      ["Copied", copiedCell(summary), `at ${byteRate(rate)}`],
      [
        "Remaining time",
        duration(remaining),
        lag && remaining === null ? "the lag does not decrease" : "at the current rate",
      ],
      ["Lag", count(lag), "records that only the source has"],
      ["Behind", duration(behind), "since the copy was last complete"],
    ]),
  ];
}

/** @param {string} mirror */
function lastStep(mirror) {
  return el(
    "div",
    { class: "message" },
    el("p", null, "The mirror reports later writes to the source until it is deleted. Its topics stay."),
    use(Command, { text: command("mirror", "delete", mirror) }),
  );
}

/** @param {import("../api").MirrorCause[]} causes */
function diagnosis(causes) {
  const kinds = [...new Set(causes.map((cause) => cause.kind))];
  const item = (/** @type {string} */ kind) =>
    el(
      "li",
      { key: kind },
      el("span", { class: kind === "skipped" ? "mark warn" : "mark bad", "aria-hidden": "true" }, "!"),
      el("div", null, causeList(causes.filter((cause) => cause.kind === kind))),
    );
  return section("Diagnosis", el("ul", { class: "problems causes" }, kinds.map(item)));
}

/** @param {import("../api").MirrorFailover} failover */
function losses({
  topics,
  lost_records: lost,
  unknown_partitions: unknown,
  aborted_transactions: aborted,
  lowered_offsets: lowered,
}) {
  const gap = unknown > 0 ? `; unknown for ${plural(unknown, "partition")}` : "";
  return section(
    "Lost in the failover",
    figures("Losses", [
      ["Records", count(lost), `the last known lag${gap}`],
      ["Aborted transactions", count(aborted), "open at the end of the copy"],
      ["Lowered offsets", count(lowered), "committed beyond the end of the copy"],
    ]),
    `${plural(topics, "topic")} failed over. Records that the source received after its last response are lost too, and are not counted.`,
  );
}

/** @param {MirrorDetail} detail */
function settings(detail) {
  const { include, exclude, max_bytes_per_second: limit } = detail;
  const values = {
    "Source cluster": detail.source_cluster_id,
    Connection: `${detail.uses_tls ? "TLS" : "No TLS"}, ${detail.mechanism ?? "no SASL"}`,
    Topics: `${include.join(", ") || "All"}${exclude.length > 0 ? ` except ${exclude.join(", ")}` : ""}`,
    "Rate limit": limit === null ? "None" : `${bytes(limit)}/s`,
    "ACLs and quotas": detail.copies_acls
      ? `${plural(detail.copied_acls, "ACL")}, ${plural(detail.copied_quotas, "quota")}`
      : "Not copied",
    "Moved users": detail.moved_users.join(", ") || "None",
    "Moved groups": detail.moved_groups.join(", ") || "None",
  };
  const all = Object.entries(values).map(([name, value]) =>
    el("div", { key: name }, el("dt", null, name), el("dd", null, value)),
  );
  return section("Settings", el("dl", { class: "definition" }, all));
}
