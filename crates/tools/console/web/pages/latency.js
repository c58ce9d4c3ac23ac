// Where the time of requests goes, and the slowest requests.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { place } from "../lib/location.js";
import { path, withQuery } from "../lib/route.js";
import { recent } from "../lib/time.js";
import { count, latency, UNKNOWN } from "../lib/units.js";
import { Diagnosis } from "../parts/findings.js";
import { Head, section } from "../parts/page.js";
import { Empty, whenLoaded } from "../parts/states.js";
import { table } from "../parts/table.js";
import { Name, RowLink } from "../parts/text.js";

/** @typedef {import("../api").ApiLatency} ApiLatency */
/** @typedef {import("../api").SlowRequest} SlowRequest */
/** @typedef {{ name: string, part: keyof typeof PARTS, work: string }} Phase `work` explains it */

const REFRESH_MS = 5000;
/** The colours of the bars. */
const PARTS = { network: "Network", node: "Node", journal: "Journal", followers: "Followers" };
/** In the order of a request. @type {Record<string, Phase>} */
const PHASES = {
  read: { name: "Read", part: "network", work: "receiving the request" },
  queue: { name: "Queue", part: "node", work: "waiting for memory, for space in the journal or for a transaction" },
  append: { name: "Append", part: "node", work: "checking and appending the records" },
  journal: { name: "Journal", part: "journal", work: "the sync of the journal" },
  followers: { name: "Followers", part: "followers", work: "waiting for the slowest follower" },
  process: { name: "Process", part: "node", work: "the work of the node" },
  write: { name: "Write", part: "network", work: "sending the response" },
};

/** @param {ApiLatency["phases"]} phases */
const phasesOf = (phases) => Object.entries(PHASES).map(([key, phase]) => ({ ...phase, key, time: phases[key] ?? 0 }));
/** The time without the wait that the client requested. @param {{ phases: ApiLatency["phases"] }} row */
const workOf = ({ phases }) => phasesOf(phases).reduce((sum, { time }) => sum + time, 0);
/** @param {{ phases: ApiLatency["phases"] }} row */
const longestOf = ({ phases }) => phasesOf(phases).reduce((longest, phase) => (phase.time > longest.time ? phase : longest));

export function Latency() {
  const api = place.value.query.get("api");
  const data = /** @type {import("../lib/data.js").Data<import("../api").LatencyDetail>} */ (useOnce("/latency", REFRESH_MS));
  return [
    use(Head, { title: "Latency", state: data.value?.state }),
    whenLoaded(data, ({ apis, slowest, findings }) => [
      use(Diagnosis, { findings }),
      apis.length === 0
        ? use(Empty, { text: "The nodes measure one request in 64." })
        : [times(apis), slowRequests(slowest, api)],
    ]),
  ];
}

/** Those that use most time first. @param {ApiLatency[]} apis */
function byTotal(apis) {
  const total = (/** @type {ApiLatency} */ row) => row.requests * workOf(row);
  return [...apis].sort((a, b) => total(b) - total(a));
}

/** @param {ApiLatency[]} apis */
function times(apis) {
  const legend = Object.entries(PARTS).map(([part, name]) => el("span", { key: part }, el("span", { class: `swatch ${part}` }), name));
  const phases = Object.entries(PHASES).map(([key, { name }]) => ({
    title: name.toUpperCase(),
    width: 88,
    number: true,
    from: /** @type {const} */ (1100),
    cell: (/** @type {ApiLatency} */ row) => latency(row.phases[key]),
  }));
  return section(
    "Average time by API",
    [
      el("div", { class: "legend label" }, legend),
      table({
        label: "Average time by API",
        rows: byTotal(apis),
        id: (row) => row.api,
        columns: [
          { title: "API", width: 152, cell: (row) => use(RowLink, { href: withQuery("/latency", { api: row.api }), name: row.api }) },
          { title: "TIME", width: 80, number: true, cell: (row) => latency(workOf(row)) },
          { title: "PARTS", cell: parts },
          ...phases,
        ],
      }),
    ],
    "Measured in one request of 64 in the last ten minutes. Waits that the client requested, for example for new records, do not count.",
  );
}

/** The share of each part. @param {ApiLatency} row */
function parts(row) {
  const work = workOf(row);
  const shares = phasesOf(row.phases).filter(({ time }) => time > 0);
  const label = shares.map(({ name, time }) => `${name} ${Math.round((100 * time) / work)} %`).join(", ");
  return el(
    "span",
    { class: "parts", role: "img", "aria-label": label, title: label },
    shares.map(({ key, part, time }) => el("span", { key, class: part, style: { flexGrow: time / work } })),
  );
}

/** @param {SlowRequest[]} slowest @param {string | null} api */
function slowRequests(slowest, api) {
  const rows = api === null ? slowest : slowest.filter((row) => row.api === api);
  const title = api === null ? "Slowest requests" : `Slowest requests: ${api}`;
  const all = api !== null && el("a", { href: "/latency" }, "Show all APIs");
  if (rows.length === 0) return section(title, use(Empty, { text: `No ${api} request is among the ${count(slowest.length)} slowest.` }), all);
  return section(
    title,
    table({
      label: title,
      rows,
      id: (row) => `${row.time} ${row.node} ${row.api} ${row.client_id} ${workOf(row)}`,
      columns: [
        { title: "TIME", width: 176, from: 720, cell: (row) => recent(row.time) },
        { title: "API", width: 144, cell: (row) => row.api },
        { title: "CLIENT", cell: (row) => (row.client_id === null ? UNKNOWN : use(Name, { name: row.client_id })) },
        { title: "TOPIC", from: 720, cell: (row) => (row.topic === null ? UNKNOWN : topic(row.topic)) },
        { title: "NODE", width: 64, number: true, from: 720, cell: (row) => String(row.node) },
        { title: "TOOK", width: 80, number: true, cell: (row) => latency(workOf(row)) },
        { title: "LONGEST PHASE", width: 152, from: 720, cell: longest },
      ],
    }),
    all,
  );
}

/** @param {string} name */
const topic = (name) => el("a", { href: path("topics", name) }, use(Name, { name }));

/** @param {SlowRequest} row */
function longest(row) {
  const { name, time, work } = longestOf(row);
  return el("span", { title: work }, `${name}, ${latency(time)}`);
}
