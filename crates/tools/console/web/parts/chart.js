// A line chart with axes, current values, events, a forecast and its data as a table.

import { useEffect, useRef, useState } from "preact/hooks";
import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { withQuery } from "../lib/route.js";
import { PAUSE_MS } from "../lib/series.js";
import { clock, seconds } from "../lib/time.js";
import { rangeName, TimeRange } from "./time-range.js";

/** @typedef {{ label: string, series: import("../api").Series }} Line */
/** @typedef {import("../api").Event} ClusterEvent */

const COLOURS = ["--blue", "--orange", "--teal"];
const HEIGHT = 200;
/** Horizontal lines above the one of 0. */
const LINES = 4;
const EVENTS_MS = 10_000;

/**
 * @typedef {object} Properties
 * @property {string} sentence
 * @property {Line[]} lines They have the same times.
 * @property {(value: number | null) => string} format
 * @property {string} about The object whose events are marked.
 * @property {number[]} [forecast] The next values of the first line.
 */

/** @param {Properties} properties */
export function Chart(properties) {
  const values = properties.lines[0]?.series.values.filter((value) => value !== null) ?? [];
  return el(
    "figure",
    null,
    el("div", { class: "actions chart-head" }, el("p", null, properties.sentence), use(TimeRange, {})),
    values.length > 1 ? use(Plot, properties) : el("p", { class: "quiet" }, "The chart appears after the next measurement."),
  );
}

/** @param {Properties} properties */
function Plot({ lines, format, about, forecast = [] }) {
  const box = useRef(/** @type {HTMLDivElement | null} */ (null));
  const plot = useRef(/** @type {import("uplot") | null} */ (null));
  const [index, setIndex] = useState(/** @type {number | null} */ (null));
  const data = plotData(lines, forecast);
  const times = /** @type {number[]} */ (data[0]);
  const all = /** @type {ClusterEvent[] | null} */ (useOnce(withQuery("/events", { about }), EVENTS_MS).value);
  const events = all?.filter((event) => event.time_ms >= (times[0] ?? 0) * 1000) ?? [];
  const latest = useRef({ data, events });
  latest.current = { data, events };

  useEffect(() => {
    const { current: element } = box;
    if (!element) return;
    const dark = matchMedia("(prefers-color-scheme: dark)");
    let ended = false;
    const draw = async () => {
      const { default: Canvas } = await import("uplot");
      if (ended) return;
      plot.current?.destroy();
      const marked = () => latest.current.events;
      plot.current = new Canvas(options(element, lines, format, setIndex, marked), latest.current.data, element);
    };
    const size = new ResizeObserver(() => plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }));
    size.observe(element);
    dark.addEventListener("change", draw);
    draw();
    return () => {
      ended = true;
      size.disconnect();
      dark.removeEventListener("change", draw);
      plot.current?.destroy();
      plot.current = null;
    };
  }, [lines.length, lines[0]?.series.step_ms, rangeName()]);
  useEffect(() => {
    if (plot.current) update(plot.current, data);
  }, [lines, all]);

  const measured = times.slice(0, times.length - forecast.length);
  const list = events.map((event) => el("li", null, `${seconds(event.time_ms)} ${event.text}`));
  return [
    use(Legend, { lines, format, forecast, events, times, index }),
    el("div", { class: "chart", ref: box, "aria-hidden": "true" }),
    el("details", null, el("summary", null, "Data as a table"), dataTable(lines, measured, format)),
    list.length > 0 && el("details", null, el("summary", null, "Events in the chart"), el("ul", null, list)),
  ];
}

/**
 * The values and the event at the pointer, or the last values.
 * @param {Pick<Properties, "lines" | "format"> & { forecast: number[], events: ClusterEvent[], times: number[], index: number | null }} properties
 */
function Legend({ lines, format, forecast, events, times, index }) {
  const measured = times.length - forecast.length;
  const time = index === null ? undefined : times[index];
  const step = lines[0]?.series.step_ms ?? 0;
  const near = time === undefined ? [] : events.filter((event) => Math.abs(event.time_ms - time * 1000) <= step / 2);
  /** @param {string} text @param {string} borderTopStyle @param {string | undefined} colour */
  const entry = (text, borderTopStyle, colour) =>
    el("span", null, el("span", { class: "swatch", style: { borderTopStyle, borderColor: `var(${colour})` } }), text);
  return el(
    "div",
    { class: "legend label" },
    lines.map(({ label, series }, position) =>
      entry(`${label} ${format(series.values[index ?? measured - 1] ?? null)}`, "solid", COLOURS[position % COLOURS.length]),
    ),
    forecast.length > 0 && entry(`Forecast ${format(forecast[(index ?? times.length - 1) - measured] ?? null)}`, "dotted", COLOURS[0]),
    events.length > 0 && entry("Events", "dashed", "--line"),
    time !== undefined && el("span", { class: "event" }, [seconds(time * 1000), ...near.map((event) => event.text)].join(" ")),
  );
}

/** Draws a dashed vertical line for each event. @param {import("uplot")} plot @param {ClusterEvent[]} events @param {string} colour */
function drawEvents(plot, events, colour) {
  const { ctx: canvas, bbox: area } = plot;
  canvas.save();
  canvas.strokeStyle = colour;
  canvas.lineWidth = devicePixelRatio;
  canvas.setLineDash([4 * devicePixelRatio, 4 * devicePixelRatio]);
  canvas.beginPath();
  for (const event of events) {
    const x = Math.round(plot.valToPos(event.time_ms / 1000, "x", true));
    if (x < area.left || x > area.left + area.width) continue;
    canvas.moveTo(x + canvas.lineWidth / 2, area.top);
    canvas.lineTo(x + canvas.lineWidth / 2, area.top + area.height);
  }
  canvas.stroke();
  canvas.restore();
}

