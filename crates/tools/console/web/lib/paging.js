// Long lists that the server filters, sorts and divides into parts.

import { useState } from "preact/hooks";
import { useLive, useOnce } from "./data.js";
import { place, setQuery } from "./location.js";
import { withQuery } from "./route.js";

/** Rows of one request, and the step between the parts. The visible rows with their margin always fit into one part. */
const PART = 150;
const STEP = 50;

/**
 * A live list. The order is in the URL: `sort=lag` from the largest, `sort=lag&up=1` from the smallest.
 * @template Row
 * @param {string} list
 * @param {Record<string, string | boolean | null>} filters
 * @param {{ by: string, descending: boolean }} initial
 * @param {number} [everyMs] the time between requests, for a list that is too costly for the live stream
 */
export function useList(list, filters, initial, everyMs) {
  const [skip, setSkip] = useState(0);
  const { query } = place.value;
  const by = query.get("sort");
  const order = by === null ? initial : { by, descending: !query.has("up") };
  const path = withQuery(list, { ...filters, sort: order.by, descending: order.descending, skip, limit: PART });
  const [live, once] = [useLive(everyMs ? null : path), useOnce(everyMs ? path : null, everyMs)];
  const data = /** @type {import("./data.js").Data<import("../api").Page<Row>>} */ (everyMs ? once : live);
  return {
    data,
    /** The properties of the table that depend on the visible part. */
    view: {
      start: Number(new URLSearchParams(data.path.split("?")[1]).get("skip") ?? 0),
      count: data.value?.matched ?? 0,
      onView: (/** @type {number} */ first) => setSkip(Math.floor(first / STEP) * STEP),
      sort: {
        ...order,
        choose: (/** @type {string} */ column, /** @type {boolean} */ descending) =>
          setQuery({ sort: column, up: descending ? null : "1" }),
      },
    },
  };
}
