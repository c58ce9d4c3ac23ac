// Checks of a page in each of its forms, and the use of dialogs.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { accessibilityFindings } from "./browser.js";

export const screenshots = fileURLToPath(new URL("../../target/console/", import.meta.url));

/** The forms of each page, and what is checked in them. @type {[form: string, part: "all" | "contrast" | "structure"][]} */
const FORMS = [
  ["narrow", "structure"],
  ["dark", "contrast"],
  ["light", "all"],
];

/** Checks and photographs a page in all forms. @param {import("playwright-core").Page} page @param {string} name */
export async function checkForms(page, name) {
  for (const [form, part] of FORMS) {
    await page.emulateMedia({ colorScheme: form === "dark" ? "dark" : "light" });
    await page.setViewportSize(form === "narrow" ? { width: 390, height: 844 } : { width: 1440, height: 900 });
    await page.screenshot({ path: `${screenshots}${name}-${form}.png` });
    assert.deepEqual(await accessibilityFindings(page, part), [], `${name}, ${form}`);
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    assert.ok(overflow <= 0, `${name}, ${form}: ${overflow} pixels beyond the window`);
  }
}

/** Fills the open dialog, compares its command, and runs it. @param {import("playwright-core").Page} page @param {{ fields: Record<string, string>, command: RegExp, action: string, name?: string }} dialog */
export async function complete(page, { fields, command, action, name }) {
  const dialog = page.getByRole("dialog");
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(new RegExp(`^${label}(?! encoding)`));
    if ((await field.evaluate((node) => node.tagName)) === "SELECT") await field.selectOption(value);
    else await field.fill(value);
  }
  assert.match(await dialog.locator(".command code").innerText(), command);
  if (name) await checkForms(page, name);
  await dialog.getByRole("button", { name: action, exact: true }).click();
}
