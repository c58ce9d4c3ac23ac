// The pages of connectors, against a mock of a worker.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, openPage } from "./browser.js";
import { Cluster, startWithLogin, USER } from "./cluster.js";
import { HTML, SINK, SOURCE, Worker } from "./connect-worker.js";
import { checkForms, complete } from "./forms.js";
import { startIdentityProvider } from "./identity-provider.js";

const FAILED = `${HTML} a/b.c größe 100%`;
const TRACE = `org.apache.kafka.connect.errors.ConnectException: Exiting WorkerSinkTask
\tat org.apache.kafka.connect.runtime.WorkerSinkTask.deliverMessages(WorkerSinkTask.java:635)
Caused by: java.sql.SQLNonTransientConnectionException: ${HTML} refuses the PIN 4711-secret
\tat org.example.connect.jdbc.Database.connect(Database.java:42)`;
const CONFIG = {
  topics: "orders",
  "connection.url": "jdbc:mysql://db/shop?password=hunter2",
  "connection.pin": "4711-secret",
  "batch.size": "100",
  "tasks.max": "1",
};
/** Longer than the time between two updates of a page. */
const UPDATE_MS = 3500;
/** A test that `run --quick` omits. */
const longTest = process.env.QUICK ? test.skip : test;

/** @type {Worker} */
let worker;
/** @type {Cluster} */
let cluster;
/** @type {import("playwright-core").Browser} */
let browser;

before(async () => {
  worker = await Worker.start();
  for (let number = 0; number < 497; number++) worker.add(`copy-${number}`, { topics: "other" });
  worker.add("odd", {}, { state: "<b>NEW</b>" });
  worker.add("shop", { "connector.class": SOURCE });
  worker.add(FAILED, CONFIG, { trace: TRACE });
  const flags = ["--port", "0", "--topic", "orders:1", "--override", `connect.cluster.main.urls=${worker.url}`];
  [cluster, browser] = await Promise.all([Cluster.start(flags, 1), launch()]);
  await cluster.run(["produce", "orders"], "a\nb\nc\n");
});
after(async () => {
  worker?.stop();
  await Promise.all([browser?.close(), cluster?.stop()]);
});

/** A page that records its requests. @param {import("node:test").TestContext} context */
async function open(context, url = cluster.url) {
  const { page, errors } = await openPage(browser, url);
  context.after(() => page.context().close());
  const requests = /** @type {import("playwright-core").Request[]} */ ([]);
  page.on("request", (request) => requests.push(request));
  const sent = (/** @type {RegExp} */ pattern) =>
    requests.filter((one) => pattern.test(`${one.method()} ${one.url()}`));
  const click = (/** @type {string} */ name) => page.getByRole("button", { name, exact: true }).click();
  return { page, errors, sent, click, dialog: page.getByRole("dialog") };
}

