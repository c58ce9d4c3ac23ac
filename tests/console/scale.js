// The console of a large cluster, or with --scrapes its metrics. Prints each measured figure with its goal, and fails if a goal is missed.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { awaitState } from "../support/waiting.cjs";
import { launch, openPage } from "./browser.js";
import { Cluster } from "./cluster.js";

const [TOPICS, PARTITIONS_PER_TOPIC, GROUPS] = [10_000, 10, 15_000];
/** The metadata of one request is limited. */
const TOPICS_AT_ONCE = 1_000;
const COMMITS_AT_ONCE = 64;
const WAIT_MS = 60_000;

const REQUESTS = 200;
const VIEWS = 21;
const SCRAPES = 30;
const SCRAPE_INTERVAL_MS = 2_000;
const CONSOLES = 10;
/** The longest interval at which the console reads everything again. */
const CPU_MS = 300_000;
/** After this time without requests, a node stops reading the cluster for the console. */
const IDLE_MS = 45_000;
const FULL_LOAD_MS = 10_000;
const TICKS_PER_SECOND = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));

/** The list pages, as the console requests them. */
const LISTS = [
  "/overview",
  "/topics?limit=150",
  "/topics?limit=150&sort=lag&descending=true",
  "/topics?limit=150&search=99",
  "/groups?limit=150",
  "/groups?limit=150&sort=lag&descending=true",
  "/events",
  "/nodes",
];
const PAGES = ["/topics", "/"];
const FLOOR_PAGE = '<!doctype html><table><tr class="data"><td>row</table>';
const LOADED_TOPIC = "load";

/** @type {{ figure: string, value: number, unit: string, goal: number }[]} */
const figures = [];

/** @param {string} figure @param {number} value @param {string} unit @param {number} goal the largest accepted value */
function report(figure, value, unit, goal) {
  figures.push({ figure, value, unit, goal });
  const verdict = value <= goal ? "" : "  MISSED";
  console.log(`${figure.padEnd(56)}${value.toFixed(1).padStart(8)} ${unit.padEnd(4)} goal ${goal}${verdict}`);
}

/** @param {number} part @param {number[]} values */
function quantile(part, values) {
  return values.toSorted((a, b) => a - b)[Math.ceil(part * values.length) - 1] ?? NaN;
}

/** @param {string} kind @param {number} number */
const name = (kind, number) => `${kind}-${String(number).padStart(5, "0")}`;
/** @param {number} length */
const range = (length) => Array.from({ length }, (_, index) => index);
/** @param {number} time */
const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time));

/** @param {Cluster} cluster */
async function createTopics(cluster) {
  const names = [...range(TOPICS - 1).map((number) => name("topic", number)), LOADED_TOPIC];
  while (names.length > 0)
    await cluster.run(["topic", "create", "-p", String(PARTITIONS_PER_TOPIC), ...names.splice(0, TOPICS_AT_ONCE)]);
}

/**
 * Creates groups without members by commits, because a process for each group would take minutes.
 * @param {Cluster} cluster
 */
async function createGroups(cluster) {
  // The first group creates the internal topic of the offsets.
  await cluster.run(["group", "seek", name("group", 0), "--topic", LOADED_TOPIC, "--to", "start", "--yes"]);
  const remaining = range(GROUPS).slice(1);
  const commit = async () => {
    const connections = cluster.nodes.map(({ address }) => connect(Number(address.split(":")[1]), "127.0.0.1"));
    for (let group = remaining.pop(); group !== undefined; group = remaining.pop()) {
      const request = offsetCommit(name("group", group), group % 100 ? name("topic", group % (TOPICS - 1)) : LOADED_TOPIC);
      let accepted = false;
      for (const connection of connections) accepted ||= (await call(connection, request)).subarray(-2).readInt16BE(0) === 0;
      if (!accepted) remaining.push(group);
    }
    for (const connection of connections) connection.destroy();
  };
  await Promise.all(range(COMMITS_AT_ONCE).map(commit));
}

