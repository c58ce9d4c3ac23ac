// `recipe.mjs URL TOPIC [TOKEN]`: a page at that origin reports the events of a topic, with the token in its cookie.

/* global EventSource, window */

import { launch, openPage } from "../../console/browser.js";

const [url, topic, token] = process.argv.slice(2);
const browser = await launch();
process.on("SIGTERM", () => browser.close().then(() => process.exit()));

const { page } = await openPage(browser, url);
if (token) await page.context().addCookies([{ name: "token", value: token, url, httpOnly: true, sameSite: "Strict" }]);
await page.exposeFunction("report", (event, data) => console.log(JSON.stringify({ event, data })));
await page.goto("/page");

await page.evaluate((path) => {
  const events = new EventSource(path);
  events.onmessage = (event) => window.report("message", JSON.parse(event.data).value);
  events.onerror = () => events.readyState === EventSource.CLOSED && window.report("refused");
}, `/topics/${topic}/events?from=start`);
