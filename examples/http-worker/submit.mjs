// Submits four jobs, and waits until each has a thumbnail or is a dead letter.

import { request } from "./proxy.mjs";

const FILES = ["logo.png", "busy.png", "offline.png", "notes.txt"];

/** @typedef {{ value: { file: string }, offset: number, headers: { key: string, value: string }[] }} Received */

/**
 * Returns a function that reads the records which the topic gets from now on.
 * @param {string} topic
 */
async function follow(topic) {
  const partition = `/topics/${topic}/partitions/0`;
  let offset = (await request("GET", `${partition}/offsets`)).end_offset;

  return async () => {
    /** @type {Received[]} */
    const records = await request("GET", `${partition}/records?offset=${offset}&timeout=200&details=true`);
    for (const record of records) offset = record.offset + 1;
    return records;
  };
}

const readThumbnails = await follow("example.thumbnails");
const readDeadLetters = await follow("dlq.example.images");
await request("POST", "/topics/example.images", { records: FILES.map((file) => ({ value: { file } })) });

const open = new Set(FILES);
while (open.size > 0) {
  for (const { value } of await readThumbnails()) open.delete(value.file);

  for (const { value, headers } of await readDeadLetters()) {
    const cause = headers.find(({ key }) => key === "__dlq.errors.message")?.value ?? "";
    console.log(`${value.file} is a dead letter: ${Buffer.from(cause, "base64")}`);
    open.delete(value.file);
  }
}
console.log(`All ${FILES.length} jobs have ended.`);