/** @param {number} size @param {number} value */
function int(size, value) {
  const bytes = Buffer.alloc(size);
  bytes.writeIntBE(value, Math.max(size - 6, 0), Math.min(size, 6));
  return size === 8 && value < 0 ? bytes.fill(255) : bytes;
}

/** @param {string} value */
const text = (value) => Buffer.concat([int(2, value.length), Buffer.from(value)]);

/** A request of version 2 that commits offset 0 in all partitions. @param {string} group @param {string} topic */
function offsetCommit(group, topic) {
  const partition = (/** @type {number} */ index) => Buffer.concat([int(4, index), int(8, 0), text("")]);
  const header = [int(2, 8), int(2, 2), int(4, 0), text("scale")];
  const member = [text(group), int(4, -1), text(""), int(8, -1)];
  const partitions = range(PARTITIONS_PER_TOPIC).map(partition);
  const body = Buffer.concat([...header, ...member, int(4, 1), text(topic), int(4, partitions.length), ...partitions]);
  return Buffer.concat([int(4, body.length), body]);
}

/** Returns the response. @param {import("node:net").Socket} connection @param {Buffer} request */
async function call(connection, request) {
  connection.write(request);
  let response = Buffer.alloc(0);
  while (response.length < 4 || response.length < 4 + response.readInt32BE(0))
    response = Buffer.concat([response, (await once(connection, "data"))[0]]);
  return response;
}

