// The web console in Chromium, against a cluster of three nodes with traffic.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { awaitState } from "../support/waiting.cjs";
import { accessibilityFindings, launch, openPage } from "./browser.js";
import { Cluster, startWithLogin, USER } from "./cluster.js";
import { checkForms, complete, screenshots } from "./forms.js";
import { startIdentityProvider } from "./identity-provider.js";
import { startProxy } from "./proxy.js";

const WAIT_MS = 60_000;
const POLLING = { timeoutMs: WAIT_MS, everyMs: 200 };
const FIRST_VIEW_BYTES_MAX = 120_000;
const ALL_BYTES_MAX = 400_000;
const ROWS_MAX = 200;
/** A test that `run --quick` omits. */
const longTest = process.env.QUICK ? test.skip : test;

/** @type {[name: string, path: string, text: RegExp][]} A text that appears when the data of the page is there. */
const PAGES = [
  ["overview", "/", /Busiest topics/],
  ["topics", "/topics", /orders/],
  ["topic", "/topics/orders", /Producers write/],
  ["messages", "/topics/orders/messages", /"amount"/],
  ["partitions", "/topics/orders/partitions", /END OFFSET/],
  ["topic-settings", "/topics/orders/settings", /retention\.ms/],
  ["groups", "/groups", /billing/],
  ["group", "/groups/billing", /Stable/],
  ["schemas", "/schemas", /demo-shipments-value/],
  ["transactions", "/transactions", /open transaction/],
  ["mirrors-empty", "/mirrors", /chronik mirror check --from/],
  ["connectors-empty", "/connectors", /connect\.cluster\.main\.urls/],
  ["nodes", "/nodes", /Busiest clients/],
  ["latency", "/latency", /Produce requests take/],
  ["metadata", "/metadata", /Newest entries/],
  // The page has only the first rows of its list, and new keys change which those are.
  ["configuration", "/configuration", /^[a-z]+(\.[a-z]+)+$/],
  ["events", "/events", /ABOUT|No event was recorded/],
  ["access-open", "/access", /does not check permissions/],
  ["missing", "/nonsense", /Page not found/],
];

/** The fields of a group that the tests with prepared responses do not set. */
const EMPTY_GROUP = {
  ...{ group: "billing", kind: "classic", state: "Stable", assignor: "", epoch: null, target_epoch: null, lag: 0, behind_ms: null },
  ...{ topics: [], members: [], partitions: [], topology: null, queue: null, findings: [], lag_growth: null },
  lag_history: { end_ms: 0, step_ms: 10_000, values: [] },
  unchecked: [],
};

/** @type {Cluster} */
let cluster;
/** @type {import("playwright-core").Browser} */
let browser;

before(async () => {
  mkdirSync(screenshots, { recursive: true });
  [cluster, browser] = await Promise.all([Cluster.start(), launch()]);
});
after(async () => {
  await Promise.all([browser?.close(), cluster?.stop()]);
});

