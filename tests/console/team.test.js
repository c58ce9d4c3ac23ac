// The pages of a user who has rights only on the topics and groups of one team.

import assert from "node:assert/strict";
import { test } from "node:test";
import { launch, openPage } from "./browser.js";
import { startWithLogin, USER } from "./cluster.js";
import { checkForms, screenshots } from "./forms.js";
import { startIdentityProvider } from "./identity-provider.js";

const WAIT = { timeout: 60_000 };

/** A page whose user has logged in. @param {import("playwright-core").Browser} browser @param {string} url @param {string} user */
async function logIn(browser, url, user) {
  const { page } = await openPage(browser, url);
  /** @param {string} path @param {object} data */
  const post = async (path, data) => {
    const response = await page.request.post(`/api/v1${path}`, { data, headers: { "X-Chronik": "1" } });
    assert.ok(response.ok(), `${path}: ${await response.text()}`);
  };
  await post("/login", { user, password: USER.password });
  return { page, post };
}

test("a team member sees the problem of the team's table, and what could not be checked", async (context) => {
  const provider = await startIdentityProvider(USER.name);
  context.after(provider.stop);
  const [node, browser] = await Promise.all([startWithLogin(provider.issuer), launch()]);
  context.after(() => Promise.all([browser.close(), node.stop()]));

  const admin = await logIn(browser, node.url, USER.name);
  await admin.post("/users", { user: "ann", password: USER.password });
  await admin.post("/acls", { user: "ann", operations: ["all"], resource: "topic:team.*" });
  const config = { "table.enable": "true", "table.value.format": "json", "table.commit.interval.ms": "1000" };
  for (const topic of ["team.orders", "other.orders"]) {
    await admin.post("/topics", { topic, partitions: 1, config });
    await admin.post(`/topics/${topic}/records`, { value: "not JSON" });
  }

  const { page } = await logIn(browser, node.url, "ann");
  const notChecked = page.getByRole("list", { name: "Not checked" });
  await page.goto("/");
  await page.getByText("The table team.orders has").waitFor(WAIT);
  await notChecked.getByText("the problems outside the user's topics").waitFor(WAIT);
  assert.doesNotMatch(await page.locator("body").innerText(), /other\.orders/);
  await checkForms(page, "team-overview");

  for (const [name, text] of [
    ["events", "the event log"],
    ["topics/team.orders", "the groups that this user may not describe"],
    ["nodes", "the metadata quorum"],
  ]) {
    await page.goto(`/${name}`);
    await notChecked.getByText(text).waitFor(WAIT);
    assert.doesNotMatch(await page.locator("main").innerText(), /No event was recorded|No group has committed|\tNo\t/);
    await page.screenshot({ path: `${screenshots}team-${name.replace("/", "-")}.png` });
  }

  await admin.post("/acls", { user: "ann", operations: ["describe"], resource: "cluster" });
  await page.getByRole("cell", { name: "Yes", exact: true }).waitFor(WAIT);
  await page.getByText("Busiest clients").waitFor(WAIT);
});
