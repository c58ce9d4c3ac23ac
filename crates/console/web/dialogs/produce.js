// Produces one record, or a copy of one.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command, quote } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { bytes } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field, TextArea } from "../parts/field.js";

/** @typedef {import("../api").RecordRow} RecordRow */

/** @param {{ topic: string, record: RecordRow | null }} properties `record`: the record to copy */
export function Produce({ topic, record }) {
  const first = { key: record?.key?.text ?? "", value: record?.value?.text ?? "" };
  const [key, setKey] = useState(first.key);
  const [value, setValue] = useState(first.value);
  // The node copies the headers and the unchanged fields.
  const copy = record && { partition: record.partition, offset: record.offset, key: key === first.key, value: value === first.value };
  const run = async () => {
    // An empty field is no key, but an empty value.
    const body = { key: copy?.key ? null : key || null, value: copy?.value ? null : value, copy_of: copy };
    const { partition, offset } = /** @type {import("../api").Produced} */ (
      await send("POST", `${path("topics", topic)}/records`, body)
    );
    return `Produced 1 record: ${topic}-${partition} offset ${offset}`;
  };
  const changes = { ...(copy?.key ? {} : { key: key || null }), ...(copy?.value ? {} : { value }) };
  return use(Dialog, {
    title: record ? "Produce again" : "Produce record",
    action: "Produce",
    command: record ? copyCommand(topic, record, changes) : command("produce", topic, ...(key ? ["-k", key] : []), value),
    run,
    children: [
      unchangeable("key", record?.key) ??
        use(Field, {
          label: "Key",
          value: key,
          change: setKey,
          hint: "Records with the same key are in the same partition and keep their order.",
          input: { class: "code" },
        }),
      unchangeable("value", record?.value) ??
        use(TextArea, { label: "Value", value, change: setValue, rows: 8, placeholder: '{"id": 1, "amount": 950}' }),
    ],
  });
}

/** A sentence instead of a field, unless the content is a whole text. @param {string} name @param {RecordRow["key"] | undefined} content */
function unchangeable(name, content) {
  if (!content || (content.text !== null && !content.shortened)) return null;
  return el("p", null, `The ${name} (${bytes(content.size)}) is copied unchanged.`);
}

/** @param {string} topic @param {RecordRow} record @param {object} changes */
function copyCommand(topic, { partition, offset }, changes) {
  return [
    command("consume", topic, "-p", partition, "--from", offset, "-n", 1, "-f", "json"),
    `jq -c ${quote(`. + ${JSON.stringify({ timestamp: null, ...changes })}`)}`,
    command("produce", topic, "--json"),
  ].join(" | ");
}
