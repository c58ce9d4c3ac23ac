// One topic: state, traffic, records, partitions, table and settings.

import { pageOf } from "../lib/connectors.js";
import { useLive, useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path, TOPIC_TABS } from "../lib/route.js";
import { writable } from "../lib/session.js";
import { bytes, plural } from "../lib/units.js";
import { AddPartitions, DeleteTopic, TrimTopic } from "../dialogs/change-topic.js";
import { Produce } from "../dialogs/produce.js";
import { openDialog } from "../parts/dialog.js";
import { Head, tabs } from "../parts/page.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { withRange } from "../parts/time-range.js";
import { Messages } from "./topic/messages.js";
import { TopicOverview } from "./topic/overview.js";
import { Partitions } from "./topic/partitions.js";
import { TopicSettings } from "./topic/settings.js";
import { TopicTable } from "./topic/table.js";

/** @typedef {import("../api").TopicDetail} TopicDetail */
/** @typedef {import("../api").SubjectRow} SubjectRow */

/** Time between updates of the head while the live stream shows records. */
const HEAD_MS = 5000;
/** Each update describes all mirrored partitions. */
const MIRROR_MS = 30_000;
/** Each update asks all brokers. */
const TIER_MS = 10_000;

/** @param {{ topic: string, tab: import("../lib/route.js").TopicTab, partition: number | null, offset: number | null }} properties */
export function Topic({ topic, tab, partition, offset }) {
  const source = path("topics", topic);
  const records = tab === "messages";
  const live = /** @type {import("../lib/data.js").Data<TopicDetail>} */ (useLive(records ? null : withRange(source)));
  const once = /** @type {import("../lib/data.js").Data<TopicDetail>} */ (useOnce(records ? source : null, HEAD_MS));
  const data = records ? once : live;
  const subjects = /** @type {import("../lib/data.js").Data<import("../api").Page<SubjectRow>>} */ (useOnce(`${source}/subjects`));
  const mirrored = /** @type {import("../lib/data.js").Data<import("../api").TopicMirror>} */ (useOnce(`${source}/mirror`, MIRROR_MS));
  const mirror = mirrored.value?.mirror ?? null;
  const tiered = /** @type {import("../lib/data.js").Data<import("../api").TopicTier>} */ (useOnce(`${source}/tier`, TIER_MS));
  const tier = tiered.value?.tier ?? null;
  // A request of its own, because it can wait for a worker.
  const connected = /** @type {import("../lib/data.js").Data<import("../api").TopicConnectors>} */ (useOnce(`${source}/connectors`));
  const connectors = connected.value?.connectors ?? [];
  return [
    use(Head, {
      title: topic,
      state: data.value && [
        stateOf(data.value, tier !== null),
        subjectLinks(subjects.value?.rows ?? []),
        connectorLinks("Source", connectors.filter(({ type }) => type !== "sink")),
        connectorLinks("Sink", connectors.filter(({ type }) => type === "sink")),
        mirror !== null && mirrorLink(mirror),
        tier !== null && [el("br", null), tierState(tier)],
      ],
      children: data.value && writable.value && actions(data.value, mirror !== null),
    }),
    tabs(
      "Parts of the topic",
      TOPIC_TABS.map((name) => ({ name, href: name === "overview" ? source : `${source}/${name}`, current: name === tab })),
    ),
    whenLoaded(data, (detail) => {
      if (tab === "messages") return use(Messages, { detail, partition, offset });
      if (tab === "partitions") return use(Partitions, { detail });
      if (tab === "table") return use(TopicTable, { detail });
      return tab === "settings" ? use(TopicSettings, { detail }) : use(TopicOverview, { detail, isReadOnly: mirror !== null });
    }),
    tab === "overview" && use(Unchecked, { items: [data.value, tiered.value, mirrored.value, connected.value].flatMap((part) => part?.unchecked ?? []) }),
  ];
}

/** @param {TopicDetail} detail @param {boolean} hasTier the disks then have only a part of the records */
function stateOf({ records, size_bytes: local, partition_count: partitions, replicas, offline, under_replicated: lacking }, hasTier) {
  const size = hasTier || local === null ? "" : ` (${bytes(local)})`;
  const content = `${records === null ? "An unknown number of records" : plural(records, "record")}${size} in ${plural(partitions, "partition")} with ${plural(replicas, "replica")}.`;
  if (offline > 0) return [content, " ", el("span", { class: "bad" }, `${plural(offline, "partition")} without a leader.`)];
  if (lacking > 0)
    return [content, " ", el("span", { class: "warn" }, `${plural(lacking, "partition")} without all in-sync replicas.`)];
  return `${content} All replicas are in sync.`;
}

/** @param {import("../api").TierUsage} usage */
function tierState({ mode, local_bytes: local, remote_bytes: remote, pending_bytes: pending }) {
  return `${mode === "backup" ? "Backup" : "Tiered"}: ${bytes(local)} local, ${bytes(remote)} remote, ${bytes(pending)} pending.`;
}

/** @param {SubjectRow[]} rows */
function subjectLinks(rows) {
  const links = rows.map(({ subject }, index) => [index > 0 && ", ", el("a", { href: path("schemas", subject) }, subject)]);
  return rows.length > 0 && [rows.length === 1 ? " Schema: " : " Schemas: ", links, "."];
}

/** @param {string} noun @param {import("../api").ConnectorSummary[]} connectors */
function connectorLinks(noun, connectors) {
  const links = connectors.map((connector, index) => [index > 0 && ", ", el("a", { href: pageOf(connector) }, connector.name)]);
  return connectors.length > 0 && [` ${noun}${connectors.length === 1 ? "" : "s"}: `, links, "."];
}

/** @param {string} mirror */
function mirrorLink(mirror) {
  return [" Read-only until its promotion, because the mirror ", el("a", { href: path("mirrors", mirror) }, mirror), " copies it."];
}

/** @param {TopicDetail} detail @param {boolean} isReadOnly */
function actions(detail, isReadOnly) {
  const remove = el("button", { onClick: () => openDialog(DeleteTopic, { detail }) }, "Delete");
  if (isReadOnly) return [remove];
  return [
    remove,
    el("button", { onClick: () => openDialog(TrimTopic, { detail }) }, "Trim"),
    el("button", { onClick: () => openDialog(AddPartitions, { detail }) }, "Add partitions"),
    el("button", { class: "main", onClick: () => openDialog(Produce, { topic: detail.topic, record: null }) }, "Produce record"),
  ];
}
