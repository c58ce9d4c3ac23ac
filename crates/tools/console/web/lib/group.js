// Texts about the assignments of groups, the same as in the command line.

/** @param {{ kind: string }} group */
export const isShare = (group) => group.kind === "share";

/** The name of the offsets of a group. @param {{ kind: string }} group */
export const offsetsName = (group) => (isShare(group) ? "start offsets" : "committed offsets");

/** Partitions in short form: `orders:0-2,5 payments:1`. @param {import("../api").TopicPartitions[]} topics */
export function assignmentText(topics) {
  const text = topics.map(({ topic, partitions }) => {
    const marks = partitions.map((partition, at) => {
      if (partitions[at - 1] !== partition - 1) return `${at === 0 ? "" : ","}${partition}`;
      return partitions[at + 1] === partition + 1 ? "" : `-${partition}`;
    });
    return `${topic}:${marks.join("")}`;
  });
  return text.join(" ") || "none";
}

/** Tasks in short form: `0_0,0_1 standby:0_2`. @param {import("../api").Tasks} tasks */
export function tasksText({ active, standby, warmup }) {
  const role = (/** @type {string} */ name, /** @type {string[]} */ tasks) =>
    tasks.length > 0 ? [name + tasks.join(",")] : [];
  return [...role("", active), ...role("standby:", standby), ...role("warm-up:", warmup)].join(" ") || "none";
}
