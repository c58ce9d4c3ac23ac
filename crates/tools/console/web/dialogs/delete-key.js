// Deletes the key of a record with tombstones.

import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { contentBytes } from "../lib/hex.js";
import { path } from "../lib/route.js";
import { Preview } from "../parts/content.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { announce, TOMBSTONE_EFFECT } from "./produce.js";

/** @typedef {import("../api").RecordRow} RecordRow */

/** @param {{ topic: string, record: RecordRow, keyText: string | null }} properties `keyText`: the key as a search takes it */
export function DeleteKey({ topic, record, keyText }) {
  const address = `${path("topics", topic)}/records`;
  const { partition, offset } = record;
  const body = { value: null, copy_of: { partition, offset, key: true, value: false, headers: false } };
  const plan = useDryRun("POST", address, body);
  const words = keyWords(record, keyText);

  return use(Dialog, {
    title: "Delete key",
    action: "Delete key",
    danger: true,
    ready: plan.value !== null,
    command: words && command("produce", topic, ...words, "--tombstone"),
    run: async () => announce(topic, await send("POST", address, body), "tombstone"),
    children: [
      el("p", { class: "code first-records" }, use(Preview, { content: record.key })),
      el("p", null, TOMBSTONE_EFFECT),
      use(Consequences, plan),
    ],
  });
}

/** The options that name the key; null if the page does not have all of it. @param {RecordRow} record @param {string | null} text */
function keyWords({ key, partition }, text) {
  if (key === null || key.shortened) return null;
  if (text !== null && (key.schema?.json || key.payload !== null)) return ["-k", text];
  if (text !== null && key.formatted) return ["-p", partition, "-k", text, "--key-format", key.formatted.format];
  if (text !== null && !/\p{Cc}/u.test(text)) return ["-p", partition, "-k", text];

  const digits = Array.from(contentBytes(key), (byte) => byte.toString(16).padStart(2, "0"));
  return ["-p", partition, "-k", digits.join(""), "--key-format", "hex"];
}