test("the list leads to a failed connector, whose texts stay text, and a restart repairs it", async (context) => {
  const { page, errors, sent, click } = await open(context);
  await page.goto("/connectors");
  await page.getByText("500 connectors, 1 failed").waitFor();
  await page.getByRole("cell", { name: "! <b>NEW</b>" }).waitFor();
  assert.ok((await page.getByRole("row").count()) < 100);
  await checkForms(page, "connectors");
  await page.getByPlaceholder("Filter by name").fill("jdbc failed");
  await page.getByText("1 shown").waitFor();

  await page.getByRole("link", { name: FAILED }).click();
  await page.reload();
  await page.getByText("The lag was 3 records").waitFor();
  await page.getByRole("cell", { name: '{"kafka_offset":1}' }).waitFor();
  await page.getByRole("link", { name: `connect-${FAILED}` }).waitFor();
  await click("Show trace");
  assert.equal(await page.locator("pre").textContent(), TRACE.replace("4711-secret", "********"));
  assert.doesNotMatch(await page.content(), /4711-secret|hunter2/);
  assert.equal(await page.locator("main img").count(), 0);
  await checkForms(page, "connector-failed");

  const diagnoses = sent(/diagnosis$/).length;
  await page.waitForTimeout(UPDATE_MS);
  assert.equal(sent(/diagnosis$/).length, diagnoses);
  await click("Restart");
  await complete(page, { fields: {}, command: /^chronik connector restart '<img/, action: "Restart" });
  await page.getByText("Its state is RUNNING, 1 task.").waitFor();
  await page.getByText("No problem found.").waitFor();

  await page.getByRole("link", { name: "orders", exact: true }).click();
  await page.getByText(`Source: shop. Sink: ${FAILED}.`).waitFor();
  assert.deepEqual(errors, []);
});

test("an edit sends only the changed keys, and shows errors at their keys", async (context) => {
  const { page, sent, click, dialog } = await open(context);
  const connector = worker.add("edited", CONFIG, { state: "PAUSED" });
  const field = (/** @type {string} */ name) => dialog.getByRole("textbox", { name, exact: true });
  await page.goto("/connectors/main/edited");
  await click("Edit");

  await field("connection.url").fill("jdbc:mysql://other/shop?password=********");
  await dialog.getByText("only stands for a secret").waitFor();
  assert.ok(await dialog.getByRole("button", { name: "Check" }).isDisabled());
  await field("connection.url").fill("jdbc:mysql://db/shop?password=********");

  await field("batch.size").fill("many");
  await click("Check");
  await dialog.locator(".key-field", { hasText: "batch.size" }).getByText("Not a number").waitFor();
  await checkForms(page, "connector-invalid");

  await field("batch.size").fill("5");
  await click("Remove tasks.max");
  await dialog.getByLabel("New key").fill("api.token");
  await click("Add key");
  await field("api.token").fill("new-secret");
  assert.doesNotMatch(await dialog.locator(".command").innerText(), /new-secret/);
  await field("api.token").press("Enter");
  await dialog.getByText("+ batch.size=5").waitFor();
  const command = /alter edited 'api\.token=\*{8}' batch\.size=5 --unset tasks\.max/;
  await complete(page, { fields: {}, command, action: "Save", name: "connector-edit" });
  await page.getByText("Changed edited. Its state is PAUSED").waitFor();

  const config = { "batch.size": "5", "tasks.max": null, "api.token": "new-secret" };
  assert.deepEqual(
    sent(/^PATCH/)
      .at(-1)
      .postDataJSON(),
    { config },
  );
  assert.equal(connector.config["connection.pin"], CONFIG["connection.pin"]);
  assert.equal(connector.config["connection.url"], CONFIG["connection.url"]);
});

longTest("a connector is created from a file, stopped, reset and deleted", async (context) => {
  const { page, click, dialog } = await open(context);
  await page.goto("/connectors");
  await click("Create connector");
  await dialog.getByText("Plugins and their keys").click();
  await dialog.getByLabel(/^Plugin/).selectOption(SINK);
  await dialog.getByText(`The database. ${HTML}`).waitFor();
  await click("Start with its required keys");
  await dialog.getByLabel(/^Name/).fill("new");
  await click("Check");
  await dialog.getByText("Missing required configuration").waitFor();
  await checkForms(page, "connector-create");

  const file = JSON.stringify({ config: { "connector.class": SINK, ...CONFIG }, initial_state: "RUNNING" });
  await dialog
    .getByLabel(/^File/)
    .setInputFiles({ name: "new.json", mimeType: "text/plain", buffer: Buffer.from(file) });
  await dialog.getByText("create new.json").waitFor();
  await click("Check");
  await dialog.getByText("+ connection.pin=********").waitFor();
  await complete(page, { fields: {}, command: /create new\.json --name new/, action: "Create" });
  await page.getByText("Created new. Its state is RUNNING").waitFor();

  await click("Stop");
  await complete(page, { fields: {}, command: /stop new/, action: "Stop" });
  await page.getByRole("button", { name: "Resume" }).waitFor();

  const fields = { "Type the name": "new" };
  await click("Reset offsets");
  await dialog.getByText("It repeats 1 record.").waitFor();
  await complete(page, { fields, command: /reset new/, action: "Reset offsets" });
  await page.getByText("The connector has committed no offsets.").waitFor();

  await click("Delete");
  await dialog.getByText("its offsets in group connect-new remain").waitFor();
  await complete(page, { fields, command: /delete new/, action: "Delete connector" });
  await page.getByText("Deleted connector new.").waitFor();
  assert.equal(worker.connectors.has("new"), false);
});

longTest("the rights, the mode and the number of clusters decide what a page offers", async (context) => {
  const provider = await startIdentityProvider(USER.name);
  context.after(provider.stop);
  const clusters = ["main", "backup"].map((name) => `connect.cluster.${name}.urls=${worker.url}`);
  const node = await startWithLogin(provider.issuer, clusters);
  context.after(node.stop);
  const [admin, { page, sent }] = [await open(context, node.url), await open(context, node.url)];
  const post = async (/** @type {typeof page} */ from, /** @type {string} */ path, /** @type {object} */ data) =>
    assert.ok((await from.request.post(`/api/v1${path}`, { data, headers: { "X-Chronik": "1" } })).ok(), path);
  await post(admin.page, "/login", { user: USER.name, password: USER.password });
  await post(admin.page, "/users", { user: "ann", password: USER.password });
  await post(page, "/login", { user: "ann", password: USER.password });
  await page.route("**/api/v1/session", async (route) => {
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), mode: "read-only" } });
  });

  await page.goto("/connectors");
  await page.getByText("not authorized").waitFor();
  await page.waitForTimeout(UPDATE_MS);
  assert.equal(sent(/api\/v1\/connectors$/).length, 1);

  await post(admin.page, "/acls", { user: "ann", operations: ["describe"], resource: "cluster" });
  worker.add("private", CONFIG, { trace: TRACE });
  await page.goto("/connectors/main/private");
  await page.getByText(/Could not check its configuration and its errors/).waitFor();
  await page.getByText("has failed. Connect restarts nothing").waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /Show trace|batch\.size/);
  assert.equal(sent(/offsets$/).length, 0);
  assert.equal(await page.locator(".actions button").count(), 0);

  await admin.page.goto("/connectors?search=backup+private");
  await admin.page.getByRole("link", { name: "private" }).click();
  await admin.click("Pause");
  await admin.dialog.getByText("pause private --connect backup").waitFor();
});

