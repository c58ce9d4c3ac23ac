// Brings a deleted topic back from the backup.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Check, Field } from "../parts/field.js";

/** @param {{ deleted: import("../api").DeletedTopic }} properties */
export function RestoreTopic({ deleted: { topic, id } }) {
  const [name, setName] = useState(topic);
  const [keepsNewer, setKeepsNewer] = useState(false);

  const isRenamed = name !== topic;
  const body = { id, as: name, keep_newer: keepsNewer && !isRenamed };
  const address = `${path("topics", topic)}/restore`;
  const dryRun = useDryRun("POST", address, name === "" ? null : body);

  const run = async () => {
    await send("POST", address, body);
    return `The restore of ${name} has begun.`;
  };
  const options = [
    "--id",
    id,
    ...(isRenamed ? ["--as", name || "NAME"] : []),
    ...(body.keep_newer ? ["--keep-newer"] : []),
  ];
  return use(Dialog, {
    title: `Restore ${topic}`,
    action: "Restore topic",
    ready: dryRun.value !== null,
    command: command("topic", "restore", topic, ...options),
    run,
    children: [
      use(Field, {
        label: "Name",
        value: name,
        change: setName,
        hint: "Groups and the table return only under the original name",
      }),
      !isRenamed &&
        use(Check, {
          label: "If the topic exists again, keep its newer records",
          checked: keepsNewer,
          change: setKeepsNewer,
        }),
      use(Consequences, dryRun),
    ],
  });
}
