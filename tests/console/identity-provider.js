// The process of tests/support/harness/identity_provider.py, which logs every browser in as the same user.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export const CLIENT_ID = "console";

/**
 * @param {string} user
 * @param {number} seconds the lifetime of an access token
 * @returns {Promise<{ issuer: string, stop: () => Promise<void> }>}
 */
export async function startIdentityProvider(user, seconds = 600) {
  const child = spawn("python3", ["-B", "-m", "harness.identity_provider", user, String(seconds)], {
    cwd: new URL("../support", import.meta.url),
    stdio: ["pipe", "pipe", "inherit"],
  });
  const ended = once(child, "exit");

  const stop = async () => {
    child.stdin.end();
    await ended;
  };
  for await (const issuer of createInterface(child.stdout)) return { issuer, stop };
  throw new Error("the identity provider did not start; it needs Python 3.14 and openssl");
}
