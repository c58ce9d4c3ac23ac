// Changes of a topic that affect its records or partitions.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { bytes, count, plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";

/** @typedef {{ detail: import("../api").TopicDetail }} Properties */

/** @param {Properties} properties */
export function DeleteTopic({ detail: { topic, records, total_bytes: size, groups, has_all_groups: hasAllGroups } }) {
  const [name, setName] = useState("");
  const content = (records === null ? "an unknown number of records" : plural(records, "record")) + (size === null ? "" : ` (${bytes(size)})`);
  const readers = hasAllGroups || groups.length > 0 ? readersOf(groups.map((row) => row.group)) : "It is unknown which groups read it.";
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
      el("p", null, `The topic contains ${content}. ${readers} Deletion cannot be undone.`),
      use(Field, { label: "Type the name of the topic to delete it", value: name, change: setName }),
    ],
  });
}

/** @param {string[]} groups */
function readersOf(groups) {
  if (groups.length === 0) return "No group reads it.";
  const [first, second] = groups;
  if (groups.length === 1) return `Group ${first} reads it.`;
  return groups.length === 2
    ? `Groups ${first} and ${second} read it.`
    : `Groups ${first}, ${second} and ${count(groups.length - 2)} others read it.`;
}

/** @param {Properties} properties */
export function AddPartitions({ detail: { topic, partition_count: present } }) {
  const [text, setText] = useState(String(present + 1));
  const partitions = Number(text);
  const run = async () => {
    await send("POST", `${path("topics", topic)}/partitions`, { partitions });
    return `${topic} has ${plural(partitions, "partition")}.`;
  };
  return use(Dialog, {
    title: `Add partitions to ${topic}`,
    action: "Add partitions",
    ready: partitions > present,
    command: command("topic", "alter", topic, "-p", text),
    run,
    children: [
      el(
        "p",
        null,
        "New records with an existing key can belong to another partition, so that their order is not kept. Partitions cannot be removed.",
      ),
      use(Field, { label: "Number of partitions", value: text, change: setText, input: { type: "number", min: present + 1 } }),
    ],
  });
}

/** @param {Properties} properties */
export function TrimTopic({ detail: { topic, partitions } }) {
  const [partition, setPartition] = useState("");
  const [before, setBefore] = useState("end");
  const selected = partitions.filter((row) => row.end !== null && (partition === "" || String(row.partition) === partition));
  const limit = before.trim() === "end" ? Infinity : /^\d+$/.test(before.trim()) ? Number(before) : null;
  // A larger number, such as a time, would delete all records.
  const short = selected.find((row) => limit !== Infinity && (limit ?? 0) > (row.end ?? 0) && row.end !== row.start);
  const hint = short ? `Partition ${short.partition} ends at offset ${short.end}` : "A number, or end for all records";
  const offsets = (short ? [] : selected)
    .map((row) => ({ ...row, start: row.start ?? 0, to: Math.min(limit ?? 0, row.end ?? 0) }))
    .filter((row) => row.to > row.start);
  const deleted = offsets.reduce((sum, row) => sum + row.to - row.start, 0);
  const run = async () => {
    await send("POST", `${path("topics", topic)}/trim`, {
      before: Object.fromEntries(offsets.map((row) => [row.partition, row.to])),
    });
    return `Deleted ${plural(deleted, "record")} of ${topic}.`;
  };
  return use(Dialog, {
    title: `Trim ${topic}`,
    action: "Delete records",
    danger: true,
    ready: deleted > 0,
    command: command("topic", "trim", topic, "--before", before || "end", ...(partition === "" ? [] : ["-p", partition])),
    run,
    children: [
      el(
        "p",
        null,
        `This deletes the oldest ${plural(deleted, "record")} in ${plural(offsets.length, "partition")}. Deletion cannot be undone.`,
      ),
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "Before offset", value: before, change: setBefore, hint }),
        use(Field, {
          label: "Partition",
          value: partition,
          change: setPartition,
          input: { placeholder: "All", inputMode: "numeric" },
        }),
      ),
    ],
  });
}