/** A request of version 3 with one record for partition 0. @param {string} topic */
function produceRequest(topic) {
  const [time, record] = [int(8, Date.now()), Buffer.from([14, 0, 0, 0, 1, 2, 120, 0])];
  const checked = Buffer.concat([int(2, 0), int(4, 0), time, time, int(8, -1), int(2, -1), int(4, -1), int(4, 1), record]);
  const step = (/** @type {number} */ crc) => (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  const crc = ~checked.reduce((sum, byte) => range(8).reduce(step, sum ^ byte), -1);
  const batch = Buffer.concat([int(8, 0), int(4, checked.length + 9), int(4, 0), int(1, 2), int(4, crc), checked]);
  const header = [int(2, 0), int(2, 3), int(4, 0), text("scale"), int(2, -1), int(2, -1), int(4, WAIT_MS)];
  const body = Buffer.concat([...header, int(4, 1), text(topic), int(4, 1), int(4, 0), int(4, batch.length), batch]);
  return Buffer.concat([int(4, body.length), body]);
}

/** Produces a record to each topic, so that all topics have series and all groups have lag. @param {Cluster} cluster */
async function produceToAll(cluster) {
  const remaining = [...range(TOPICS - 1).map((number) => name("topic", number)), LOADED_TOPIC];
  const produce = async () => {
    const connections = cluster.nodes.map(({ address }) => connect(Number(address.split(":")[1]), "127.0.0.1"));
    for (let topic = remaining.pop(); topic !== undefined; topic = remaining.pop()) {
      let accepted = false;
      for (const connection of connections) accepted ||= (await call(connection, produceRequest(topic))).subarray(-22).readInt16BE(0) === 0;
      if (!accepted) remaining.push(topic);
    }
    for (const connection of connections) connection.destroy();
  };
  await Promise.all(range(COMMITS_AT_ONCE).map(produce));
}

/** The first scrape of a node waits for its first measurement, and does not count. @param {Cluster} cluster */
async function measureScrapes(cluster) {
  const times = [];
  let lag = 0;
  for (const round of range(SCRAPES + 1)) {
    lag = 0;
    for (const { admin } of cluster.nodes) {
      const begin = performance.now();
      const metrics = await (await fetch(`${admin}/metrics`)).text();
      if (round > 0) times.push(performance.now() - begin);
      for (const [, value] of metrics.matchAll(/^chronik_group_lag_records\{.* (\d+)$/gm)) lag += Number(value);
      if (round === SCRAPES) console.log(`${admin}/metrics: ${metrics.split("\n").length} lines, ${metrics.length >> 10} KiB`);
      await sleep(SCRAPE_INTERVAL_MS / cluster.nodes.length);
    }
  }
  if (lag !== GROUPS) throw new Error(`the series have a lag of ${lag} records instead of ${GROUPS}`);
  report("/metrics: median", quantile(0.5, times), "ms", 100);
  report("/metrics: slowest", quantile(1, times), "ms", 100);
}

/** Waits until the console shows everything. @param {Cluster} cluster */
async function waitForLists(cluster) {
  for (const { admin } of cluster.nodes) {
    let overview = { topics: 0, groups: 0 };
    const isComplete = async () => {
      overview = await (await fetch(`${admin}/api/v1/overview`)).json();
      return overview.topics >= TOPICS && overview.groups >= GROUPS;
    };
    const what = () => `more than ${overview.topics} topics and ${overview.groups} groups in the console`;
    await awaitState(what, isComplete, { timeoutMs: WAIT_MS, everyMs: 500 });
  }
}

/** @param {Cluster} cluster */
async function measureResponses(cluster) {
  for (const list of LISTS) {
    const times = [];
    let bytes = 0;
    for (let count = 0; count < REQUESTS; count++) {
      const begin = performance.now();
      const response = await fetch(`${cluster.url}/api/v1${list}`);
      bytes = (await response.arrayBuffer()).byteLength;
      times.push(performance.now() - begin);
      if (!response.ok) throw new Error(`${list}: status ${response.status}`);
    }
    report(`${list}: p99`, quantile(0.99, times), "ms", 50);
    report(`${list}: size`, bytes / 1024, "KiB", 64);
  }
}

/**
 * For each address, the median time from the start of a navigation until the browser has laid out and painted the first table row,
 * in a new tab without cached files. All tabs share a window, because Chromium loads its own interface while a new window shows the
 * page. The addresses alternate, so that changes in the speed of the machine affect all of them.
 * @param {import("playwright-core").Browser} browser
 * @param {string[]} urls
 */
async function timesToFirstRow(browser, urls) {
  const { page: blank } = await openPage(browser, "about:blank");
  const context = blank.context();
  const debugging = await context.newCDPSession(blank);
  // The page reports the time, because polling would load scripts into it.
  await context.addInitScript(() => {
    const observer = new MutationObserver(() => {
      if (!document.querySelector("tr.data")?.checkVisibility()) return;
      observer.disconnect();
      requestAnimationFrame(() => scheduler.postTask(() => console.info(performance.now()), { priority: "user-blocking" }));
    });
    observer.observe(document, { childList: true, subtree: true, attributeFilter: ["class"] });
  });
  const views = urls.map((url) => ({ url, times: /** @type {number[]} */ ([]) }));
  for (const { url, times } of range(VIEWS).flatMap(() => views)) {
    await debugging.send("Network.clearBrowserCache");
    const page = await context.newPage();
    const reported = page.waitForEvent("console", { predicate: (message) => message.type() === "info", timeout: WAIT_MS });
    const [time] = await Promise.all([reported, page.goto(url)]);
    times.push(Number(time.text()));
    await page.close();
  }
  await context.close();
  return views.map(({ times }) => quantile(0.5, times));
}

/** @param {Cluster} cluster @param {import("playwright-core").Browser} browser */
async function measureViews(cluster, browser) {
  const server = createServer((_, response) => response.end(FLOOR_PAGE));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const urls = [`http://127.0.0.1:${port}`, ...PAGES.map((path) => cluster.url + path)];
  const [floor = NaN, ...times] = await timesToFirstRow(browser, urls).finally(() => server.close());
  console.log(`floor of this browser and machine: ${floor.toFixed()} ms for a static page with one row`);
  PAGES.forEach((path, index) => report(`${path}: first table row`, times[index] ?? NaN, "ms", 300));
}

/** @param {Cluster} cluster @param {import("playwright-core").Browser} browser */
async function measureRows(cluster, browser) {
  const { page } = await openPage(browser, cluster.url, { viewport: { width: 1440, height: 2160 } });
  await page.goto("/topics");
  let most = 0;
  for (const part of [0, 0.5, 1]) {
    await page.evaluate((part) => scrollTo(0, part * document.documentElement.scrollHeight), part);
    await page.getByText(name("topic", Math.floor(part * (TOPICS - 2)))).waitFor({ timeout: WAIT_MS });
    most = Math.max(most, await page.locator("tr").count());
  }
  report("table rows in the document", most, "", 200);
  await page.context().close();
}

/** The CPU time of all nodes per second, in milliseconds. @param {Cluster} cluster @param {number} duration */
async function measureCpu(cluster, duration) {
  const pids = execFileSync("ps", ["-o", "pid=", "--ppid", String(cluster.process.pid)], { encoding: "utf8" });
  const ticks = () =>
    pids.split(/\s+/).filter(Boolean).reduce((sum, pid) => {
      const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
      return sum + Number(fields[11]) + Number(fields[12]);
    }, 0);
  const [begin, before] = [performance.now(), ticks()];
  await sleep(duration);
  return ((ticks() - before) * 1e6) / TICKS_PER_SECOND / (performance.now() - begin);
}

/**
 * The CPU time that open consoles cost, as a part of what the nodes use under full load. The cost itself is measured
 * with little load, which varies less than the cost.
 * @param {Cluster} cluster
 * @param {import("playwright-core").Browser} browser
 */
async function measureConsoles(cluster, browser) {
  const produce = ["bench", "produce", LOADED_TOPIC, "--for", "1h"];
  const little = cluster.spawn([...produce, "--rate", "10"]);
  // The consoles that were used before stop reading the cluster.
  await sleep(IDLE_MS);
  const without = await measureCpu(cluster, CPU_MS);
  const pages = [];
  for (const index of range(CONSOLES)) {
    const { page } = await openPage(browser, cluster.url);
    await page.goto(["/", "/topics", "/groups"][index % 3] ?? "/");
    await page.locator("tr.data").first().waitFor({ timeout: WAIT_MS });
    pages.push(page);
  }
  await sleep(IDLE_MS);
  const cost = (await measureCpu(cluster, CPU_MS)) - without;
  little.kill();
  await Promise.all(pages.map((page) => page.context().close()));
  // The full load comes last, because the nodes continue to work after it.
  const full = cluster.spawn(produce);
  await sleep(FULL_LOAD_MS / 2);
  const capacity = await measureCpu(cluster, FULL_LOAD_MS);
  full.kill();
  console.log(`CPU time per second: ${capacity.toFixed()} ms under full load, ${without.toFixed(1)} ms with little load, ${cost.toFixed(1)} ms for the consoles`);
  report(`${CONSOLES} open consoles: part of the CPU time`, (100 * cost) / capacity, "%", 1);
}

const [cluster, browser] = await Promise.all([Cluster.start([]), launch()]);
try {
  console.time("topics and groups created");
  await createTopics(cluster);
  await createGroups(cluster);
  console.timeEnd("topics and groups created");
  if (process.argv.includes("--scrapes")) {
    await produceToAll(cluster);
    await measureScrapes(cluster);
  } else {
    await waitForLists(cluster);
    await measureResponses(cluster);
    await measureViews(cluster, browser);
    await measureRows(cluster, browser);
    await measureConsoles(cluster, browser);
  }
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
const missed = figures.filter(({ value, goal }) => !(value <= goal));
if (missed.length > 0) throw new Error(`${missed.length} of ${figures.length} goals were missed`);
