// Produces one record, a copy of one, a tombstone, or the records of a file.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command, quote } from "../lib/command.js";
import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { FORMATS, formatWords } from "../lib/formats.js";
import { path } from "../lib/route.js";
import { formatTitle } from "../lib/schemas.js";
import { bytes, plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Check, Field, Select, TextArea } from "../parts/field.js";
import { useEnvelope } from "./produce/envelope.js";
import { FilePreview, useFile } from "./produce/file.js";

/** @typedef {import("../api").RecordRow} RecordRow */
/** @typedef {import("../api").SubjectRow} SubjectRow */

/** The last record that this tab has produced. */
export const lastProduced = signal(/** @type {{ topic: string, partition: number, offset: number | null } | null} */ (null));

export const TOMBSTONE_EFFECT = "A tombstone has no value. In a compacted topic, it deletes the earlier records of its key.";

/** Returns the sentence about new records. @param {string} topic @param {import("../api").Produced} produced @param {string} noun */
export function announce(topic, { partition, offset, records }, noun) {
  lastProduced.value = { topic, partition, offset };
  return `Produced ${plural(records, noun)}${records === 1 ? ":" : ", the first at"} ${topic}-${partition} offset ${offset}`;
}

/** @param {{ topic: string, record: RecordRow | null }} properties `record`: the record to copy */
export function Produce({ topic, record }) {
  const subjects = /** @type {import("../lib/data.js").Data<import("../api").Page<SubjectRow>>} */ (useOnce(path("topics", topic, "subjects")));
  const subject = (/** @type {string} */ name) => subjects.value?.rows.find((row) => row.subject === `${topic}-${name}`);
  const key = usePart("Key", record && record.key, subject("key"), record !== null);
  const value = usePart("Value", record && record.value, subject("value"), record !== null);
  const envelope = useEnvelope(record !== null);
  const file = useFile();
  const [message, setMessage] = useState("");
  const [isTicked, setTicked] = useState(false);
  const deletes = isTicked && !record && !file.isChosen;
  const named = value.language === "PROTOBUF" && !value.copied && !deletes && message !== "" ? message : null;

  // An empty field is no key, but an empty value.
  const keyText = key.copied || file.hasKeys ? null : key.text || null;
  const hasKeys = keyText !== null || file.hasKeys;
  const valueSchema = deletes ? null : value.schema;
  const formats = { key_format: hasKeys ? key.format : "", value_format: deletes ? "" : value.format };
  const common = { ...envelope.fields, ...formats, key: keyText, key_schema: key.schema, value_schema: valueSchema, message: named };
  const recordsPath = `${path("topics", topic)}/records`;
  const tombstone = deletes && hasKeys && envelope.isValid ? { ...common, value: null } : null;
  const deletion = useDryRun("POST", recordsPath, tombstone);
  const loadPath = `${path("topics", topic)}/load`;
  const load = file.fields && envelope.isValid ? { ...common, ...file.fields } : null;
  const plan = useDryRun("POST", loadPath, load);

  const produceFile = async () => {
    const { records } = /** @type {import("../api").Loaded} */ (await send("POST", loadPath, load ?? {}));
    lastProduced.value = { topic, partition: 0, offset: null };
    return `Produced ${plural(records, "record")}`;
  };
  const produceOne = async () => {
    // The node copies the headers and the unchanged fields.
    const copy = record && { partition: record.partition, offset: record.offset, key: key.copied, value: value.copied };
    const body = { ...common, value: value.copied ? null : value.text, copy_of: copy, detect_partitioner: true };
    return announce(topic, await send("POST", recordsPath, tombstone ?? body), deletes ? "tombstone" : "record");
  };

  const changes = { ...(key.copied ? {} : { key: key.text || null }), ...(value.copied ? {} : { value: value.text }) };
  const options = Object.entries({ "--key-schema": hasKeys ? key.schema : null, "--schema": valueSchema, "--message": named });
  const words = [...options.flatMap(([name, one]) => (one === null ? [] : [name, one])), ...formatWords(formats), ...envelope.words];
  const detectsHash = hasKeys && !deletes && envelope.fields.partition === null;
  if (detectsHash) words.push("--partitioner", "auto");
  const valueWords = deletes ? ["--tombstone"] : [value.text];
  const contents = [...(keyText ? ["-k", keyText] : []), ...(file.isChosen ? file.words : valueWords)];
  // Until the subjects are known, JSON could be written to a topic whose consumers expect a schema.
  const knowsSchemas = subjects.value !== null || subjects.failure !== null;

  return use(Dialog, {
    title: record ? "Produce again" : "Produce record",
    action: deletes ? "Delete key" : "Produce",
    danger: deletes,
    ready: knowsSchemas && envelope.isValid && (!file.isChosen || plan.value !== null) && (!deletes || deletion.value !== null),
    command: record ? copyCommand(topic, record, changes, words) : command("produce", topic, ...words, ...contents),
    run: file.isChosen ? produceFile : produceOne,
    children: [
      record?.transaction === "aborted" && el("p", { class: "warn" }, "The original was aborted. All consumers will receive the copy."),
      !file.hasKeys &&
        (key.sentence ??
          use(Field, {
            label: "Key",
            value: key.text,
            change: key.setText,
            hint: file.isChosen ? "" : "The key gets its partition by the partitioner that the stored keys show.",
            input: { class: "code" },
          })),
      !file.isChosen &&
        !deletes &&
        (value.sentence ??
          use(TextArea, { label: "Value", value: value.text, change: value.setText, rows: 6, placeholder: '{"id": 1, "amount": 950}' })),
      !record && !file.isChosen && use(Check, { label: "Write a tombstone", checked: isTicked, change: setTicked }),
      deletes && el("p", { class: "label" }, TOMBSTONE_EFFECT),
      !record && !deletes && file.controls,
      key.select,
      !deletes && value.select,
      subjects.value?.incomplete && el("p", { class: "label" }, `The schemas of the topic are unknown: ${subjects.value.incomplete}`),
      value.language === "PROTOBUF" &&
        !deletes &&
        use(Field, { label: "Message", value: message, change: setMessage, hint: "By default the first message of the schema." }),
      envelope.controls,
      use(FilePreview, plan),
      use(Consequences, deletion),
    ],
  });
}

