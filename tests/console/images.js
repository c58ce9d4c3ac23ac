// Screenshots for the README: a group that falls behind, with its diagnosis.

import { statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { FONTS, launch, openPage } from "./browser.js";
import { Cluster } from "./cluster.js";

const BYTES_MAX = 200_000;

const TOPIC = "payments";
const GROUP = "warehouse-export";
/** More members than partitions, so that one is idle. */
const [PARTITIONS, MEMBERS] = [4, 5];
/** After this time, the retention of the topic endangers unread records. */
const HISTORY_MS = 8 * 60_000;
const RETENTION_MS = 10 * 60_000;
/** Records per second, and bytes per second that each member can write to its pipe. */
const PRODUCED = 120;
const CONSUMED_BYTES = 12_000;
/** Fills the buffers between the members and this program soon. */
const COMMENT = "The warehouse packs this order today. ".repeat(8);

const [cluster, browser] = await Promise.all([Cluster.start(), launch()]);
try {
  await cluster.run(["topic", "create", TOPIC, "-p", String(PARTITIONS), "-c", `retention.ms=${RETENTION_MS}`]);
  const producer = cluster.spawn(["produce", TOPIC, "--key-from", ".customer", "-q"]);
  const members = Array.from({ length: MEMBERS }, () => cluster.spawn(["consume", TOPIC, "-g", GROUP, "--from", "start", "-q"]));
  let id = 0;
  const traffic = setInterval(() => {
    // Most records have the same key.
    const line = () => {
      id += 1;
      const customer = id % 12 === 0 ? `customer-${id % 7}` : "customer-1";
      return `${JSON.stringify({ id, customer, amount: id % 900, comment: COMMENT })}\n`;
    };
    producer.stdin.write(Array.from({ length: PRODUCED }, line).join(""));
    for (const member of members) member.stdout.read(CONSUMED_BYTES);
  }, 1000);

  const { page } = await openPage(browser, cluster.url, { bypassCSP: true, viewport: { width: 1280, height: 800 } });
  await page.goto(`/groups/${GROUP}`);
  await page.addStyleTag({ content: FONTS });
  await new Promise((resolve) => setTimeout(resolve, HISTORY_MS));
  await page.getByText("Diagnosis").waitFor();
  for (const colorScheme of /** @type {const} */ (["light", "dark"])) {
    await page.emulateMedia({ colorScheme });
    await page.waitForTimeout(1000);
    const path = fileURLToPath(new URL(`../../docs/images/console${colorScheme === "dark" ? "-dark" : ""}.png`, import.meta.url));
    await page.screenshot({ path });
    const { size } = statSync(path);
    console.log(`${path}: ${size} bytes`);
    if (size > BYTES_MAX) throw new Error(`${path} is larger than ${BYTES_MAX} bytes`);
  }
  clearInterval(traffic);
  for (const child of [producer, ...members]) child.kill();
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
