// Temporary clusters: three nodes with traffic, and one node that requires a login.

import { execFile, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { CLIENT_ID } from "./identity-provider.js";

const START_MS = 60_000;
export const binary = process.env.CHRONIK_BIN ?? fileURLToPath(new URL("../../target/release/chronik-server", import.meta.url));

/** @typedef {{ node: number, address: string, admin: string }} Node */

export class Cluster {
  /** @param {import("node:child_process").ChildProcessWithoutNullStreams} process @param {Node[]} nodes */
  constructor(process, nodes) {
    this.process = process;
    this.nodes = nodes;
    this.options = ["-b", nodes.map((node) => node.address).join(",")];
    /** The address of the console. */
    this.url = nodes[0]?.admin ?? "";
  }

  /** @param {string[]} flags @param {number} nodes */
  static async start(flags = ["--traffic"], nodes = 3) {
    if (!existsSync(binary))
      throw new Error(`${binary} does not exist: cargo build --release --bin chronik-server, or set CHRONIK_BIN`);
    const child = spawn(binary, ["dev", "--nodes", String(nodes), ...flags, "-f", "json"]);
    let errors = "";
    child.stderr.on("data", (data) => (errors += data));
    const timer = setTimeout(() => child.kill(), START_MS);
    let text = "";
    for await (const line of createInterface(child.stdout)) {
      text += line;
      if (line === "]") {
        clearTimeout(timer);
        return new Cluster(child, JSON.parse(text));
      }
    }
    throw new Error(`chronik dev did not start a cluster: ${errors}`);
  }

  /** Starts a command of the command line. @param {string[]} words */
  spawn(words) {
    return spawn(binary, [...words, ...this.options]);
  }

  /** Runs a command of the command line. @param {string[]} words @param {string} [input] */
  async run(words, input) {
    const running = promisify(execFile)(binary, [...words, ...this.options], { maxBuffer: 16 << 20 });
    running.child.stdin?.end(input);
    return (await running).stdout;
  }

  /** Kills a node without an orderly stop. @param {number} node */
  kill(node) {
    this.process.stdin.write(`kill ${node}\n`);
  }

  async stop() {
    const ended = new Promise((resolve) => this.process.once("exit", resolve));
    this.process.kill();
    await ended;
  }
}

/** The user of the node with logins. */
export const USER = { name: "admin", password: "secret" };
const LOGIN_SETTINGS = [
  "listeners=SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.enabled.mechanisms=SCRAM-SHA-512,OAUTHBEARER",
  "sasl.oauthbearer.expected.audience=events",
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  `super.users=User:${USER.name}`,
  `bootstrap.scram.credentials=SCRAM-SHA-512=[name=${USER.name},password=${USER.password}]`,
];

/**
 * Starts a node that requires a login and checks rights.
 * @param {string} issuer the identity provider
 * @param {string[]} further settings
 */
export async function startWithLogin(issuer, further = []) {
  const directory = mkdtempSync(join(tmpdir(), "chronik-console-"));
  const port = await freePort();
  const provider = [
    `sasl.oauthbearer.jwks.endpoint.url=${issuer}/keys`,
    `sasl.oauthbearer.expected.issuer=${issuer}`,
    `console.oidc.issuer=${issuer}`,
    `console.oidc.client.id=${CLIENT_ID}`,
  ];
  const all = [...LOGIN_SETTINGS, ...provider, ...further, `admin.listener=127.0.0.1:${port}`];
  const settings = all.flatMap((setting) => ["--override", setting]);
  const child = spawn(binary, ["start", "--data-dir", directory, ...settings]);
  const ended = new Promise((resolve) => child.once("exit", resolve));
  const timer = setTimeout(() => child.kill(), START_MS);
  let output = "";
  child.stderr.on("data", (data) => (output += data));
  for await (const line of createInterface(child.stdout)) {
    output += `${line}\n`;
    if (line.includes("chronik ready:")) break;
  }
  clearTimeout(timer);
  if (!output.includes("chronik ready:")) throw new Error(`the node did not start: ${output}`);
  const stop = async () => {
    child.kill();
    await ended;
    rmSync(directory, { recursive: true });
  };
  return { url: `http://127.0.0.1:${port}`, stop };
}

/** @returns {Promise<number>} */
function freePort() {
  return new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const address = server.address();
      server.close(() => resolve(typeof address === "object" && address ? address.port : 0));
    });
  });
}