/**
 * The text, and the schema or the format, of the key or the value. `sentence` replaces the field unless the content is a whole text.
 * @param {string} name @param {RecordRow["key"]} content @param {SubjectRow | undefined} subject @param {boolean} isCopy
 */
function usePart(name, content, subject, isCopy) {
  const decoded = content?.schema?.json ? content.schema : null;
  const formatted = typeof content?.formatted?.text === "string" ? content.formatted : null;
  const whole = content?.shortened || decoded?.shortened ? null : (formatted?.text ?? decoded?.json ?? content?.text ?? null);
  const fixed = content !== null && whole === null;
  const [edited, setText] = useState(/** @type {string | null} */ (null));
  const [chosen, choose] = useState(/** @type {string | null} */ (null));
  const choices = [
    ...(decoded && /^\d+$/.test(decoded.id) ? [{ schema: decoded.id, format: decoded.format, title: `schema ${decoded.id}, as the original` }] : []),
    ...(subject ? [{ schema: "latest", format: subject.format, title: `version ${subject.version} of ${subject.subject}` }] : []),
  ];
  const standard = formatted?.format ?? (content && !decoded ? "" : (choices[0]?.schema ?? ""));
  const selected = chosen ?? standard;
  const choice = choices.find((one) => one.schema === selected);
  const format = FORMATS.some(([known]) => known === selected) ? selected : "";
  const text = edited ?? whole ?? "";
  const copied = isCopy && text === (whole ?? "") && selected === standard;

  const schemas = choices.map((one) => [one.schema, `${formatTitle(one.format ?? "")}: ${one.title}`]);
  const options = [...schemas, ["", "None: the text as it is"], ...FORMATS];
  return {
    ...{ text, setText, copied },
    schema: copied ? null : (choice?.schema ?? null),
    format: copied ? "" : format,
    language: fixed ? null : choice?.format,
    sentence: fixed ? el("p", null, `The ${name.toLowerCase()} (${bytes(content.size)}) is copied unchanged.`) : null,
    select: !fixed && use(Select, { label: `${name} encoding`, value: choice?.schema ?? format, options, change: choose }),
  };
}

/** @param {string} topic @param {RecordRow} record @param {object} changes @param {string[]} options */
function copyCommand(topic, { partition, offset, transaction }, changes, options) {
  // The dialog also copies a record that is not committed, which `produce` would leave out.
  const outcome = transaction === null || transaction === "committed" ? {} : { transaction: null };
  const keepsPartition = !("key" in changes) && !options.includes("-p");
  return [
    command("consume", topic, "-p", partition, "--from", offset, "-n", 1, "-f", "json"),
    `jq -c ${quote(`. + ${JSON.stringify({ timestamp: null, ...outcome, ...changes })}`)}`,
    command("produce", topic, "--json", keepsPartition ? "--keep-partition" : null, ...options),
  ].join(" | ");
}
