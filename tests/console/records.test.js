// Files, headers, end times and replays in Messages, the rows of a table, and long texts in small windows.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, openPage } from "./browser.js";
import { Cluster } from "./cluster.js";
import { checkForms, complete, screenshots } from "./forms.js";

const LONG_NAME = "shop.orders.returns.approved";

/** @type {Cluster} */
let cluster;
/** @type {import("playwright-core").Browser} */
let browser;

before(async () => {
  const topics = ["people:2", "counts:6", "changes:1", "dead:1", "jobs:1", `${LONG_NAME}:1`].flatMap((topic) => [
    "--topic",
    topic,
  ]);
  [cluster, browser] = await Promise.all([Cluster.start(["--port", "0", ...topics], 1), launch()]);
});
after(async () => {
  await Promise.all([browser?.close(), cluster?.stop()]);
});

test("a file is previewed and loaded, and its rows appear in the table", async () => {
  await cluster.run(["config", "set", "topic/people", "table.enable=true"]);
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/people/messages");
  await page.getByRole("button", { name: "Produce record" }).click();
  const buffer = Buffer.from("id;name\r\n007;<b>Ann</b>\r\n008;Bob\r\n");
  await page.getByLabel("File", { exact: true }).setInputFiles({ name: "people.csv", mimeType: "text/csv", buffer });
  await page.getByText("The file has 2 records. Columns: id (text), name (text).").waitFor();

  const fields = { "Column or field of the key": "id", Headers: "source=a=b", Partition: "1" };
  await complete(page, {
    fields,
    command: /-H source=a=b -p 1 --file people.csv --input csv/,
    action: "Produce",
    name: "produce-file",
  });
  await page.getByText("Produced 2 records").waitFor();
  assert.equal(
    await cluster.run(["consume", "people", "--all", "-f", "%p %k %h\\n"]),
    "1 007 source=a=b\n1 008 source=a=b\n",
  );

  await page.goto("/topics/people/table");
  await page.getByRole("cell", { name: "<b>Ann</b>" }).waitFor();
  await checkForms(page, "table-rows");
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("records before an end time are selected and replayed", async () => {
  const now = Date.now();
  const line = (/** @type {number} */ hours) =>
    JSON.stringify({ ts: now - hours * 3_600_000, value: `${hours} h`, headers: { "__dlq.errors.topic": "jobs" } });
  await cluster.run(["produce", "dead", "--json"], [3, 2, 0].map(line).join("\n"));
  const { page, errors } = await openPage(browser, cluster.url);

  await page.goto("/topics/dead/messages?filter=.value.id");
  await page.getByText(/the filter has failed for 3 of 3 records/).waitFor();
  await page.goto("/topics/dead/messages");
  await page.getByPlaceholder("End time").fill("1h");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Replay 2 listed" }).waitFor();

  await page.getByLabel("Select 0:1").check();
  await checkForms(page, "messages-selected");
  await page.getByRole("button", { name: "Replay 1 selected" }).click();
  await page.getByText("All consumers of jobs get 1 record.").waitFor();
  await complete(page, {
    fields: {},
    command: /topic copy dead --to-header __dlq.errors.topic/,
    action: "Replay",
    name: "replay",
  });
  await page.getByText("Copied 1 record to jobs").waitFor();
  assert.equal(await cluster.run(["consume", "jobs", "--all"]), "2 h\n");
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("counts are read as numbers, and their keys are deleted where kcat has put them", async () => {
  const options = ["-K", ":", "--value-format", "long", "--partitioner", "librdkafka"];
  await cluster.run(["produce", "counts", ...options], "ann:4711\nbob:12\neve:3\n");
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/counts/messages?at=ann");
  await page.getByLabel("Value format").selectOption("long");
  await page.getByRole("cell", { name: "4711", exact: true }).waitFor();

  await page.locator(".row-link").click();
  await checkForms(page, "messages-formats");
  await page.getByRole("button", { name: "Delete key" }).click();
  await page.getByText("Writes 1 tombstone to counts-3.").waitFor();
  await complete(page, { fields: {}, command: /-p 3 -k ann --tombstone/, action: "Delete key", name: "delete-key" });
  await page.getByText("Produced 1 tombstone: counts-3").waitFor();

  await page.getByRole("button", { name: "Produce record" }).click();
  await page
    .getByRole("dialog")
    .getByLabel(/^Key(?! encoding)/)
    .fill("bob");
  await page.getByLabel("Write a tombstone").check();
  await page.getByText(/Writes 1 tombstone/).waitFor();
  await complete(page, { fields: {}, command: /counts -k bob --tombstone/, action: "Delete key", name: "tombstone" });
  await page.getByRole("dialog").waitFor({ state: "detached" });

  const places = await cluster.run(["consume", "counts", "--all", "-f", "%k %p\\n"]);
  const lines = places.trim().split("\n");
  assert.deepEqual([lines.length, new Set(lines).size], [5, 3]);
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a row of Debezium shows its payload", async () => {
  const envelope = (/** @type {object} */ payload) =>
    JSON.stringify({ schema: { type: "struct", doc: "x".repeat(5000) }, payload });
  await cluster.run(["produce", "changes", "-k", envelope({ id: 7 }), envelope({ after: { name: "Ann" }, op: "c" })]);
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/changes/messages");
  await page.getByRole("cell", { name: '{"after":{"name":"Ann"},"op":"c"}', exact: true }).waitFor();

  await page.locator(".row-link").click();
  await page.getByRole("link", { name: "Records with this key" }).waitFor();
  await checkForms(page, "messages-payload");
  await page.getByRole("link", { name: "Records with this key" }).click();
  await page.getByText(/^1 match in/).waitFor();
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("names and events are not cut in small windows", async () => {
  await cluster.run(["group", "seek", LONG_NAME, "--topic", LONG_NAME, "--to", "start", "--yes"]);
  const { page } = await openPage(browser, cluster.url);
  const isCut = (/** @type {Element} */ node) =>
    [node, ...node.querySelectorAll("*")].some((part) => part.clientWidth > 0 && part.scrollWidth > part.clientWidth);

  for (const width of [1100, 1200, 1400, 1600]) {
    await page.setViewportSize({ width, height: 800 });
    for (const list of ["topics", "groups"]) {
      await page.goto(`/${list}`);
      const cell = page.getByRole("cell", { name: LONG_NAME, exact: true });
      assert.equal(await cell.evaluate(isCut), false, `${list} at ${width}`);
    }
  }

  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(`/events?about=topic/${LONG_NAME}`);
  assert.equal(await page.getByRole("cell").first().evaluate(isCut), false);
  await page.screenshot({ path: `${screenshots}events-phone.png` });
  await page.context().close();
});
