// One cluster for two teams, whose people and groups are in Keycloak.

import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { launch, openPage } from "../console/browser.js";
import { binary } from "../console/cluster.js";
import { CONSOLE, Cluster, NODES, address, bootstrap, chronik, createProfile } from "./cluster.js";
import { AUTHORITY, ISSUER, deleteUser, enterPassword, removeFromGroup, startKeycloak, tokenOf } from "./keycloak.js";
import { Background, WAIT_MS, WORK, run, until } from "./processes.js";

const HERE = fileURLToPath(new URL(".", import.meta.url));
const PYTHON = `${process.env.CLIENTS_CACHE ?? `${HERE}../clients/.cache`}/python/bin/python`;
const PAYMENTS = "payments.orders";
const SHIPPING = "shipping.parcels";
const DENIED = "TOPIC_AUTHORIZATION_FAILED";

const cluster = new Cluster();
let browser;

before(async () => {
  await startKeycloak(CONSOLE);
  await cluster.start();
  for (const command of [
    `topic create ${PAYMENTS} ${SHIPPING} -p 1`,
    "role create payments",
    "role add payments Group:payments-devs",
    "acl grant Role:payments read,write,delete topic:payments.*",
    "acl grant Group:contractors write topic:payments.* --deny",
    "acl grant Group:shipping-devs read,write topic:shipping.*",
    "acl grant Group:shipper read,write topic:shipping.*",
    "acl grant User:* read group:readers",
  ]) {
    await chronik("admin", `${command} --yes`);
  }
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await Promise.all(Background.all.map((server) => server.kill()));
  for (const server of Background.all) assert.doesNotMatch(server.output, /panicked at/);
});

/** A page without cookies, until the end of the test. Only Chromium skips the check of Keycloak's certificate. */
async function newPage(t) {
  const { page } = await openPage(browser, CONSOLE, { ignoreHTTPSErrors: true });
  page.setDefaultTimeout(WAIT_MS);
  t.after(() => page.context().close());
  return page;
}

/** Logs in through nginx. Returns the page, the cookie of the session, and the node that has completed the login. */
async function logIn(t, name) {
  const page = await newPage(t);
  await page.goto("/topics");
  await page.getByRole("button", { name: /^Log in with/ }).click();
  const [callback] = await Promise.all([page.waitForResponse(/login\/callback/), enterPassword(page, name)]);
  assert.equal(callback.status(), 200, await callback.text());
  await page.getByRole("button", { name, exact: true }).waitFor();

  const cookies = await page.context().cookies(`${CONSOLE}/api/v1/topics`);
  const cookie = cookies.map((one) => `${one.name}=${one.value}`).join("; ");
  const node = NODES.find((id) => callback.headers()["x-node"].endsWith(address("ADMIN", id)));
  return { page, cookie, node };
}

/** The topics that a session sees at a node, or the status of the error. */
async function topicsAt(node, cookie) {
  const response = await fetch(`http://${address("ADMIN", node)}/api/v1/topics`, { headers: { cookie } });
  const { rows } = await response.json();
  return response.ok ? rows.map((row) => row.topic).join() : response.status;
}

async function untilEach(nodes, cookie, expected) {
  for (const node of nodes) {
    await until(`"${expected}" at node ${node}`, async () => (await topicsAt(node, cookie)) === expected);
  }
}

function untilExpired(token) {
  const { exp } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
  return until("the expiry of a token", () => Date.now() > (exp + 1) * 1000);
}

async function writeAndRead(listener, name, topic) {
  return run(PYTHON, [`${HERE}client.py`, bootstrap(listener), await tokenOf(name), topic]);
}

test("a Kafka client has the rights of its groups, and a denial wins", async () => {
  assert.equal(await writeAndRead("GROUPS", "ann", PAYMENTS), "ok");
  assert.equal(await writeAndRead("GROUPS", "ann", SHIPPING), DENIED);
  assert.equal(await writeAndRead("GROUPS", "ben", SHIPPING), "ok");
  assert.equal(await writeAndRead("GROUPS", "cat", PAYMENTS), DENIED);
});

test("the nested claim gives the rights of realm roles, also of those inside another role", async () => {
  assert.equal(await writeAndRead("ROLES", "dan", SHIPPING), "ok");
  assert.equal(await writeAndRead("ROLES", "ben", SHIPPING), DENIED);
  assert.equal(await writeAndRead("GROUPS", "dan", SHIPPING), DENIED);
});

test("each single sign-on is valid on all nodes at once, and shows the topics of the team", async (t) => {
  for (const [name, topic] of Object.entries({ ann: PAYMENTS, ben: SHIPPING, cat: PAYMENTS })) {
    const { page, cookie } = await logIn(t, name);
    for (const node of NODES) assert.equal(await topicsAt(node, cookie), topic, `${name} at node ${node}`);
    await page.getByText(topic).first().waitFor();
  }
});

test("a session is renewed without the node that began it, and a logout ends it everywhere", async (t) => {
  const { page, cookie, node } = await logIn(t, "ann");
  const others = NODES.filter((id) => id !== node);
  await cluster.without(node, async () => {
    // This token is newer than any that the lost node has stored.
    await untilExpired(await tokenOf("ann"));
    await untilEach(others, cookie, PAYMENTS);
    await page.reload();
    await page.getByText(PAYMENTS).first().waitFor();

    await page.getByRole("button", { name: "ann", exact: true }).click();
    await page.getByRole("button", { name: /^Log in with/ }).waitFor();
    await untilEach(others, cookie, 401);
  });
  assert.equal(await topicsAt(node, cookie), 401);
});

test("a session loses a group with its next token, and ends with its user", async (t) => {
  const { cookie } = await logIn(t, "eve");
  await untilEach(NODES, cookie, PAYMENTS);

  await removeFromGroup("eve", "payments-devs");
  await untilEach(NODES, cookie, "");

  await deleteUser("eve");
  await untilEach(NODES, cookie, 401);
});

test("chronik login lasts beyond its first token, and its changes are audited", async (t) => {
  await createProfile("ann");
  const command = `login --issuer ${ISSUER} --client-id chronik-cli --no-browser`;
  await assert.rejects(chronik("ann", command), { stderr: /certificate/i });

  const login = new Background("login", binary, ["-P", "ann", ...command.split(" "), "--ca", AUTHORITY]);
  const [, url] = await login.printed(/Open (https:\S+)\s/);
  const page = await newPage(t);
  await page.goto(url);
  await enterPassword(page, "ann");
  await page.locator("button[name=accept]").click();
  await login.printed(/Logged in/);
  assert.deepEqual(await login.ended, [0, null]);

  await untilExpired(await chronik("ann", "login --print-token"));
  assert.equal(await chronik("ann", "topic list -f %{topic}"), PAYMENTS);
  const file = `${WORK}/.config/chronik/logins/ann.json`;
  assert.equal(statSync(file).mode & 0o777, 0o600);

  await chronik("ann", `produce ${PAYMENTS} value`);
  await chronik("ann", `topic trim ${PAYMENTS} --before end --yes`);
  const trim = /User:ann.*delete records of payments\.orders-0/;
  await until("the audit record", async () =>
    trim.test(await chronik("admin", "consume __chronik_audit --all -f %s\n")),
  );
  await until("the event", async () => trim.test(await chronik("admin", "events")));

  await chronik("ann", "logout");
  assert.ok(!existsSync(file));
  await assert.rejects(chronik("ann", "topic list"), { stderr: /not logged in/ });
});
