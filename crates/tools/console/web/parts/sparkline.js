// A small line chart from 0 to its largest value, which is its only label.

import { el } from "../lib/element.js";
import { maximum, PAUSE_MS } from "../lib/series.js";

/** @typedef {import("../api").Series} Series */

/**
 * The line of a series within a box; it starts at 0, and missing values are gaps.
 * @param {Series} series @param {number} width @param {number} height
 */
export function linePath({ values, step_ms }, width, height) {
  const max = Math.max(...values.map((value) => value ?? 0)) || 1;
  const step = width / Math.max(values.length - 1, 1);
  const isNear = (/** @type {number} */ from, /** @type {number} */ to) => to - from <= PAUSE_MS / step_ms + 1;
  const known = values.flatMap((value, index) => (value === null ? [] : [{ value, index }]));
  let path = "";
  known.forEach(({ value, index }, position) => {
    const [last, next] = [known[position - 1], known[position + 1]];
    const joined = last !== undefined && isNear(last.index, index);
    const y = height - 1 - (value / max) * (height - 2);
    path += `${joined ? "L" : "M"}${(index * step).toFixed(1)} ${y.toFixed(1)}`;
    // A single value between two gaps is a point.
    if (!joined && !(next && isNear(index, next.index))) path += "h0.1";
  });
  return path;
}

/**
 * @param {{ series: Series | null, label: string, format: (value: number) => string, width?: number, height?: number }} properties
 *   `format`: the text of the largest value, which is the top of the chart
 */
export function Sparkline({ series, label, format, width = 80, height = 20 }) {
  const top = series && maximum(series);
  const scale = top ? format(top) : null;
  const title = scale ? `${label}: from 0 to ${scale}` : label;
  return el(
    "span",
    { class: "sparkline", title },
    el(
      "svg",
      { class: "spark", viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", role: "img", "aria-label": title },
      el("path", { d: series ? linePath(series, width, height) : "" }),
    ),
    el("span", { class: "scale", "aria-hidden": "true" }, scale && `max ${scale}`),
  );
}
