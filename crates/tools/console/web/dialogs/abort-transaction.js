// Aborts a hanging transaction in one partition.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { count } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { Field } from "../parts/field.js";

/** @param {{ transaction: import("../api").HangingTransaction, aborted: () => void }} properties */
export function AbortTransaction({
  transaction: { topic, partition, start_offset: offset, producer_id: producer },
  aborted,
}) {
  const [name, setName] = useState("");
  const run = async () => {
    await send("POST", "/transactions/abort", { topic, partition, start_offset: offset });
    aborted();
    return `Aborted the transaction in ${topic}-${partition}.`;
  };
  return use(Dialog, {
    title: `Abort the transaction in ${topic}-${partition}`,
    action: "Abort transaction",
    danger: true,
    ready: name === topic,
    command: command(
      "transaction",
      "abort",
      "--topic",
      topic,
      "--partition",
      String(partition),
      "--start-offset",
      String(offset),
    ),
    run,
    children: [
      el(
        "p",
        null,
        `Consumers with read_committed continue after offset ${count(offset)}, and never receive the records that producer ${producer} wrote in this transaction. This cannot be undone.`,
      ),
      use(Field, { label: "Type the name of the topic to abort the transaction", value: name, change: setName }),
    ],
  });
}
