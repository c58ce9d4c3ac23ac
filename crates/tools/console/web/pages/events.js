// The timeline of the cluster: leaders, in-sync replicas, nodes, groups and settings.

import { useLive, useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { withQuery } from "../lib/route.js";
import { parseTime, recent } from "../lib/time.js";
import { AppliedField, Filter } from "../parts/field.js";
import { Head } from "../parts/page.js";
import { Empty, Unchecked, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";

/** @typedef {import("../api").Event} Event */

/** The pages of the objects that events are about. @type {Record<string, string>} */
const PAGES = { topic: "/topics/", group: "/groups/", mirror: "/mirrors/" };
const MINUTE = 60_000;
const ORIGIN_MS = 10_000;

export function Events() {
  const parameter = (/** @type {string} */ name) => place.value.query.get(name) ?? "";
  const [about, from, to] = ["about", "from", "to"].map(parameter);
  // A distance such as 15m begins at a full minute, so that the request remains the same.
  const time = (/** @type {string} */ text) => parseTime(text, Math.ceil(Date.now() / MINUTE) * MINUTE);
  const path = withQuery("/events", { about, from_ms: time(from ?? ""), to_ms: time(to ?? ""), limit: 200 });
  const data = /** @type {import("../lib/data.js").Data<Event[]>} */ (useLive(path));
  const origin = /** @type {import("../lib/data.js").Data<import("../api").EventOrigin>} */ (useOnce("/events/origin", ORIGIN_MS));
  const unchecked = origin.value?.unchecked ?? [];
  // Without the event log, a lack of rows says nothing about the time before the console was opened.
  const seesAll = origin.value?.is_event_log === true && unchecked.length === 0;
  const timeField = (/** @type {string} */ name, /** @type {string} */ label) =>
    use(AppliedField, { label, style: "position", value: parameter(name), change: (text) => setQuery({ [name]: text }) });
  const empty =
    about || from || to
      ? { text: "No event matches.", action: "Clear filter", run: () => setQuery({ about: null, from: null, to: null }) }
      : { text: seesAll ? "No event was recorded yet." : "The console has observed no change while you had it open." };
  return [
    use(Head, { title: "Events", state: "Newest first." }),
    el(
      "div",
      { class: "toolbar" },
      use(Filter, {
        label: "topic/orders, group/billing or node/3",
        value: about ?? "",
        change: (text) => setQuery({ about: text }),
        width: 336,
      }),
      timeField("from", "From 1h or 14:00"),
      timeField("to", "To 14:10"),
    ),
    data.failure === null && use(Unchecked, { items: unchecked }),
    whenLoaded(data, (rows) =>
      rows.length === 0
        ? use(Empty, empty)
        : table({
            label: "Events",
            rows,
            wraps: true,
            id: (row) => `${row.time_ms} ${row.about[0]} ${row.text}`,
            columns: [
              { title: "TIME", width: 176, from: 720, cell: (row) => recent(row.time_ms) },
              { title: "ABOUT", width: 200, from: 720, cell: (row) => subject(row.about[0] ?? "") },
              { title: "EVENT", cell: text },
            ],
          }),
    ),
  ];
}

/** @param {Event} row */
function text({ severity, text: sentence, time_ms: time, about }) {
  const isInfo = severity === "info";
  return el(
    "div",
    { class: "wrapped event-text" },
    el("div", { class: "narrow quiet" }, `${recent(time)} `, subject(about[0] ?? "")),
    el("span", { class: isInfo ? undefined : severity }, isInfo ? sentence : `! ${sentence}`),
  );
}

/** @param {string} about */
function subject(about) {
  const [kind = "", ...name] = about.split("/");
  const page = PAGES[kind];
  return page ? el("a", { href: page + encodeURIComponent(name.join("/")) }, about) : about;
}
