// `worker.mjs URL TOPIC GROUP`: takes jobs with plain `fetch`, and reports what the proxy has said about each receipt.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

const [url, topic, group] = process.argv.slice(2);
const PAUSE_MS = 100;
const BAD_GATEWAY = 502;

/** Returns null if the answer of the proxy is lost. */
async function post(path, body) {
  try {
    const response = await fetch(`${url}/queues/${group}/${path}`, { method: "POST", body: JSON.stringify(body) });
    const text = await response.text();
    return response.status === BAD_GATEWAY ? null : { status: response.status, text };
  } catch {
    return null;
  }
}

/** test_restarts.py expects the IDs that end in 0 or 01 as dead letters. */
function actionOf({ value: { id }, delivery_count }) {
  if (id % 10 === 0) return "reject";
  if (id % 100 === 1) return "release";
  return id % 10 === 2 && delivery_count === 1 ? "release" : "accept";
}

async function settle(action, jobs) {
  for (let isRepeated = false; jobs.length > 0; isRepeated = true) {
    const answer = await post(action, { receipts: jobs.map((job) => job.receipt) });
    assert(!answer || [204, 409, 503].includes(answer.status), answer?.text);

    // An error without lists is about all receipts.
    const all = jobs.map((job) => job.receipt);
    const {
      stale = [],
      failed = all,
      message,
    } = answer?.status === 204 ? { failed: [] } : JSON.parse(answer?.text ?? "{}");

    // A repeated receipt is also stale if the earlier request has had its effect.
    const ofStale = isRepeated ? "unknown" : "stale";
    for (const { receipt, value, delivery_count } of jobs.filter((job) => !failed.includes(job.receipt))) {
      const result = stale.includes(receipt) ? ofStale : "confirmed";
      console.log(JSON.stringify({ event: action, id: value.id, result, delivery_count, receipt, message }));
    }

    jobs = jobs.filter((job) => failed.includes(job.receipt));
    if (jobs.length > 0) await sleep(PAUSE_MS);
  }
}

for (;;) {
  const answer = await post(`topics/${topic}/receive?max_records=50`);
  if (!answer || answer.status === 503) {
    await sleep(PAUSE_MS);
    continue;
  }

  assert.equal(answer.status, 200, answer.text);
  const jobs = JSON.parse(answer.text);
  for (const action of ["accept", "release", "reject"]) {
    const chosen = jobs.filter((job) => actionOf(job) === action);
    await settle(action, chosen);
  }
}
