// The live stream of this tab: one value of the API that the server sends again after each change.

import { failureOf, open } from "./api.js";

/** Delays before the next attempt after a lost connection. */
const RETRY_MS = [500, 1000, 2000, 5000];

/**
 * @typedef {{
 *   value: (value: any) => void,
 *   failed: (failure: import("./api.js").Failure) => void,
 *   alive: () => void,
 * }} Receiver
 */

/**
 * Receives the value of `path` until the returned function is called. Hidden tabs have no stream, because browsers limit
 * the connections to one host.
 * @param {string} path
 * @param {Receiver} receiver
 */
export function subscribe(path, receiver) {
  let current = new AbortController();
  let attempt = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;

  async function run() {
    const { signal } = (current = new AbortController());
    try {
      const response = await open(`/live?of=${encodeURIComponent(path)}`, { signal });
      attempt = 0;
      await readEvents(response, receiver);
    } catch (error) {
      if (signal.aborted) return;
      receiver.failed(/** @type {import("./api.js").Failure} */ (error));
    }
    if (!signal.aborted) timer = setTimeout(run, RETRY_MS[Math.min(attempt++, RETRY_MS.length - 1)]);
  }
  function stop() {
    clearTimeout(timer);
    current.abort();
  }
  function follow() {
    stop();
    if (!document.hidden) run();
  }
  document.addEventListener("visibilitychange", follow);
  follow();
  return () => {
    document.removeEventListener("visibilitychange", follow);
    stop();
  };
}

/** @param {Response} response @param {Receiver} receiver */
async function readEvents(response, receiver) {
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    receiver.alive();
    const events = (text + value).split("\n\n");
    text = events.pop() ?? "";
    for (const event of events) {
      const data = event
        .split("\n")
        .filter((line) => line.startsWith("data:"))
        .map((line) => line.slice(5))
        .join("\n");
      if (/^event: ?failed$/m.test(event)) receiver.failed(failureOf(data ? JSON.parse(data) : null));
      else if (data !== "") receiver.value(JSON.parse(data));
    }
  }
}
