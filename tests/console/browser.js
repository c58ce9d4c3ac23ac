// Chromium, and a page that fails the test on errors in the console and on violations of the content security policy.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";

const FLAGS = [
  ...["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"],
  ...["--disable-component-update", "--disable-sync"],
];
/** Fonts that look like those of most desktops; Debian's default is much wider. */
export const FONTS = ':root { --mono: "JetBrains Mono" } body { font-family: Inter }';
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

export function launch() {
  const isRoot = process.getuid?.() === 0;
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
    args: isRoot ? [...FLAGS, "--no-sandbox"] : FLAGS,
  });
}

/**
 * @param {import("playwright-core").Browser} browser
 * @param {string} baseURL
 * @param {import("playwright-core").BrowserContextOptions} [options]
 */
export async function openPage(browser, baseURL, options) {
  const context = await browser.newContext({ baseURL, viewport: { width: 1440, height: 900 }, ...options });
  const page = await context.newPage();
  const errors = /** @type {string[]} */ ([]);
  page.on("pageerror", (error) => errors.push(String(error.stack)));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  return { page, errors };
}

/**
 * Serious findings about accessibility.
 * @param {import("playwright-core").Page} page
 * @param {"all" | "contrast" | "structure"} part contrast takes most of the time
 * @returns {Promise<string[]>}
 */
export async function accessibilityFindings(page, part) {
  // The policy of the page forbids scripts, but not those of the debugger.
  await page.evaluate(`window.axe || (() => { ${axe} })()`);
  return page.evaluate(async (checked) => {
    const standard = {
      runOnly: ["wcag2a", "wcag2aa", "wcag21aa", "wcag22aa"],
      rules: { "color-contrast": { enabled: checked === "all" } },
    };
    const rules = checked === "contrast" ? { runOnly: ["color-contrast"] } : standard;
    const { violations } = await window.axe.run(document, { ...rules, resultTypes: ["violations"] });
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    return serious.map(
      ({ id, help, nodes }) =>
        `${id}: ${help}: ${nodes
          .slice(0, 3)
          .map((node) => node.html.slice(0, 200))
          .join(" | ")}`,
    );
  }, part);
}
