// A worker that takes one job at a time from the queue. Any number of workers can run.

import { setTimeout as sleep } from "node:timers/promises";
import { request } from "./proxy.mjs";

const QUEUE = "/queues/example.resizers";
const PAUSE_MS = 1000;

/** @typedef {{ value: any, receipt: string, delivery_count: number }} Job */

/** A job that no further attempt can finish. */
class InvalidJob extends Error {}

/**
 * Stands for real work. Some names fail, to show the retries.
 * @param {unknown} file
 * @param {number} attempt
 */
async function resize(file, attempt) {
  if (typeof file !== "string" || !file.endsWith(".png")) throw new InvalidJob("the file is not an image");
  if (file === "offline.png") throw new Error("the storage is offline");
  if (file === "busy.png" && attempt === 1) throw new Error("the storage is busy");

  await request("POST", "/topics/example.thumbnails", { records: [{ value: { file, attempt } }] });
}

/** @param {Job} job */
async function attempt(job) {
  try {
    await resize(job.value?.file, job.delivery_count);
    return { action: "accept", outcome: "resized" };
  } catch (error) {
    const action = error instanceof InvalidJob ? "reject" : "release";
    return { action, outcome: /** @type {Error} */ (error).message };
  }
}

async function takeJob() {
  /** @type {Job[]} */
  const [job] = await request("POST", `${QUEUE}/topics/example.images/receive?timeout=20000`);
  if (!job) return;

  // The work comes first, so that a crash in between repeats the job and does not lose it.
  const { action, outcome } = await attempt(job);
  console.log(`${job.value?.file}, attempt ${job.delivery_count}: ${outcome}`);
  await request("POST", `${QUEUE}/${action}`, { receipts: [job.receipt] });
}

for (;;) {
  try {
    await takeJob();
  } catch (error) {
    // A job without a stored outcome is delivered again when its lock ends.
    console.error(`${error}; trying again`);
    await sleep(PAUSE_MS);
  }
}
