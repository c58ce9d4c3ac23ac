// Copies selected records to a topic.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Field, Select } from "../parts/field.js";
import { lastProduced } from "./produce.js";

/** @typedef {import("../api").RecordRow} RecordRow */

/** The headers in which share groups, Kafka Connect and Spring name the topic of a dead letter. */
const ORIGIN_HEADERS = ["__dlq.errors.topic", "__connect.errors.topic", "kafka_dlt-original-topic"];
const TARGETS = [
  ["topic", "A topic"],
  ["header", "The topic that a header of each record names"],
];
/** The equivalent command lists each record. */
const COMMAND_RECORDS_MAX = 20;

/** @param {{ topic: string, rows: RecordRow[] }} properties */
export function Replay({ topic, rows }) {
  const origin = ORIGIN_HEADERS.find((name) => rows.every((row) => row.headers.some(({ key }) => key.text === name)));
  const [kind, setKind] = useState(origin ? "header" : "topic");
  const [target, setTarget] = useState(topic);
  const [header, setHeader] = useState(origin ?? "");
  const isByHeader = kind === "header";

  const address = `${path("topics", topic)}/replay`;
  const records = rows.map(({ partition, offset }) => ({ partition, offset }));
  const body = { records, ...(isByHeader ? { to_header: header } : { topic: target }) };
  const plan = useDryRun("POST", address, (isByHeader ? header : target) === "" ? null : body);
  const run = async () => {
    const { records: copied, topics } = /** @type {import("../api").Replayed} */ (await send("POST", address, body));
    lastProduced.value = { topic, partition: 0, offset: null };
    return `Copied ${plural(copied, "record")} to ${topics.join(", ")}`;
  };

  const filter = records
    .map(({ partition, offset }) => `[.partition, .offset] == [${partition}, ${offset}]`)
    .join(" or ");
  const goal = isByHeader ? ["--to-header", header] : [target];
  return use(Dialog, {
    title: `Replay ${plural(rows.length, "record")}`,
    action: "Replay",
    ready: plan.value !== null,
    command: rows.length <= COMMAND_RECORDS_MAX ? command("topic", "copy", topic, ...goal, "--filter", filter) : null,
    run,
    children: [
      el("p", null, `The copies have the keys, values, headers and timestamps of the records. These stay in ${topic}.`),
      use(Select, { label: "Send to", value: kind, options: TARGETS, change: setKind }),
      isByHeader
        ? use(Field, { label: "Header", value: header, change: setHeader, input: { class: "code" } })
        : use(Field, { label: "Topic", value: target, change: setTarget }),
      use(Consequences, plan),
    ],
  });
}
