// Commands and servers. Their files and log output are in one folder, which `run` creates.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { awaitState } from "../support/waiting.cjs";

export const { WORK } = process.env;
if (!WORK) throw new Error("start these tests with tests/keycloak/run, which isolates the servers");

export const WAIT_MS = 90_000;
const START_MS = 300_000;
const OPTIONS = {
  cwd: WORK,
  env: { PATH: process.env.PATH, HOME: WORK, DBUS_SYSTEM_BUS_ADDRESS: process.env.DBUS_SYSTEM_BUS_ADDRESS },
};

/** `awaitState` for the slow servers of this suite. */
export function until(what, condition, timeoutMs = WAIT_MS) {
  return awaitState(`${what} (the logs are in ${WORK})`, condition, { timeoutMs, everyMs: 250 });
}

/** Returns the output of a command, or throws an error with its `code` and `stderr`. */
export async function run(program, words) {
  const running = promisify(execFile)(program, words, { ...OPTIONS, timeout: WAIT_MS });
  running.child.stdin.end();
  return (await running).stdout.trim();
}

/** A process in the background, with its output in `NAME.log`. */
export class Background {
  static all = [];

  constructor(name, program, words) {
    this.path = `${WORK}/${name}.log`;
    const log = openSync(this.path, "w");
    // The process group includes the children of a script.
    this.child = spawn(program, words, { ...OPTIONS, stdio: ["ignore", log, log], detached: true });
    closeSync(log);
    this.ended = once(this.child, "exit");
    Background.all.push(this);
  }

  get isRunning() {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  get output() {
    return readFileSync(this.path, "utf8");
  }

  /** Waits for a match in the output, and returns it. */
  printed(pattern) {
    const find = () => {
      const found = this.output.match(pattern);
      if (!found && !this.isRunning)
        throw new Error(`${this.path} ends without ${pattern}:\n${this.output.slice(-3000)}`);
      return found;
    };
    return until(`${pattern} in ${this.path}`, find, START_MS);
  }

  async kill() {
    if (this.isRunning) process.kill(-this.child.pid, "SIGKILL");
    await this.ended;
  }
}
