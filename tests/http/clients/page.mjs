// `page.mjs URL`: reports what the page of the example shows, and submits a job there at each SIGUSR2.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { launch, openPage } from "../../console/browser.js";

const PAUSE_MS = 200;

const browser = await launch();
process.on("SIGTERM", () => browser.close().then(() => process.exit()));

// The page also logs each lost connection as an error, so only its exceptions count.
const { page } = await openPage(browser, process.argv[2]);
page.on("pageerror", (error) => assert.fail(error));
await page.goto("/");

let submitted = 0;
process.on("SIGUSR2", async () => {
  // The worker resizes the first kind, and rejects the second.
  await page.getByLabel("File").fill(`<img src=x>${submitted}.${submitted % 2 ? "txt" : "png"}`);
  submitted += 1;
  await page.getByRole("button", { name: "Submit" }).click();
});

for (;;) {
  const texts = (selector) => page.locator(selector).allTextContents();
  const shown = {
    thumbnails: await texts("#thumbnails li"),
    deadLetters: await texts("#dead-letters li"),
    images: await page.locator("img").count(),
  };
  console.log(JSON.stringify({ event: "shown", ...shown }));
  await sleep(PAUSE_MS);
}