/** The positions of values without neighbours, which need a point to be visible. @param {import("uplot")} plot @param {number} series */
function singleValues(plot, series) {
  const values = Array.from(plot.data[series] ?? []);
  return values.flatMap((value, index) => (value !== null && values[index - 1] == null && values[index + 1] == null ? [index] : []));
}

/** Shows new data, but keeps the range that the user selected. @param {import("uplot")} plot @param {import("uplot").AlignedData} data */
function update(plot, data) {
  const { min = 0, max = 0 } = plot.scales.x ?? {};
  const times = plot.data[0];
  const isWhole = times.length === 0 || ((min ?? 0) <= (times[0] ?? 0) && (max ?? 0) >= (times.at(-1) ?? 0));
  plot.setData(data, isWhole);
}

/** The distance between horizontal lines: a round number, so that the largest value is below the highest line. @param {number} max */
function lineStep(max) {
  const least = Math.max(max / LINES, 1);
  const unit = 10 ** Math.floor(Math.log10(least));
  return ([1, 2, 5].find((factor) => factor * unit >= least) ?? 10) * unit;
}

/** @param {number} top */
const lineValues = (top) => Array.from({ length: LINES + 1 }, (_, line) => (top / LINES) * line);

/** The time between two positions. @param {import("uplot")} plot @param {number} from @param {number} to */
const secondsBetween = (plot, from, to) => plot.posToVal(to, "x", true) - plot.posToVal(from, "x", true);

/** Times without seconds, if they have different minutes. @param {number[]} splits */
function timeLabels(splits) {
  const length = (splits[1] ?? 0) - (splits[0] ?? 0) < 60 ? 8 : 5;
  return splits.map((time) => clock(time * 1000).slice(0, length));
}

/**
 * Times in seconds, the values of each line, and the forecast, which begins at the last value.
 * @param {Line[]} lines @param {number[]} forecast @returns {import("uplot").AlignedData}
 */
function plotData(lines, forecast) {
  const { end_ms = 0, step_ms = 1, values = [] } = lines[0]?.series ?? {};
  const future = [...values.map((value, index) => (index === values.length - 1 ? value : null)), ...forecast];
  const times = future.map((_, index) => (end_ms - (values.length - 1 - index) * step_ms) / 1000);
  return [times, ...lines.map((line) => [...line.series.values, ...forecast.map(() => null)]), future];
}

/**
 * @param {HTMLElement} element
 * @param {Line[]} lines
 * @param {(value: number | null) => string} format
 * @param {(index: number | null) => void} point
 * @param {() => ClusterEvent[]} events
 * @returns {import("uplot").Options}
 */
function options(element, lines, format, point, events) {
  const style = getComputedStyle(element);
  // A probe resolves light-dark(), which custom properties contain unresolved.
  const probe = element.appendChild(document.createElement("span"));
  const colour = (/** @type {string} */ name) => {
    probe.style.color = `var(${name})`;
    return getComputedStyle(probe).color;
  };
  const axis = { stroke: colour("--quiet"), font: `12px ${style.fontFamily}`, ticks: { show: false } };
  const rule = colour("--rule");
  const marker = colour("--line");
  const pause = (PAUSE_MS + 1.5 * (lines[0]?.series.step_ms ?? 0)) / 1000;
  /** @type {import("uplot").Series.GapsRefiner} */
  const gaps = (plot, _series, _first, _last, found) => found.filter(([from, to]) => secondsBetween(plot, from, to) > pause);
  const strokes = lines.map((_, position) => colour(COLOURS[position % COLOURS.length] ?? ""));
  probe.remove();
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { sync: { key: "console" }, points: { size: 6 }, drag: { x: true, y: false } },
    padding: [12, 32, 0, 0],
    scales: { y: { range: (_plot, _min, max) => [0, LINES * lineStep(max)] } },
    axes: [
      {
        ...axis,
        grid: { show: false },
        space: 96,
        size: 24,
        values: (_plot, splits) => timeLabels(splits),
      },
      {
        ...axis,
        grid: { stroke: rule, width: 1 },
        size: 72,
        splits: (plot) => lineValues(plot.scales.y?.max ?? 0),
        values: (_plot, splits) => splits.map(format),
      },
    ],
    series: [
      {},
      ...lines.map((line, position) => ({
        label: line.label,
        stroke: strokes[position] ?? rule,
        width: 1.5,
        dash: position < COLOURS.length ? [] : [4, 4],
        points: { show: false, size: 3, filter: singleValues },
        gaps,
      })),
      { stroke: strokes[0] ?? rule, width: 1.5, dash: [2, 4], points: { show: false } },
    ],
    hooks: { setCursor: [(plot) => point(plot.cursor.idx ?? null)], draw: [(plot) => drawEvents(plot, events(), marker)] },
  };
}

/** @param {Line[]} lines @param {number[]} times @param {(value: number | null) => string} format */
function dataTable(lines, times, format) {
  const newest = times.map((_, index) => times.length - 1 - index).slice(0, 60);
  return el(
    "table",
    null,
    el(
      "thead",
      null,
      el(
        "tr",
        null,
        el("th", null, "TIME"),
        lines.map((line) => el("th", { class: "number" }, line.label.toUpperCase())),
      ),
    ),
    el(
      "tbody",
      null,
      newest.map((index) =>
        el(
          "tr",
          { key: index, class: "data" },
          el("td", null, seconds((times[index] ?? 0) * 1000)),
          lines.map((line) => el("td", { class: "number" }, format(line.series.values[index] ?? null))),
        ),
      ),
    ),
  );
}
