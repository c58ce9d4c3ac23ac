// Data of the API in components.

import { signal } from "@preact/signals";
import { useCallback, useLayoutEffect, useState } from "preact/hooks";
import { get } from "./api.js";
import { subscribe } from "./stream.js";

/** @typedef {import("./api.js").Failure} Failure */

/**
 * @template Value
 * @typedef {{
 *   value: Value | null,
 *   path: string,
 *   pending: boolean,
 *   failure: Failure | null,
 *   reload: () => void,
 * }} Data `path` is that of the value. While another part of the same list is pending, the value is still the previous one.
 */

/** Time of the last sign of life of the live stream, or null if the page has no stream. */
export const lastContact = signal(/** @type {number | null} */ (null));

/** The last values, so that a page that was open before appears at once. */
const known = /** @type {Map<string, unknown>} */ (new Map());
const KNOWN_MAX = 50;

/** Keeps the pages of one user from the next one in this tab. */
export function forgetValues() {
  known.clear();
}

/** @param {string} path @param {unknown} value */
function remember(path, value) {
  known.delete(path);
  known.set(path, value);
  const oldest = known.keys().next();
  if (known.size > KNOWN_MAX && !oldest.done) known.delete(oldest.value);
}

/**
 * The value of `path`, kept current by the live stream. Each tab has one stream, so that a page calls this once.
 * @template Value
 * @param {string | null} path null: no stream
 * @returns {Data<Value>}
 */
export function useLive(path) {
  // A new path of the same page does not reset the time: the node may have stopped before the new stream begins.
  useLayoutEffect(() => () => void (lastContact.value = null), [path === null]);
  return useData(path, (receive, fail) =>
    subscribe(path ?? "", {
      value: receive,
      failed: fail,
      alive: () => (lastContact.value = Date.now()),
    }),
  );
}

/**
 * The value of `path`, requested once, and again at intervals while the tab is visible. A denial ends the intervals.
 * @template Value
 * @param {string | null} path null: no request
 * @param {number} [everyMs]
 * @param {(failure: Failure) => boolean} [isDenial] selects the failures that end the intervals
 * @returns {Data<Value>}
 */
export function useOnce(path, everyMs, isDenial = (failure) => failure.isDenial) {
  return useData(path, (receive, fail) => {
    const controller = new AbortController();
    // Slow requests must not accumulate, because browsers limit the connections to one host.
    let isOpen = false;
    let isDenied = false;
    const failed = (/** @type {Failure} */ failure) => {
      isDenied = isDenial(failure);
      if (!controller.signal.aborted) fail(failure);
    };
    const request = async () => {
      isOpen = true;
      await get(path ?? "", controller.signal).then(receive, failed);
      isOpen = false;
    };
    request();
    const timer = everyMs && setInterval(() => document.hidden || isOpen || isDenied || request(), everyMs);
    return () => {
      controller.abort();
      if (timer) clearInterval(timer);
    };
  });
}

/**
 * @param {string | null} path
 * @param {(receive: (value: any) => void, fail: (failure: Failure) => void) => () => void} start
 * @returns {Data<any>}
 */
function useData(path, start) {
  const [state, setState] = useState({
    path: "",
    value: /** @type {unknown} */ (null),
    failure: /** @type {Failure | null} */ (null),
  });
  const [attempt, setAttempt] = useState(0);
  // With `useEffect`, the request would wait until the browser has painted the page without data.
  useLayoutEffect(() => {
    if (path === null) return;
    const receive = (/** @type {unknown} */ value) => {
      remember(path, value);
      setState({ path, value, failure: null });
    };
    const fail = (/** @type {Failure} */ failure) => {
      setState((last) => ({ path, value: last.path === path ? last.value : null, failure }));
    };
    return start(receive, fail);
  }, [path, attempt]);
  const reload = useCallback(() => setAttempt((count) => count + 1), []);
  if (state.path === path) return { ...state, pending: false, reload };
  const value = known.get(path ?? "");
  if (value !== undefined) return { path: path ?? "", value, pending: true, failure: null, reload };
  const sameList = path !== null && state.path.split("?")[0] === path.split("?")[0];
  return { path: state.path, value: sameList ? state.value : null, pending: true, failure: null, reload };
}
