// Subjects and schemas: names of formats, references as text, and two versions side by side.

/** @typedef {import("../api").SchemaLine} SchemaLine */
/** @typedef {{ old: SchemaLine | null, new: SchemaLine | null, changed: boolean } | { hidden: number }} Row */

/** Formats with their titles. */
export const FORMATS = [
  ["AVRO", "Avro"],
  ["PROTOBUF", "Protobuf"],
  ["JSON", "JSON Schema"],
];
/** Unchanged lines that are shown around a change. */
const CONTEXT = 8;

/** @param {string} format */
export const formatTitle = (format) => FORMATS.find(([name]) => name === format)?.[1] ?? format;

/** The topic for which serializers use a subject by default. @param {string} subject */
export const topicOf = (subject) => /^([\w.-]+)-(?:key|value)$/.exec(subject)?.[1] ?? null;

/** @param {import("../api").SchemaReference} reference */
export const referenceText = ({ name, subject, version }) => `${name}=${subject}:${version}`;

/** One reference from each line `NAME=SUBJECT:VERSION`. Throws an error for another line. @param {string} text */
export function parseReferences(text) {
  const lines = text.split("\n").map((line) => line.trim());
  return lines.filter(Boolean).map((line) => {
    const [, name, subject, version] = /^(.+?)=(.+):(\d{1,9})$/.exec(line) ?? [];
    if (!name || !subject) throw new Error(`The reference ${line} does not have the form NAME=SUBJECT:VERSION.`);
    return { name, subject, version: Number(version) };
  });
}

/**
 * Puts added lines beside the removed ones, and hides long runs of unchanged lines.
 * @param {SchemaLine[]} lines
 * @returns {Row[]}
 */
export function sideBySide(lines) {
  const rows = /** @type {{ old: SchemaLine | null, new: SchemaLine | null, changed: boolean }[]} */ ([]);
  let free = 0;
  for (const line of lines) {
    const changed = line.old === null || line.new === null;
    const removed = line.old === null ? rows[free] : undefined;
    if (removed) removed.new = line;
    else rows.push({ old: line.old === null ? null : line, new: line.new === null ? null : line, changed });
    if (line.new !== null) free = removed ? free + 1 : rows.length;
  }
  const shown = /** @type {Row[]} */ ([]);
  rows.forEach((row, index) => {
    const last = shown.at(-1);
    if (rows.slice(Math.max(index - CONTEXT, 0), index + CONTEXT + 1).some((near) => near.changed)) shown.push(row);
    else if (last && "hidden" in last) last.hidden += 1;
    else shown.push({ hidden: 1 });
  });
  return shown;
}
