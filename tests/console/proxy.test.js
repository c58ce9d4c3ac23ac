// Logins behind the nginx file of the manual.

import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { awaitState } from "../support/waiting.cjs";
import { startWithLogin, USER } from "./cluster.js";
import { startIdentityProvider } from "./identity-provider.js";
import { startProxy } from "./proxy.js";

const TOKEN_SECONDS = 3;

/** A browser at a loopback address, which keeps its cookie. */
function browserAt(localAddress, url) {
  let cookie = "";
  return async (path, body) => {
    const headers = { cookie, origin: url, "x-chronik": "1", "content-type": "application/json" };
    const sent = request(`${url}/kafka/api/v1${path}`, { method: body ? "POST" : "GET", headers, localAddress });
    sent.end(body && JSON.stringify(body));
    const [response] = await once(sent, "response");
    cookie = response.headers["set-cookie"]?.[0].split(";")[0] ?? cookie;
    return { status: response.statusCode, text: await text(response) };
  };
}

test("behind nginx, users have their own address, and one session cannot lock out the others", async (context) => {
  const provider = await startIdentityProvider("ann", TOKEN_SECONDS);
  context.after(provider.stop);
  const node = await startWithLogin(provider.issuer, ["http.trusted.proxies=127.0.0.1"]);
  context.after(node.stop);
  const proxy = await startProxy(node.url, "/kafka");
  context.after(proxy.stop);

  const admin = browserAt("127.0.0.1", proxy.url);
  assert.equal((await admin("/login", { user: USER.name, password: USER.password })).status, 200);
  const entry = { user: "ann", operations: ["describe"], resource: "cluster", host: "127.0.0.2" };
  assert.equal((await admin("/acls", entry)).status, 200);

  const [allowed, other] = ["127.0.0.2", "127.0.0.3"].map((address) => browserAt(address, proxy.url));
  for (const browser of [allowed, other]) {
    const { url } = JSON.parse((await browser("/login/provider", {})).text);
    const back = new URL((await fetch(url, { redirect: "manual" })).headers.get("location"));
    assert.equal((await browser("/login/callback", Object.fromEntries(back.searchParams))).status, 200);
  }
  assert.equal((await allowed("/acls")).status, 200);
  assert.equal((await other("/acls")).status, 403);

  await provider.stop();
  await awaitState("a failed renewal", async () => (await allowed("/acls")).text.includes("cannot be renewed"));
  for (let round = 0; round < 4; round += 1) {
    assert.match((await allowed("/acls")).text, /cannot be renewed/);
    assert.equal((await admin("/acls")).status, 200);
  }
});
