// Slips in the dialogs cost no data, and Messages shows what the user looks for.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, openPage } from "./browser.js";
import { Cluster } from "./cluster.js";
import { checkForms, complete, screenshots } from "./forms.js";

/** @type {Cluster} */
let cluster;
/** @type {import("playwright-core").Browser} */
let browser;

before(async () => {
  [cluster, browser] = await Promise.all([
    Cluster.start(["--port", "0", "--topic", "old:1", "--topic", "names:1"], 1),
    launch(),
  ]);
});
after(async () => {
  await Promise.all([browser?.close(), cluster?.stop()]);
});

test("a trim has no preset, shows its count, and asks for the name", async () => {
  await cluster.run(["produce", "old"], "a\nb\nc\n");
  const records = () => cluster.run(["consume", "old", "--all"]);
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/old/settings");
  await page.getByRole("button", { name: /^Trim/ }).click();
  const position = page.getByLabel("Before offset");
  assert.equal(await position.inputValue(), "");
  await position.press("Enter");

  await position.fill("2");
  await page.getByText(/This deletes 2 records in 1 partition\.\s+old-0: offsets 0 to 1/).waitFor();
  await position.press("Enter");
  assert.equal(await records(), "a\nb\nc\n");

  await complete(page, {
    fields: { "Type the name": "old" },
    command: /--before 2/,
    action: "Delete records",
    name: "trim",
  });
  await page.getByText("Trimmed old.").waitFor();
  assert.equal(await records(), "c\n");

  await page.getByRole("button", { name: /^Delete/ }).click();
  await page.getByText("Topic old contains 1 record").waitFor();
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("Messages shows a new record, finds plain text, and marks an aborted record", async () => {
  await cluster.run(["produce", "names"], "Ann\n");
  const { page, errors } = await openPage(browser, cluster.url);
  await page.goto("/topics/names/messages");
  await page.getByRole("cell", { name: "Ann" }).waitFor();
  await page.getByRole("button", { name: "Produce record" }).click();
  await complete(page, { fields: { Value: "Bob (new)" }, command: /produce names/, action: "Produce" });
  await page.getByRole("cell", { name: "Bob (new)" }).waitFor();

  // No command begins a transaction. The tests of the program cover the API.
  await page.route(/text=/, async (route) => {
    const json = await (await route.fetch()).json();
    json.rows[0].transaction = "aborted";
    await route.fulfill({ json });
  });
  await page.getByPlaceholder("Contains text").fill("bob (");
  await page.keyboard.press("Enter");
  await page.getByText("1 match in 2 of 2 records").waitFor();
  await page.getByRole("cell", { name: /Aborted Bob/ }).waitFor();
  await page.getByText("without 1 marked record").waitFor();
  await checkForms(page, "messages-aborted");

  await page.getByRole("link", { name: "Show the new record 0:1" }).click();
  await page.getByRole("button", { name: "Produce again" }).waitFor();
  assert.deepEqual(errors, []);
  await page.context().close();
});

test("a remedy links to the manual that the node serves", async () => {
  const { page } = await openPage(browser, cluster.url);
  const json = { error: "it failed", hint: "See docs/setup-files.md#deletion." };
  await page.route("**/api/v1/transactions", (route) => route.fulfill({ status: 500, json }));
  await page.goto("/transactions");

  const opened = page.waitForEvent("popup");
  await page.getByRole("link", { name: "docs/setup-files.md#deletion" }).click();
  const manual = await opened;
  assert.equal(await manual.locator(":target").innerText(), "Deletion");
  await manual.screenshot({ path: `${screenshots}manual.png` });
  await page.context().close();
});
