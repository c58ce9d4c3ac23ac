// Produces one record, or a copy of one.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command, quote } from "../lib/command.js";
import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { formatTitle } from "../lib/schemas.js";
import { bytes } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select, TextArea } from "../parts/field.js";

/** @typedef {import("../api").RecordRow} RecordRow */
/** @typedef {import("../api").SubjectRow} SubjectRow */

/** The last record that this tab has produced. */
export const lastProduced = signal(/** @type {{ topic: string, partition: number, offset: number | null } | null} */ (null));

/** @param {{ topic: string, record: RecordRow | null }} properties `record`: the record to copy */
export function Produce({ topic, record }) {
  const subjects = /** @type {import("../lib/data.js").Data<import("../api").Page<SubjectRow>>} */ (useOnce(path("topics", topic, "subjects")));
  const subject = (/** @type {string} */ name) => subjects.value?.rows.find((row) => row.subject === `${topic}-${name}`);
  const key = usePart("Key", record && record.key, subject("key"), record !== null);
  const value = usePart("Value", record && record.value, subject("value"), record !== null);
  const [message, setMessage] = useState("");
  const named = value.format === "PROTOBUF" && !value.copied && message !== "" ? message : null;
  // The node copies the headers and the unchanged fields.
  const copy = record && { partition: record.partition, offset: record.offset, key: key.copied, value: value.copied };
  const run = async () => {
    // An empty field is no key, but an empty value.
    const contents = { key: key.copied ? null : key.text || null, value: value.copied ? null : value.text, copy_of: copy };
    const body = { ...contents, key_schema: key.schema, value_schema: value.schema, message: named };
    const { partition, offset } = /** @type {import("../api").Produced} */ (
      await send("POST", `${path("topics", topic)}/records`, body)
    );
    lastProduced.value = { topic, partition, offset };
    return `Produced 1 record: ${topic}-${partition} offset ${offset}`;
  };
  const changes = { ...(key.copied ? {} : { key: key.text || null }), ...(value.copied ? {} : { value: value.text }) };
  const options = Object.entries({ "--key-schema": key.text ? key.schema : null, "--schema": value.schema, "--message": named });
  const encoding = options.flatMap(([name, one]) => (one === null ? [] : [name, one]));
  return use(Dialog, {
    title: record ? "Produce again" : "Produce record",
    action: "Produce",
    // Until the subjects are known, JSON could be written to a topic whose consumers expect a schema.
    ready: subjects.value !== null || subjects.failure !== null,
    command: record
      ? copyCommand(topic, record, changes, encoding)
      : command("produce", topic, ...encoding, ...(key.text ? ["-k", key.text] : []), value.text),
    run,
    children: [
      record?.transaction === "aborted" && el("p", { class: "warn" }, "The original was aborted. All consumers will receive the copy."),
      key.sentence ??
        use(Field, {
          label: "Key",
          value: key.text,
          change: key.setText,
          hint: "A new key selects its partition as in Java's producer. By default, librdkafka selects another one.",
          input: { class: "code" },
        }),
      key.select,
      value.sentence ??
        use(TextArea, { label: "Value", value: value.text, change: value.setText, rows: 8, placeholder: '{"id": 1, "amount": 950}' }),
      value.select,
      subjects.value?.incomplete && el("p", { class: "label" }, `The schemas of the topic are unknown: ${subjects.value.incomplete}`),
      value.format === "PROTOBUF" &&
        use(Field, { label: "Message", value: message, change: setMessage, hint: "By default the first message of the schema." }),
    ],
  });
}

/**
 * The text and the schema of the key or the value. `sentence` replaces the field unless the content is a whole text.
 * @param {string} name @param {RecordRow["key"]} content @param {SubjectRow | undefined} subject @param {boolean} isCopy
 */
function usePart(name, content, subject, isCopy) {
  const decoded = content?.schema?.json ? content.schema : null;
  const whole = content?.shortened || decoded?.shortened ? null : (decoded?.json ?? content?.text ?? null);
  const fixed = content !== null && whole === null;
  const [edited, setText] = useState(/** @type {string | null} */ (null));
  const [chosen, choose] = useState(/** @type {string | null} */ (null));
  const choices = [
    ...(decoded && /^\d+$/.test(decoded.id) ? [{ schema: decoded.id, format: decoded.format, title: `schema ${decoded.id}, as the original` }] : []),
    ...(subject ? [{ schema: "latest", format: subject.format, title: `version ${subject.version} of ${subject.subject}` }] : []),
  ];
  const standard = content && !decoded ? "" : (choices[0]?.schema ?? "");
  const choice = choices.find((one) => one.schema === (chosen ?? standard));
  const text = edited ?? whole ?? "";
  const copied = isCopy && text === (whole ?? "") && (chosen ?? standard) === standard;
  const options = [...choices.map(({ schema, format, title }) => [schema, `${formatTitle(format ?? "")}: ${title}`]), ["", "None: the text as it is"]];
  return {
    ...{ text, setText, copied },
    schema: copied ? null : (choice?.schema ?? null),
    format: fixed ? null : choice?.format,
    sentence: fixed ? el("p", null, `The ${name.toLowerCase()} (${bytes(content.size)}) is copied unchanged.`) : null,
    select: !fixed && choices.length > 0 && use(Select, { label: `${name} encoding`, value: choice?.schema ?? "", options, change: choose }),
  };
}

/** @param {string} topic @param {RecordRow} record @param {object} changes @param {string[]} encoding */
function copyCommand(topic, { partition, offset }, changes, encoding) {
  return [
    command("consume", topic, "-p", partition, "--from", offset, "-n", 1, "-f", "json"),
    `jq -c ${quote(`. + ${JSON.stringify({ timestamp: null, ...changes })}`)}`,
    command("produce", topic, "--json", "key" in changes ? null : "--keep-partition", ...encoding),
  ].join(" | ");
}