test("each page works in light, dark and narrow windows", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  for (const [name, path, text] of PAGES) {
    await page.goto(path);
    await page.locator("main").getByText(text).first().waitFor({ timeout: WAIT_MS });
    await checkForms(page, name);
  }
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("the console works under a prefix behind nginx, and shows whole addresses", async (context) => {
  const closed = await startProxy(cluster.url, "/tools/kafka");
  context.after(closed.stop);
  assert.equal((await fetch(`${closed.url}/tools/kafka/api/v1/topics`)).status, 403);
  const open = await Cluster.start(["--traffic", "--override", "console.public=true"], 1);
  context.after(() => open.stop());
  const proxy = await startProxy(open.url, "/tools/kafka");
  context.after(proxy.stop);
  const { page, errors } = await openPage(browser, proxy.url, { viewport: { width: 1360, height: 900 } });
  await page.goto("/tools/kafka/topics/orders/messages");
  await page.locator("main").getByText(/"amount"/).first().waitFor({ timeout: WAIT_MS });
  const outside = await page.locator('a[href^="/"]:not([href^="/tools/kafka/"])').count();
  assert.equal(outside, 0);
  await page.getByRole("link", { name: /^Nodes/ }).click();
  await page.reload();
  assert.equal(new URL(page.url()).pathname, "/tools/kafka/nodes");
  const address = page.getByRole("cell", { name: /^127\.0\.0\.1:/ }).first();
  await address.waitFor({ timeout: WAIT_MS });
  const isCut = await address.evaluate((cell) => {
    cell.firstElementChild?.replaceChildren("kafka-1.kafka-nodes.production.svc:9092");
    return cell.scrollWidth > cell.clientWidth;
  });
  await page.screenshot({ path: `${screenshots}nodes-behind-proxy.png` });
  assert.equal(isCut, false);
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a hanging transaction is aborted after a confirmation", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  // No command begins a transaction. The tests of the program cover the API.
  const hanging = [{ topic: "orders", partition: 2, start_offset: 41_207, producer_id: 9_007_194_959_773_696, last_record_ms: 0 }];
  const open = [{ transactional_id: "payments-1", state: "Ongoing", start_ms: 3_596_000, timeout_ms: 60_000, partitions: ["orders-0"] }];
  const found = { open, open_count: 1, hanging, hanging_count: 1, idle_ms: 900_000, incomplete: null, time_ms: 3_600_000, unchecked: [] };
  await page.route("**/api/v1/transactions", (route) => route.fulfill({ json: found }));
  await page.route("**/api/v1/transactions/abort", (route) => route.fulfill({ json: {} }));
  await page.goto("/transactions");
  await page.getByText("1 hanging transaction.").waitFor({ timeout: WAIT_MS });
  await checkForms(page, "transactions-hanging");
  await page.getByRole("button", { name: /^Abort the transaction at/ }).click();
  await page.getByLabel("Type the name of the topic").fill("orders");
  const sent = page.waitForRequest("**/api/v1/transactions/abort");
  await page.getByRole("button", { name: "Abort transaction" }).click();
  assert.deepEqual((await sent).postDataJSON(), { topic: "orders", partition: 2, start_offset: 41_207 });
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a tiered topic shows its local, remote and pending bytes", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  // This cluster has no object store. The tests of the program cover the API.
  const tier = { mode: "tiered", local_bytes: 1.2e9, remote_bytes: 3.4e12, pending_bytes: 5.6e6 };
  await page.route("**/api/v1/topics/orders/tier", (route) => route.fulfill({ json: { tier, unchecked: [] } }));
  await page.goto("/topics/orders");
  await page.getByText("Tiered: 1.2 GB local, 3.4 TB remote, 5.6 MB pending.").waitFor({ timeout: WAIT_MS });
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("a table is enabled, shows its state, and gives the settings of its readers", async (context) => {
  // Several brokers need an object store.
  const single = await Cluster.start(["--port", "0"], 1);
  context.after(() => single.stop());
  const { page, errors } = await openPage(browser, single.url, { permissions: ["clipboard-read", "clipboard-write"] });
  const wait = (/** @type {string | RegExp} */ text) => page.locator("main").getByText(text).first().waitFor({ timeout: WAIT_MS });
  const figure = (/** @type {string} */ name) => page.locator(".figure", { has: page.getByText(name, { exact: true }) }).locator("strong");
  const enable = page.getByRole("button", { name: "Enable table" });
  await single.run(["topic", "create", "sales", "-p", "1"]);
  await single.run(["produce", "sales"], '{"id": 1, "amount": 950}\n{"id": 2, "city": "Bonn"}\n');
  await page.goto("/topics/sales");
  await page.getByRole("link", { name: "Table", exact: true }).click();
  await wait("This topic has no table.");
  await checkForms(page, "table-absent");
  await enable.click();
  await complete(page, { fields: {}, command: /^chronik config set topic\/sales table\.enable=true/, action: "Save" });
  await page.getByRole("row", { name: "city string" }).waitFor({ timeout: WAIT_MS });
  for (const [name, value] of Object.entries({ State: "Running", Mode: "append", Lag: "0", Rows: "2", "Error rows": "0" }))
    assert.equal(await figure(name).innerText(), value, name);
  await checkForms(page, "table");
  for (const reader of ["pyiceberg", "Spark", "Trino", "ClickHouse", "polars", "DuckDB"]) {
    await page.getByRole("button", { name: reader }).click();
    await page.getByRole("button", { name: /^Cop(y|ied)$/ }).click();
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), await single.run(["table", "connect", reader.toLowerCase()]));
  }

  const described = await (await page.request.get("/api/v1/topics/sales/table")).json();
  await single.run(["topic", "alter", "sales", "-c", "table.enable=false"]);
  await page.getByRole("button", { name: "Resume table" }).waitFor({ timeout: WAIT_MS });
  await single.run(["topic", "delete", "sales", "--yes"]);
  await single.run(["topic", "create", "sales", "-p", "1"]);
  await page.reload();
  await wait("chronik table drop sales");

  const table = { ...described.table, mode: "", lag: null, committed_ms: null, cause: HOSTILE, columns: [{ name: HOSTILE, type: HOSTILE }] };
  await page.route("**/api/v1/topics/sales/table*", (route) => route.fulfill({ json: { ...described, table } }));
  await page.reload();
  await wait(`The table does not advance: ${HOSTILE}.`);
  for (const name of ["Mode", "Lag", "Last commit"]) assert.equal(await figure(name).innerText(), "-", name);
  assert.equal(await page.locator("main b").count(), 0);
  await checkForms(page, "table-stopped");

  // The first group creates the internal topic.
  await single.run(["topic", "create", "other"]);
  await single.run(["produce", "other", "a"]);
  await single.run(["consume", "other", "--group", "reports", "--from", "start", "-n", "1"]);
  await page.goto("/topics/__consumer_offsets/table");
  await wait("An internal topic cannot have a table.");
  assert.equal(await enable.count(), 0);
  const session = await (await page.request.get("/api/v1/session")).json();
  await page.route("**/api/v1/session", (route) => route.fulfill({ json: { ...session, mode: "read-only" } }));
  await page.goto("/topics/other/table");
  await wait("This topic has no table.");
  assert.equal(await enable.count(), 0);
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("a mirror shows its progress, what the cutover waits for, and what a failover lost", async (context) => {
  const source = await Cluster.start(["--port", "0"], 1);
  context.after(() => source.stop());
  const { page, errors } = await openPage(browser, cluster.url);
  const wait = (/** @type {import("playwright-core").Locator} */ element) => element.first().waitFor({ timeout: WAIT_MS });
  await source.run(["topic", "create", "invoices", "-p", "2"]);
  await source.run(["produce", "invoices"], "a\nb\nc\n");
  const consumer = source.spawn(["consume", "invoices", "--group", HOSTILE]);
  context.after(() => consumer.kill());
  await cluster.run(["mirror", "create", "old", "--from", source.nodes[0]?.address ?? "", "--match", "invoices", "--no-check"]);

  await page.goto("/mirrors");
  await wait(page.getByRole("cell", { name: "100 %" }));
  await page.keyboard.press("j");
  await page.keyboard.press("Enter");
  const waiting = page.getByRole("list", { name: "Conditions" }).getByRole("listitem").filter({ hasText: "Waiting" });
  await wait(waiting.getByText(HOSTILE));
  await wait(page.getByText(/^chronik mirror promote old/));
  await checkForms(page, "mirror");
  await page.getByRole("table", { name: "Topics" }).getByRole("link", { name: "invoices" }).click();
  await wait(page.getByText(/Read-only until its promotion/));
  assert.equal(await page.getByRole("button", { name: "Produce record" }).count(), 0);
  await page.getByRole("link", { name: "old", exact: true }).click();

  await cluster.run(["mirror", "failover", "old", "--yes"]);
  await wait(page.getByText(/The cutover from .* is complete/));
  await wait(page.getByRole("region", { name: "Lost in the failover" }));
  await checkForms(page, "mirror-failover");
  await page.context().close();
  await cluster.run(["mirror", "delete", "old", "--yes"]);
  await cluster.run(["topic", "delete", "invoices", "--yes"]);
  assert.deepEqual(errors, []);
});

test("each node reports its slowest requests", async () => {
  const nodes = new Set();
  const haveAllReported = async () => {
    const response = await fetch(`${cluster.url}/api/v1/latency`);
    const latency = /** @type {import("../../crates/tools/console/web/api").LatencyDetail} */ (await response.json());
    for (const { node } of latency.slowest) nodes.add(node);
    return nodes.size >= cluster.nodes.length;
  };
  await awaitState(() => `requests of all nodes, not only of ${[...nodes]}`, haveAllReported, POLLING);
});

test("the overview shows measurements of all nodes for the selected range", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/");
  for (const text of [/^Produced[1-9].*B\/s$/, /^Consumed[1-9].*B\/s$/, /^Produce p99\d.*s$/, /^Disk used\d+ %/]) {
    await page.locator(".figure", { hasText: text }).waitFor({ timeout: WAIT_MS });
  }
  await page.getByText("exclude node").first().waitFor({ state: "detached", timeout: WAIT_MS });
  await Promise.all([page.waitForRequest(/overview%3Fhours%3D6/), page.getByRole("button", { name: "6 h" }).click()]);
  await page.reload();
  await page.getByRole("button", { name: "6 h", pressed: true }).waitFor({ timeout: WAIT_MS });
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("the chart of a group shows events and a forecast", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  // A day of history cannot be measured in a test.
  const now = Date.now();
  const values = Array.from({ length: 144 }, (_, index) => (index > 20 && index < 40 && index !== 30 ? null : index * 1000));
  const group = { ...EMPTY_GROUP, lag: 143_000 };
  const body = `data: ${JSON.stringify({ ...group, lag_growth: 2, lag_history: { end_ms: now, step_ms: 600_000, values } })}\n\n`;
  const json = [6, 30].map((hours) => ({ time_ms: now - hours * 3_600_000, text: `Rebalanced ${hours} hours ago.` }));
  await page.route(/live.*billing%3Fhours%3D24/, (route) => route.fulfill({ contentType: "text/event-stream", body }));
  await page.route(/events\?about=group%2Fbilling/, (route) => route.fulfill({ json }));
  await page.goto("/groups/billing?hours=24");
  await page.getByText(/in the chart is 143,000 records. The lag is growing by 2\/s/).waitFor({ timeout: WAIT_MS });
  await page.getByText("Forecast 150,200").waitFor();
  await page.getByText("Events in the chart").click();
  assert.match(await page.locator("figure li").innerText(), /Rebalanced 6 hours ago/);
  // Only the line of an event has so many dashes in one column of pixels.
  const hasDashes = (/** @type {HTMLCanvasElement} */ canvas) =>
    Array.from({ length: canvas.width }, (_, x) => canvas.getContext("2d")?.getImageData(x, 0, 1, canvas.height).data ?? []).some(
      (column, x) => x > 100 && column.filter((alpha, at) => at % 4 === 3 && alpha > 0 && column[at - 4] === 0).length > 15,
    );
  await checkForms(page, "forecast");
  assert.ok(await page.locator(".chart canvas").evaluate(hasDashes));
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("a queue shows the states of its records, and its actions work", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  await cluster.run(["topic", "create", "queue-jobs", "-p", "1"]);
  await cluster.run(["produce", "queue-jobs"], "1\n2\n3\n4\n5\n");
  const consume = ["consume", "queue-jobs", "--share", "workers", "-n", "1", "-q"];
  await cluster.run([...consume, "--from", "start", "--ack", "reject"]);
  await cluster.run([...consume, "--ack", "release"]);
  await page.goto("/groups");
  await page.getByRole("row", { name: /^workers share Empty/ }).click({ timeout: WAIT_MS });
  for (const text of [/^Waiting4/, /^In flight0/, /^Retried1/, /^Dead1/]) {
    await page.locator(".figure", { hasText: text }).waitFor({ timeout: WAIT_MS });
  }
  await page.getByText("The group retries 1 record of queue-jobs-0.").waitFor();
  await checkForms(page, "queue");

  await page.getByRole("link", { name: "Settings" }).click();
  await page.getByRole("button", { name: "Change share.delivery.count.limit" }).click({ timeout: WAIT_MS });
  await complete(page, { fields: { Value: "3" }, command: /config set group\/workers share.delivery.count.limit=3/, action: "Save" });
  await page.getByRole("row", { name: /share.delivery.count.limit 3 .* group$/ }).waitFor({ timeout: WAIT_MS });
  assert.equal(await page.getByText("consumer.session.timeout.ms").count(), 0);
  await checkForms(page, "queue-settings");

  await page.getByRole("button", { name: "Move offsets" }).click();
  await complete(page, { fields: { "New position": "start" }, command: /^chronik group seek workers --to start/, action: "Move offsets" });
  await page.getByText("5 records behind").waitFor({ timeout: WAIT_MS });
  await page.getByRole("button", { name: "Delete offsets" }).click();
  const command = /^chronik group forget workers --topic queue-jobs/;
  await complete(page, { fields: { Type: "queue-jobs" }, command, action: "Delete offsets", name: "queue-delete-offsets" });
  await page.getByRole("main").getByRole("button", { name: "Delete offsets" }).waitFor({ state: "detached", timeout: WAIT_MS });
  assert.deepEqual(errors, []);
  await page.context().close();
  await cluster.run(["group", "delete", "workers", "--yes"]);
  await cluster.run(["topic", "delete", "queue-jobs", "--yes"]);
});

longTest("consumer and streams groups show their current and target assignments", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  // No command joins such groups. The tests of the program cover the API.
  const orders = (/** @type {number[]} */ ...partitions) => [{ topic: "orders", partitions }];
  const member = { member: "m", client_id: "app-1", host: "10.0.0.1", lag: 3, epoch: 4, is_classic: false, tasks: null };
  const tasks = (/** @type {string[]} */ ...active) => ({ active, standby: ["0_2"], warmup: [] });
  const part = { subtopology: "0", source_topics: ["orders"], repartition_source_topics: [], repartition_sink_topics: [] };
  for (const [group, row] of /** @type {[Record<string, unknown>, RegExp][]} */ ([
    [{ kind: "consumer", members: [{ ...member, assignment: orders(0), target: orders(0, 1, 2) }] }, /app-1 .* 4 orders:0 orders:0-2 3/],
    [
      {
        kind: "streams",
        members: [{ ...member, tasks: { current: tasks("0_0"), target: tasks("0_0") } }],
        topology: { epoch: 0, subtopologies: [{ ...part, changelog_topics: ["app-counts-changelog"] }] },
      },
      /app-1 .* 4 0_0 standby:0_2 same 3/,
    ],
  ])) {
    const body = `data: ${JSON.stringify({ ...EMPTY_GROUP, epoch: 4, target_epoch: 4, ...group })}\n\n`;
    await page.route(/live.*billing/, (route) => route.fulfill({ contentType: "text/event-stream", body }));
    await page.goto("/groups/billing");
    await page.getByRole("row", { name: row }).waitFor({ timeout: WAIT_MS });
    await checkForms(page, `group-${group.kind}`);
  }
  await page.getByRole("cell", { name: "app-counts-changelog" }).waitFor();
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("the files are small, and a page has one live stream", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  const sizes = /** @type {Map<string, number>} */ (new Map());
  let streams = 0;
  page.on("request", (request) => (streams += Number(request.url().includes("/api/v1/live"))));
  page.on("requestfailed", (request) => (streams -= Number(request.url().includes("/api/v1/live"))));
  page.on("requestfinished", async (request) => {
    if (!request.url().includes("/api/")) sizes.set(request.url(), (await request.sizes()).responseBodySize);
  });
  const total = () => [...sizes.values()].reduce((sum, size) => sum + size, 0);
  await page.goto("/", { waitUntil: "load" });
  await page.getByText("Busiest topics").waitFor({ timeout: WAIT_MS });
  const first = total();
  assert.ok(first > 20_000 && first < FIRST_VIEW_BYTES_MAX, `${first} bytes for the first view`);
  for (const link of ["Topics", "Groups", "Nodes", "Overview"]) {
    await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: link }).click();
    await page.getByRole("heading", { level: 1, name: link }).waitFor();
    await page.getByText("Live", { exact: true }).waitFor({ timeout: WAIT_MS });
    assert.equal(streams, 1, `live streams on ${link}`);
  }
  await page.goto("/topics/orders");
  await page.locator(".chart canvas").waitFor({ timeout: WAIT_MS });
  assert.ok(total() < ALL_BYTES_MAX, `${total()} bytes in total`);
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("the keyboard is sufficient", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  const { keyboard } = page;
  await page.goto("/");
  await page.getByText("Busiest topics").waitFor({ timeout: WAIT_MS });

  await keyboard.press("g");
  await keyboard.press("t");
  await page.getByRole("link", { name: "orders", exact: true }).waitFor({ timeout: WAIT_MS });
  await keyboard.press("j");
  await keyboard.press("Enter");
  await page.getByRole("navigation", { name: "Parts of the topic" }).waitFor();

  await keyboard.press("Control+k");
  await keyboard.type("orders");
  await page.getByRole("option", { name: "orders topic" }).waitFor({ timeout: WAIT_MS });
  await keyboard.press("Enter");
  await page.getByRole("heading", { name: "orders" }).waitFor();

  const produce = page.getByRole("button", { name: "Produce record" });
  await tabTo(page, produce);
  await keyboard.press("Enter");
  await page.getByRole("dialog").waitFor();
  await keyboard.type("keyboard");
  await keyboard.press("Tab");
  await keyboard.type("typed");
  await keyboard.press("Tab");
  await tabTo(page, page.getByRole("button", { name: "Produce", exact: true }));
  await keyboard.press("Enter");
  await page.getByText("Produced 1 record").waitFor({ timeout: WAIT_MS });
  assert.ok(await produce.evaluate((button) => button === document.activeElement), "the focus returns to the button");

  await tabTo(page, page.getByRole("link", { name: "Messages" }));
  await keyboard.press("Enter");
  await tabTo(page, page.getByPlaceholder("Offset, time or key"));
  await keyboard.type("key:keyboard");
  await keyboard.press("Enter");
  await page.getByText(/^1 match in/).waitFor({ timeout: WAIT_MS });
  await keyboard.press("Tab");
  await page.getByRole("cell", { name: "typed" }).waitFor();
  await page.evaluate(() => /** @type {HTMLElement} */ (document.activeElement).blur());
  await keyboard.press("j");
  await keyboard.press("Enter");
  await page.getByRole("button", { name: "Hex" }).waitFor();

  await keyboard.press("?");
  await page.getByRole("dialog").getByText("Select the next or previous row").waitFor();
  await keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.deepEqual(errors, []);
  await page.context().close();
});

/** Presses Tab until the element has the focus. @param {import("playwright-core").Page} page @param {import("playwright-core").Locator} element */
async function tabTo(page, element) {
  for (let step = 0; step < 100; step += 1) {
    if (await element.evaluate((node) => node === document.activeElement)) return;
    await page.keyboard.press("Tab");
  }
  assert.fail(`Tab does not reach ${element}`);
}

test("contents are exact and never interpreted", async () => {
  await cluster.run(["topic", "create", "hostile", "-p", "1"]);
  const large = JSON.stringify({ text: "x".repeat(300_000), end: "END-OF-VALUE" });
  const values = [
    '{"id":9007199254740993,"id":0.10,"html":"<img src=x onerror=window.hacked=1>"}',
    "<script>window.hacked=1</script><b>bold</b>",
    "\u001b[31mred\u001b[0m \u202egnp.exe",
    { base64: "//4AAYCB" },
    large,
    { base64: "gaJpZM///////////w==" },
  ];
  const record = (/** @type {unknown} */ value) => ({
    topic: "hostile",
    key: "<i>key</i>",
    value,
    headers: [{ key: "<u>h</u>", value: "<s>v</s>" }],
  });
  await cluster.run(["produce", "hostile", "--json"], values.map((value) => `${JSON.stringify(record(value))}\n`).join(""));

  const { page, errors } = await openPage(browser, cluster.url);
  const content = page.locator(".record pre");
  const shown = async (/** @type {number} */ offset) => {
    await page.goto(`/topics/hostile/0/${offset}`);
    await content.waitFor({ timeout: WAIT_MS });
    return content.innerText();
  };
  assert.equal(await shown(0), '{\n  "id": 9007199254740993,\n  "id": 0.10,\n  "html": "<img src=x onerror=window.hacked=1>"\n}');
  assert.equal(await page.locator(".record .headers").first().innerText(), "<u>h</u>\n<s>v</s>");
  assert.equal(await shown(1), values[1]);
  assert.equal(await shown(2), "\\u001b[31mred\\u001b[0m \\u202egnp.exe");
  assert.match(await shown(3), /^00000000 {2}ff fe 00 01 80 81 /);
  assert.equal(await shown(5), '{\n  "id": 18446744073709551615\n}');
  await shown(4);
  await content.getByText("END-OF-VALUE").waitFor({ timeout: WAIT_MS });
  await page.getByRole("button", { name: "Text" }).click();
  assert.equal(await content.innerText(), large);
  assert.equal(await page.evaluate(() => "hacked" in window), false);
  assert.equal(await page.locator("main :is(script, b, i, u, s, img)").count(), 0);
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a record that decompresses to many megabytes is shown, but not downloaded", async () => {
  await cluster.run(["topic", "create", "zeros", "-p", "1"]);
  await cluster.run(["produce", "zeros", "-z", "zstd"], `${"0".repeat(9 << 20)}\n`);
  for (const [query, status] of [["", 200], ["?whole=true", 400], ["?download=value", 400]]) {
    const response = await fetch(new URL(`/api/v1/topics/zeros/records/0/0${query}`, cluster.url));
    await response.arrayBuffer();
    assert.equal(response.status, status);
  }
});

longTest("downloads and copies contain every byte", async () => {
  const headers = Array.from({ length: 150 }, (_, index) => ({ key: "h", value: index % 2 ? null : { base64: "/w==" } }));
  const records = [
    { key: "", value: null, headers: [] },
    { key: "a\nb", value: "one\r\ntwo", headers },
    { key: { base64: "/wA=" }, value: { base64: Buffer.alloc(9000, 0xfe).toString("base64") }, headers: [] },
    { key: null, value: "x".repeat(1_200_000), headers: [] },
  ];
  await cluster.run(["topic", "create", "copies", "-p", "1"]);
  await cluster.run(["produce", "copies", "--json", "-z", "zstd"], records.map((record) => `${JSON.stringify(record)}\n`).join(""));
  const consume = () => cluster.run(["consume", "copies", "--all", "-f", "json"]);
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/copies/messages");
  const button = page.getByRole("button", { name: "Download" });
  const [download] = await Promise.all([page.waitForEvent("download"), button.click()]);
  assert.ok(readFileSync(await download.path(), "utf8") === (await consume()), "the file equals the output of consume");

  await page.route(/whole=true/, (route) => route.fulfill({ status: 404, json: { error: "deleted" } }));
  assert.deepEqual(errors, []);
  await button.click();
  await page.getByRole("alert").getByText("deleted").waitFor();

  const copy = async (/** @type {number} */ offset, fields = {}) => {
    await page.goto(`/topics/copies/0/${offset}`);
    await page.getByRole("button", { name: "Produce again" }).click({ timeout: WAIT_MS });
    await complete(page, { fields, command: /\| chronik produce copies --json/, action: "Produce" });
    await page.getByText("Produced 1 record").waitFor({ timeout: WAIT_MS });
  };
  for (const offset of records.keys()) await copy(offset);
  await copy(1, { Value: "changed" });
  const lines = (await consume()).trimEnd().split("\n").slice(records.length);
  const copies = lines.map((line) => JSON.parse(line)).map(({ key, value, headers }) => ({ key, value, headers }));
  assert.deepEqual(copies, [...records, { ...records[1], value: "changed" }]);
  await page.context().close();
});

test("the first record appears without a reload", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics");
  await page.getByRole("button", { name: "Create topic" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("greetings");
  await dialog.getByLabel("Partitions").fill("2");
  await dialog.getByLabel("Replicas").fill("1");
  assert.match(await dialog.locator("code").innerText(), /^chronik topic create greetings -p 2 -r 1/);
  await page.getByRole("button", { name: "Create", exact: true }).click();
  await page.getByText("Waiting for the first record").waitFor({ timeout: WAIT_MS });
  await cluster.run(["produce", "greetings", "hello"]);
  await page.getByText("Producers write").waitFor({ timeout: WAIT_MS });
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("long lists have few rows in the document", async () => {
  const names = Array.from({ length: 300 }, (_, index) => `many-${String(index).padStart(3, "0")}`);
  await cluster.run(["topic", "create", ...names, "-p", "1", "-r", "1"]);
  await cluster.run(["topic", "create", "wide", "-p", "300", "-r", "1"]);
  const { page, errors } = await openPage(browser, cluster.url);
  for (const [path, first, last] of [
    ["/topics?search=many-", "many-000", "many-299"],
    ["/topics/wide/partitions", "0", "299"],
  ]) {
    await page.goto(path);
    await page.getByRole("link", { name: first, exact: true }).waitFor({ timeout: WAIT_MS });
    assert.equal(await page.getByRole("link", { name: last, exact: true }).count(), 0);
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
    await page.getByRole("link", { name: last, exact: true }).waitFor({ timeout: WAIT_MS });
    const rows = await page.locator("tbody tr").count();
    assert.ok(rows <= ROWS_MAX, `${rows} rows in the document`);
  }
  assert.deepEqual(errors, []);
  await page.context().close();
});

longTest("schemas are checked, compared and used for records, and stay text", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  const dialog = page.getByRole("dialog");
  const shown = (/** @type {string | RegExp} */ text) => page.getByText(text).first().waitFor({ timeout: WAIT_MS });
  const schema = (/** @type {string} */ type, doc = HOSTILE) =>
    JSON.stringify({ type: "record", name: "Order", doc, fields: [{ name: "amount", type }] });
  const register = async (/** @type {Record<string, string>} */ fields) => {
    await complete(page, { fields, command: /^chronik schema check /, action: "Check" });
    await dialog.getByRole("button", { name: "Register", exact: true }).click({ timeout: WAIT_MS });
    await dialog.waitFor({ state: "detached", timeout: WAIT_MS });
  };
  await cluster.run(["topic", "create", "sales"]);
  for (const subject of ["sales-value", HOSTILE]) {
    await page.goto("/schemas");
    await page.getByRole("button", { name: "Register schema" }).click();
    await register({ Subject: subject, Schema: schema("int") });
    await page.getByRole("heading", { name: subject }).waitFor();
    await shown(`"doc": "${HOSTILE}"`);
  }
  await page.getByRole("button", { name: "New version" }).click();
  await complete(page, { fields: { Schema: schema("string") }, command: /check '<b>eve<\/b>'/, action: "Check" });
  await dialog.getByText(/^amount: /).waitFor({ timeout: WAIT_MS });
  await page.screenshot({ path: `${screenshots}schema-check-light.png` });
  await register({ Schema: schema("long", "<img src=x>") });
  await page.getByLabel("Compare with").selectOption("1");
  await shown("Version 1 cannot read the records of version 2.");
  assert.match(await page.locator(".differences .new").first().innerText(), /"doc": "<img src=x>"/);
  assert.equal(await page.locator("main b, main img").count(), 0);
  await checkForms(page, "schema-differences");
  await page.getByRole("link", { name: "Schemas" }).click();
  await page.getByRole("link", { name: HOSTILE }).waitFor({ timeout: WAIT_MS });
  await page.screenshot({ path: `${screenshots}schemas-light.png` });

  await page.goto("/topics/sales/messages?follow=1");
  await page.getByRole("button", { name: "Produce record" }).click({ timeout: WAIT_MS });
  await dialog.getByLabel("Value encoding").waitFor({ timeout: WAIT_MS });
  await dialog.getByRole("textbox", { name: "Value" }).fill('{"amount": 950}');
  await page.screenshot({ path: `${screenshots}schema-produce-light.png` });
  await complete(page, { fields: {}, command: /produce sales --schema latest/, action: "Produce" });
  await page.getByRole("cell", { name: '{"amount":950}' }).click({ timeout: WAIT_MS });
  await shown(/The value is Avro with schema \d+/);
  await page.screenshot({ path: `${screenshots}schema-record-light.png` });
  await page.getByRole("link", { name: "sales-value" }).click();
  await shown("GUID");
  await page.screenshot({ path: `${screenshots}schema-light.png` });
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("users log in, manage access, and log out", async (context) => {
  const provider = await startIdentityProvider(USER.name);
  context.after(provider.stop);
  const node = await startWithLogin(provider.issuer);
  try {
    const { page } = await openPage(browser, node.url);
    await page.goto("/topics");
    const login = page.getByRole("button", { name: "Log in", exact: true });
    await page.getByLabel("User").fill(USER.name);
    await page.getByLabel("Password").fill("wrong");
    await login.click();
    await page.getByRole("alert").waitFor({ timeout: WAIT_MS });
    await page.screenshot({ path: `${screenshots}login.png` });
    assert.deepEqual(await accessibilityFindings(page, "all"), []);
    await page.getByLabel("Password").fill(USER.password);
    await login.click();
    await page.getByRole("heading", { name: "Topics" }).waitFor({ timeout: WAIT_MS });
    await manageRights(page);
    await manageRoles(page);
    await manageUsers(page);
    await manageQuotas(page);
    await page.getByRole("button", { name: USER.name, exact: true }).click();
    await login.waitFor({ timeout: WAIT_MS });
    await page.goto("/topics?search=a");
    await page.getByRole("button", { name: "Log in with 127.0.0.1" }).click();
    await page.getByRole("heading", { name: "Topics" }).waitFor({ timeout: WAIT_MS });
    assert.equal(page.url(), `${node.url}/topics?search=a`);
    await page.getByRole("button", { name: USER.name, exact: true }).waitFor({ timeout: WAIT_MS });
    await page.context().close();
  } finally {
    await node.stop();
  }
});

/** Text that the pages must not interpret. */
const HOSTILE = "<b>eve</b>";

/** @param {import("playwright-core").Page} page */
async function manageRights(page) {
  await page.getByRole("link", { name: "Access" }).click();
  await page.getByText("Only super users have access").waitFor({ timeout: WAIT_MS });
  for (const [fields, command, action] of /** @type {[Record<string, string>, RegExp, string][]} */ ([
    [{ User: "ann", Name: "orders*" }, /^chronik acl grant ann read 'topic:orders\*'/, "Allow"],
    [{ User: "ann", Name: "orders.archive", Effect: "deny" }, /topic:orders.archive --deny/, "Deny"],
    [{ User: HOSTILE, Resource: "group", Name: HOSTILE }, /acl grant '<b>eve<\/b>' read 'group:<b>eve<\/b>'/, "Allow"],
  ])) {
    await page.getByRole("button", { name: "Grant access" }).click();
    await complete(page, { fields, command, action, name: action === "Deny" ? "access-grant" : undefined });
    await page.getByRole("cell", { name: `${fields.Resource ?? "topic"}:${fields.Name}`, exact: true }).waitFor({ timeout: WAIT_MS });
  }
  await checkForms(page, "access");
  await page.getByRole("button", { name: "Check access" }).click();
  await complete(page, {
    fields: { User: "ann", Name: "orders.archive" },
    command: /^chronik acl explain ann read topic:orders.archive/,
    action: "Check",
  });
  await page.getByText("! Denied").waitFor({ timeout: WAIT_MS });
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Revoke a permission of User:<b>" }).click();
  await complete(page, { fields: {}, command: /^chronik acl revoke 'User:<b>eve/, action: "Remove" });
  await page.getByText("Removed an ACL").waitFor({ timeout: WAIT_MS });
  await page.getByText("2 ACLs").waitFor({ timeout: WAIT_MS });
}

/** @param {import("playwright-core").Page} page */
async function manageRoles(page) {
  await page.getByRole("link", { name: "Roles" }).click();
  await page.getByRole("button", { name: "Create role" }).click();
  const fields = { Name: "payments", Members: `ann\nGroup:${HOSTILE}` };
  await complete(page, { fields, command: /^chronik role create payments ann 'Group:<b>eve<\/b>'/, action: "Create" });
  await page.getByTitle(`Group:${HOSTILE}, User:ann`).waitFor({ timeout: WAIT_MS });
  await checkForms(page, "roles");

  const role = page.getByRole("button", { name: "Change payments" });
  await role.click();
  const command = /^chronik role add payments bob.* && chronik role remove payments 'Group:/;
  await complete(page, { fields: { Members: "User:ann\nbob" }, command, action: "Save" });
  await page.getByTitle("User:ann, User:bob").waitFor({ timeout: WAIT_MS });

  await role.click();
  await page.getByRole("button", { name: "Delete this role" }).click();
  await complete(page, { fields: { "Type the name": "payments" }, command: /^chronik role delete payments/, action: "Delete role" });
  await page.getByText("No role exists").waitFor({ timeout: WAIT_MS });
}

/** @param {import("playwright-core").Page} page */
async function manageUsers(page) {
  await page.getByRole("link", { name: "Users" }).click();
  await page.getByRole("button", { name: "Create user" }).click();
  const fields = { Name: HOSTILE, Password: "secret" };
  await complete(page, { fields, command: /^chronik user create '<b>eve<\/b>'/, action: "Create" });
  const user = page.getByRole("button", { name: `Change ${HOSTILE}` });
  await user.waitFor({ timeout: WAIT_MS });
  await checkForms(page, "users");
  await user.click();
  await page.getByRole("button", { name: "Delete this user" }).click();
  await complete(page, {
    fields: { "Type the name of the user to delete it": HOSTILE },
    command: /^chronik user delete/,
    action: "Delete user",
  });
  await user.waitFor({ state: "detached", timeout: WAIT_MS });
}

/** @param {import("playwright-core").Page} page */
async function manageQuotas(page) {
  await page.getByRole("link", { name: "Quotas" }).click();
  await page.getByRole("button", { name: "Set quota" }).click();
  const fields = { "Applies to": "user/ann", Value: "10MB" };
  const command = /^chronik quota set user\/ann producer_byte_rate=10MB/;
  await complete(page, { fields, command, action: "Save" });
  await page.getByText("10 MB/s").waitFor({ timeout: WAIT_MS });
  await checkForms(page, "quotas");
  await page.getByRole("button", { name: "Change producer_byte_rate" }).click();
  await page.getByLabel("No limit").check();
  await complete(page, { fields: {}, command: /^chronik quota unset user\/ann producer_byte_rate/, action: "Remove" });
  await page.getByText("No quota exists").waitFor({ timeout: WAIT_MS });
}

longTest("a rebalance shows its plan and its progress, and is cancelled", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  await cluster.run(["topic", "create", "uneven", "-p", "6", "-r", "1", "-c", "min.insync.replicas=1"]);
  await cluster.run(["partition", "move", "uneven", "--to", "1"]);
  // Whichever partitions the plan selects, they are too large to move before the cancellation.
  for (const partition of "012345")
    await cluster.run(["produce", "uneven", "--partition", partition], `${"x".repeat(100_000)}\n`.repeat(100));
  await page.goto("/nodes");
  await page.getByRole("button", { name: "Rebalance" }).click({ timeout: WAIT_MS });
  await page.getByText(/The plan copies \d+ replicas/).waitFor({ timeout: WAIT_MS });
  await checkForms(page, "rebalance");
  const command = /^chronik cluster rebalance --throttle 1kB/;
  await complete(page, { fields: { Throttle: "1kB" }, command, action: "Start" });
  await page.getByRole("progressbar").waitFor({ timeout: WAIT_MS });
  await checkForms(page, "moves");
  await page.getByRole("button", { name: "Cancel moves" }).click();
  await complete(page, { fields: {}, command: /^chronik cluster rebalance --cancel/, action: "Cancel all moves" });
  await page.getByRole("progressbar").waitFor({ state: "detached", timeout: WAIT_MS });
  // The throttle is removed after the moves have ended, and each node learns of that at its own time.
  await awaitState("the end of the throttle", async () => !/throttled/.test(await cluster.run(["topic", "describe", "uneven"])), POLLING);
  await page.getByRole("dialog").waitFor({ state: "hidden", timeout: WAIT_MS });
  await cluster.run(["topic", "delete", "uneven", "--yes"]);
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a voter is removed, and a node is not drained without another broker", async () => {
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/nodes");
  await page.getByRole("button", { name: "Drain node 3" }).click({ timeout: WAIT_MS });
  await page.getByText(/No broker can replace node 3/).waitFor({ timeout: WAIT_MS });
  await checkForms(page, "drain");
  assert.ok(await page.getByRole("button", { name: "Drain", exact: true }).isDisabled());
  await page.goto("/metadata");
  await page.getByRole("button", { name: "Remove voter 3" }).click({ timeout: WAIT_MS });
  await complete(page, { fields: {}, command: /^chronik cluster voters remove 3/, action: "Remove voter" });
  await page.getByRole("button", { name: "Add voter 3" }).waitFor({ timeout: WAIT_MS });
  await page.getByText(/voters: 1,2$/).first().waitFor({ timeout: WAIT_MS });
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a killed node is reported", async () => {
  const { page } = await openPage(browser, cluster.url);
  await page.goto("/");
  await page.getByText("Busiest topics").waitFor({ timeout: WAIT_MS });
  cluster.kill(3);
  const outage = page.getByRole("region", { name: "Outage" });
  await outage.getByRole("heading", { name: "Node 3 does not respond." }).waitFor({ timeout: WAIT_MS });
  await outage.getByText(/^Outage since \d\d:\d\d/).waitFor({ timeout: WAIT_MS });
  await outage.getByRole("link", { name: "orders", exact: true }).first().waitFor({ timeout: WAIT_MS });
  await page.screenshot({ path: `${screenshots}killed-node.png` });
  const wide = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 740 });
  await page.screenshot({ path: `${screenshots}killed-node-phone.png` });
  const box = await outage.boundingBox();
  assert.ok(box && wide && box.x + box.width <= 360 && box.y < 370, "the outage is on the first screen of a phone");
  await page.setViewportSize(wide);
  await page.getByRole("link", { name: "Nodes" }).click();
  await page.getByText("! Does not respond").waitFor({ timeout: WAIT_MS });
  for (const path of ["/", "/topics", "/topics/orders/messages", "/groups/billing", "/latency"]) {
    await page.goto(path);
    await page.getByRole("status").getByText("Node 3 does not respond.").waitFor({ timeout: WAIT_MS });
  }
  await page.goto("/events?about=node/3&from=1h");
  await page.getByText("Node 3 was fenced because it did not respond.").waitFor({ timeout: WAIT_MS });
  // The node that serves this page.
  cluster.kill(1);
  // The time is also shown when the page requests other events, as it does every minute.
  await page.getByPlaceholder(/topic\/orders/).fill("node/2");
  await page.getByText(/No data since/).waitFor({ timeout: WAIT_MS });
  await page.getByRole("alert").getByText("does not respond").waitFor({ timeout: WAIT_MS });
  await page.context().close();
});
