// A temporary cluster, run by `chronik dev`. broker.d.cts documents the interface.

"use strict";

const { spawn } = require("node:child_process");
const { randomUUID } = require("node:crypto");
const fs = require("node:fs");
const { tmpdir } = require("node:os");
const path = require("node:path");
// The fake timers of a test replace the global functions.
const { clearTimeout, setTimeout } = require("node:timers");
const { fileURLToPath } = require("node:url");

/** @import { Socket } from "node:net" */
/** @import { Broker, BrokerOptions } from "./index.js" */
/** @typedef {{ address: string, admin: string, registry?: string, log: string }} DevNode */

const OPTION_NAMES = ["topics", "apply", "config", "nodes", "timeoutMs"];
const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 30_000;
// These variables are meant for the application under test, or for another broker.
const FOREIGN_VARIABLE = /^(KAFKA_|CHRONIK_|CLUSTER_ID)/;
const WARNING = "warning: ";

class StartError extends Error {
  name = "StartError";
}

/** The process of `chronik dev`. It ends when its standard input is closed, so also with this process. */
class DevProcess {
  #child;
  #output;
  /** The descriptor of a file with standard error. A second pipe could deliver warnings after the addresses. */
  #errorFile;
  /** @type {Promise<string>} Resolves to the cause of the end. */
  #ended;

  /** @param {string[]} args */
  constructor(args) {
    const program = findProgram();
    const variables = Object.entries(process.env).filter(([name]) => !FOREIGN_VARIABLE.test(name));

    this.#errorFile = openTemporaryFile();

    // In its own session, the broker survives Ctrl-C in a debugger.
    this.#child = spawn(program, args, {
      stdio: ["pipe", "pipe", this.#errorFile],
      env: Object.fromEntries(variables),
      detached: true,
    });
    this.#output = /** @type {Socket} */ (this.#child.stdout);

    this.#ended = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(error.message));
      this.#child.on("exit", (code, signal) => resolve(`the program ended with ${signal ?? `status ${code}`}`));
    });
  }

  /**
   * Resolves to the nodes and warnings that the program prints until it is ready. It can be called only once.
   * @param {number} timeoutMs
   * @returns {Promise<{ nodes: [DevNode, ...DevNode[]], warnings: string[] }>}
   */
  async awaitReady(timeoutMs) {
    const late = `the broker was not ready after ${timeoutMs} ms; a busy machine needs a higher timeout`;
    const timer = setTimeout(() => this.#output.destroy(new StartError(late)), timeoutMs);

    try {
      const json = await this.#readJson();
      const errors = readFromStart(this.#errorFile);
      if (!json) throw new StartError(errors || (await this.#ended));

      const warnings = errors.split("\n").filter((line) => line.startsWith(WARNING));
      return { nodes: JSON.parse(json), warnings: warnings.map((line) => line.slice(WARNING.length)) };
    } finally {
      clearTimeout(timer);
      fs.closeSync(this.#errorFile);
    }
  }

  /** @returns {Promise<string>} The JSON array; empty if the output ends before it is complete. */
  #readJson() {
    return new Promise((resolve, reject) => {
      let text = "";
      this.#output.setEncoding("utf8").on("data", (part) => {
        text += part;
        if (text.endsWith("\n]\n")) resolve(text);
      });
      this.#output.on("error", reject);
      this.#output.on("close", () => resolve(""));
    });
  }

  /** Lets Node.js exit while the program runs, so that a missing `stop` does not block a test run. */
  unref() {
    this.#child.unref();
    this.#output.unref();
  }

  /** Ends the program, and waits until it has deleted its data. */
  async stop() {
    this.#child.ref();
    this.#child.kill();

    const timer = setTimeout(() => this.#child.kill("SIGKILL"), STOP_TIMEOUT_MS);
    await this.#ended;
    clearTimeout(timer);
  }
}

/**
 * @param {BrokerOptions} [options]
 * @returns {Promise<Broker>}
 */
async function startBroker(options = {}) {
  const dev = new DevProcess(argumentsOf(options));
  const { nodes, warnings } = await dev.awaitReady(options.timeoutMs ?? START_TIMEOUT_MS).catch(async (error) => {
    await dev.stop();
    throw error;
  });

  dev.unref();
  for (const warning of warnings) process.emitWarning(warning, "ChronikWarning");

  const addresses = nodes.map((node) => node.address);
  return {
    addresses,
    bootstrapServers: addresses.join(","),
    consoleUrl: nodes[0].admin,
    // CHRONIK_BIN can name a release without a registry.
    schemaRegistryUrl: nodes[0].registry ?? "",
    warnings,
    log: () => nodes.map(({ log }) => (fs.existsSync(log) ? fs.readFileSync(log, "utf8") : "")).join(""),
    stop: () => dev.stop(),
  };
}

/**
 * @param {BrokerOptions} options
 * @returns {string[]}
 */
function argumentsOf(options) {
  const unknown = Object.keys(options).find((name) => !OPTION_NAMES.includes(name));
  if (unknown) throw new TypeError(`there is no option ${unknown}; the options are: ${OPTION_NAMES.join(", ")}`);

  const { topics = [], apply, config = {}, nodes = 1 } = options;
  const args = ["dev", "--port=0", "--until-eof", "--format=json", "--color=never", `--nodes=${nodes}`];
  for (const topic of topicTexts(topics)) args.push(`--topic=${topic}`);
  // The text of an array has commas between its elements.
  for (const [key, value] of Object.entries(config)) args.push(`--override=${key}=${value ?? ""}`);
  if (apply) args.push(`--apply=${typeof apply === "string" ? apply : fileURLToPath(apply)}`);
  return args;
}

/**
 * @param {NonNullable<BrokerOptions["topics"]>} topics
 * @returns {string[]}
 */
function topicTexts(topics) {
  if (typeof topics === "string") return [topics];
  if (Array.isArray(topics)) return topics;
  return Object.entries(topics).map(([name, partitions]) => `${name}:${partitions}`);
}

/** @returns {string} */
function findProgram() {
  const chosen = process.env.CHRONIK_BIN;
  if (chosen) {
    if (isProgram(chosen)) return path.resolve(chosen);
    throw new StartError(`CHRONIK_BIN=${chosen} is not an executable file; correct or unset the variable`);
  }

  const folders = process.env.PATH?.split(path.delimiter) ?? [];
  const found = folders.map((folder) => path.resolve(folder, "chronik")).find(isProgram);
  if (found) return found;
  throw new StartError("the program chronik is not in PATH; install it, or set CHRONIK_BIN to its path");
}

/**
 * @param {string} file
 * @returns {boolean}
 */
function isProgram(file) {
  try {
    fs.accessSync(file, fs.constants.X_OK);
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}

/** @returns {number} The descriptor of a file without a name, which a killed process does not leave behind. */
function openTemporaryFile() {
  const name = path.join(tmpdir(), `chronik-errors-${randomUUID()}`);
  const descriptor = fs.openSync(name, "wx+", 0o600);
  fs.unlinkSync(name);
  return descriptor;
}

/**
 * Reads without moving the position, at which the program writes.
 * @param {number} descriptor
 * @returns {string}
 */
function readFromStart(descriptor) {
  const content = Buffer.alloc(fs.fstatSync(descriptor).size);
  fs.readSync(descriptor, content, { position: 0 });
  return content.toString().trim();
}

module.exports = { StartError, startBroker };
