// Whole records, in the form of `chronik consume -f json`.

import { Failure, get } from "./api.js";
import { path } from "./route.js";

/** @typedef {import("../api").RecordRow} RecordRow */

/** Lists contain at most this number of headers of a record. */
const HEADERS_MAX = 100;

/** @param {RecordRow} record */
const contentsOf = ({ key, value, headers }) => [key, value, ...headers.flatMap((header) => [header.key, header.value])];

/** Whether bytes or headers can be missing. @param {RecordRow} record */
export function isShortened(record) {
  return record.headers.length >= HEADERS_MAX || contentsOf(record).some((content) => content?.shortened || content?.schema?.shortened);
}

/** One line for each record. Throws a `Failure` unless all are exact. @param {string} topic @param {RecordRow[]} rows */
export async function jsonLines(topic, rows) {
  const exact = (/** @type {RecordRow["key"]} */ content) => content && (content.text ?? { base64: content.base64 });
  const lines = [];
  // In this order, `produce` keeps the order of the records of each key.
  for (const row of [...rows].sort((a, b) => a.partition - b.partition || a.offset - b.offset)) {
    const { partition, offset, timestamp } = row;
    if (!Number.isSafeInteger(timestamp)) throw new Failure(`The timestamp of ${partition}:${offset} is too large for a browser.`);
    /** @type {RecordRow} */
    const whole = isShortened(row) ? await get(`${path("topics", topic, "records", partition, offset)}?whole=true`) : row;
    const headers = whole.headers.map(({ key, value }) => ({ key: exact(key), value: exact(value) }));
    const record = { topic, partition, offset, timestamp, key: exact(whole.key), value: exact(whole.value), headers };
    lines.push(`${JSON.stringify(record)}\n`);
  }
  return lines;
}
