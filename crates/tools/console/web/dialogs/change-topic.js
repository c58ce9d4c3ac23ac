// Changes of a topic that affect its records or partitions.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Field } from "../parts/field.js";

/** @typedef {{ detail: import("../api").TopicDetail }} Properties */

/** @param {Properties} properties */
export function DeleteTopic({ detail: { topic } }) {
  const [name, setName] = useState("");
  const dryRun = useDryRun("DELETE", path("topics", topic), {});
  const run = async () => {
    await send("DELETE", path("topics", topic));
    navigate("/topics");
    return `Deleted ${topic}.`;
  };
  return use(Dialog, {
    title: `Delete ${topic}`,
    action: "Delete topic",
    danger: true,
    ready: name === topic,
    command: command("topic", "delete", topic),
    run,
    children: [
      use(Consequences, dryRun),
      el("p", null, "All records of the topic will be deleted. Without a backup, deletion cannot be undone."),
      use(Field, { label: "Type the name of the topic to delete it", value: name, change: setName }),
    ],
  });
}

/** @param {Properties} properties */
export function AddPartitions({ detail: { topic, partition_count: present } }) {
  const [text, setText] = useState("");
  const partitions = Number(text);
  const run = async () => {
    await send("POST", `${path("topics", topic)}/partitions`, { partitions });
    return `${topic} has ${plural(partitions, "partition")}.`;
  };
  return use(Dialog, {
    title: `Add partitions to ${topic}`,
    action: "Add partitions",
    ready: partitions > present,
    command: command("topic", "alter", topic, "-p", text || "NUMBER"),
    run,
    children: [
      el(
        "p",
        null,
        "New records with an existing key can belong to another partition, so that their order is not kept. Partitions cannot be removed.",
      ),
      use(Field, { label: "Number of partitions", value: text, change: setText, hint: `Now ${present}`, input: { type: "number", min: present + 1 } }),
    ],
  });
}

/** @param {Properties} properties */
export function TrimTopic({ detail: { topic, partitions, partition_count: partitionCount } }) {
  const [partition, setPartition] = useState("");
  const [before, setBefore] = useState("");
  const [name, setName] = useState("");

  const selected = partitions.filter((row) => partition === "" || String(row.partition) === partition);
  const isListed = partition === "" ? partitions.length === partitionCount : selected.length > 0;
  const ends = endsOf(selected, before.trim());
  const body = isListed && ends ? { before: ends } : null;
  const address = `${path("topics", topic)}/trim`;
  const dryRun = useDryRun("POST", address, body);

  const run = async () => {
    await send("POST", address, { before: ends });
    return `Trimmed ${topic}.`;
  };
  return use(Dialog, {
    title: `Trim ${topic}`,
    action: "Delete records",
    danger: true,
    ready: dryRun.value !== null && name === topic,
    command: command("topic", "trim", topic, "--before", before || "OFFSET", ...(partition === "" ? [] : ["-p", partition])),
    run,
    children: [
      el("p", null, "A trim deletes the oldest records. Without a backup, deletion cannot be undone."),
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "Before offset", value: before, change: setBefore, hint: "A number, or end for all records" }),
        use(Field, {
          label: "Partition",
          value: partition,
          change: setPartition,
          input: { placeholder: "All", inputMode: "numeric" },
        }),
      ),
      !isListed && el("p", { class: "warn" }, `Select a partition from 0 to ${partitions.length - 1}, or use the command.`),
      use(Consequences, dryRun),
      use(Field, { label: "Type the name of the topic to delete these records", value: name, change: setName }),
    ],
  });
}

/**
 * The first offset that remains in each partition; null if the text is no position. `end` means the end when the dialog was
 * opened. The node refuses a partition without a leader, and an offset after the end.
 * @param {Properties["detail"]["partitions"]} partitions @param {string} position
 */
function endsOf(partitions, position) {
  if (!/^(end|\d+)$/.test(position)) return null;
  // An empty partition has nothing to lose, so it need not have the offset.
  const affected = partitions.filter((row) => row.end === null || row.end !== row.start);
  return Object.fromEntries(affected.map((row) => [row.partition, position === "end" ? (row.end ?? 0) : Number(position)]));
}
