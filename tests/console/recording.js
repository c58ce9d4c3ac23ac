// The recording for the README: a record survives the loss of its leader. Two shells run in tmux, above the console.
// Each frame waits for its expected content and has a fixed duration, so the length does not depend on the machine.

import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, statSync, symlinkSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { awaitState } from "../support/waiting.cjs";
import { FONTS, launch, openPage } from "./browser.js";
import { binary } from "./cluster.js";

const BYTES_MAX = 1_000_000;
const WAIT_MS = 30_000;
const [KEYS_PER_FRAME, KEYS_MS] = [3, 90];
/** The commands have no options for addresses, so the default ports must be free. */
const CONSOLE = "http://127.0.0.1:9644";
/** The columns of each terminal. */
const TERMINALS = { cluster: 66, client: 52 };
const ROWS = 16;

const image = fileURLToPath(new URL("../../docs/images/recording.webp", import.meta.url));
const folder = fileURLToPath(new URL("../../target/console/recording", import.meta.url));
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
symlinkSync(resolve(binary), `${folder}/chronik`);

/** @param {...string} words */
const tmux = (...words) => execFileSync("tmux", ["-u", "-f", "/dev/null", "-S", `${folder}/tmux`, ...words], { encoding: "utf8" });
/** @param {string} terminal */
const screen = (terminal) => tmux("capture-pane", "-p", "-t", terminal).trimEnd();

const browser = await launch();
const options = { bypassCSP: true, deviceScaleFactor: 2 };
const { page } = await openPage(browser, CONSOLE, { ...options, viewport: { width: 1024, height: 377 } });
const { page: stage } = await openPage(browser, import.meta.url, { ...options, viewport: { width: 1040, height: 760 } });
/** The arguments of img2webp for each frame. @type {string[][]} */
const frames = [];

/** Adds a frame with the present content of the terminals. Typed lines are emphasized. @param {number} duration */
async function frame(duration) {
  await stage.locator("pre").evaluateAll((elements, screens) => {
    const line = (/** @type {string} */ text) =>
      Object.assign(document.createElement(/^(\$|kil)/.test(text) ? "b" : "span"), { textContent: `${text}\n` });
    elements.forEach((element, index) => element.replaceChildren(...screens[index].split("\n").map(line)));
  }, Object.keys(TERMINALS).map(screen));
  const path = `${folder}/${frames.length}.png`;
  await stage.screenshot({ path });
  frames.push(["-d", String(duration), path]);
}

/** Marks a step in the heading. @param {number} number */
function step(number) {
  return stage.locator("li").evaluateAll((items, current) => {
    items.forEach((item, index) => (item.ariaCurrent = index + 1 === current ? "step" : null));
  }, number);
}

/** @param {string} terminal @param {(text: string) => boolean} isExpected */
async function waitFor(terminal, isExpected) {
  const what = () => `other content of the terminal than\n${screen(terminal)}`;
  await awaitState(what, () => isExpected(screen(terminal)), { timeoutMs: WAIT_MS });
}

/** Types a command and waits for its output. @param {string} terminal @param {string} command @param {RegExp} output */
async function type(terminal, command, output) {
  for (let start = 0; start < command.length; start += KEYS_PER_FRAME) {
    const end = start + KEYS_PER_FRAME;
    tmux("send-keys", "-t", terminal, "-l", "--", command.slice(start, end));
    await waitFor(terminal, (text) => text.endsWith(command.slice(0, end).trimEnd()));
    await frame(KEYS_MS);
  }
  tmux("send-keys", "-t", terminal, "Enter");
  await waitFor(terminal, (text) => output.test(text.split(command).at(-1) ?? ""));
}

/** Shows a page of the console as soon as it contains the texts. @param {string} path @param {...(string | RegExp)} texts */
async function show(path, ...texts) {
  if (page.url() !== CONSOLE + path) {
    await page.goto(path);
    await page.addStyleTag({ content: FONTS });
  }
  for (const text of texts) await page.getByText(text).first().waitFor({ timeout: WAIT_MS });
  const source = `data:image/png;base64,${(await page.screenshot()).toString("base64")}`;
  await stage.locator("img").evaluate((element, src) => Object.assign(element, { src }).decode(), source);
  await stage.locator("figcaption").evaluate((element, url) => (element.textContent = url), page.url());
}

async function record() {
  const messages = "/topics/greetings/messages?follow=1";
  await step(1);
  await type("cluster", "chronik dev --nodes 3 --traffic", /:9092 .*:9644 .*\n[^]*Logs:/);
  await show("/nodes", "All nodes are active.", "127.0.0.1:9094");
  await frame(2500);
  await show("/groups", "billing", "demo-packers");
  await frame(2500);

  await step(2);
  await type("client", "chronik topic create greetings -p 3", /Created[^]*\$$/);
  await show(messages, "Waiting for the next record.");
  await frame(1200);
  const { partitions } = await (await fetch(`${CONSOLE}/api/v1/topics/greetings`)).json();
  const { partition } = partitions.find(({ leader }) => leader === 2);
  await type("client", `chronik produce greetings hello -p ${partition}`, /Produced 1 record[^]*\$$/);
  await show(messages, "hello", /^1 record/);
  await frame(3000);

  await step(3);
  await type("cluster", "kill 2", /Other nodes lead its [1-9]/);
  await show("/events", "Node 2 was fenced", "instead of node 2");
  await frame(5000);

  await step(4);
  await type("client", "chronik consume greetings --all", /hello[^]*\$$/);
  await frame(4000);
  // Viewers that do not play animations show the first frame, so the loop begins with the result.
  frames.unshift(["-d", "500", `${folder}/${frames.length - 1}.png`]);
}

try {
  await stage.goto("recording.html");
  const shell = ["env", "-i", `PATH=${folder}:/usr/bin:/bin`, "PS1=$ ", "HISTFILE=", "TERM=screen", "bash", "--norc"];
  for (const [terminal, columns] of Object.entries(TERMINALS)) {
    tmux("new-session", "-d", "-s", terminal, "-x", String(columns), "-y", String(ROWS), ...shell);
    await waitFor(terminal, (text) => text === "$");
  }
  await record();
} finally {
  await browser.close();
  tmux("send-keys", "-t", "cluster", "C-c");
  await waitFor("cluster", (text) => text.endsWith("$")).finally(() => tmux("kill-server"));
}
execFileSync("img2webp", ["-kmax", "0", ...frames.flat(), "-o", image]);
const { size } = statSync(image);
console.log(`${image}: ${size} bytes`);
if (size > BYTES_MAX) throw new Error(`${image} is larger than ${BYTES_MAX} bytes`);