test("announced workers are only text", async (context) => {
  const { page, sent } = await open(context);
  const url = `${worker.url}/${HTML}`;
  const json = { clusters: [], connectors: [], announced_workers: [url] };
  await page.route("**/api/v1/connectors", (route) => route.fulfill({ json }));
  await page.goto("/connectors");
  const announced = page.getByRole("list", { name: "Announced workers" });
  assert.equal(await announced.innerText(), url);
  assert.equal(await announced.locator("a, img").count(), 0);
  assert.equal(sent(new RegExp(worker.url)).length, 0);
});

test("a worker that hangs leaves the last states, and does not delay the page of a topic", async (context) => {
  const { page, errors } = await open(context);
  await page.goto("/connectors?search=shop");
  await page.getByRole("cell", { name: "RUNNING", exact: true }).waitFor();
  worker.hangs = true;
  await page.getByText(/Its last known states are \d+ s old/).waitFor();
  await page.getByRole("cell", { name: "was RUNNING" }).waitFor();
  await checkForms(page, "connectors-unreachable");

  // The node stops waiting after some seconds. The page must not wait at all.
  await page.route("**/topics/orders/connectors", () => {});
  await page.goto("/topics/orders");
  await page.getByText("3 records").waitFor();
  await page.getByRole("heading", { name: "Consumer groups" }).waitFor();
  assert.deepEqual(errors, []);
});
