// Deletes a connector, or its offsets.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { outcomeText, sourceOf, useConnectorCommand } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { Dialog } from "../parts/dialog.js";
import { Consequences, useDryRun } from "../parts/dry-run.js";
import { Field } from "../parts/field.js";
import { useChange } from "./connector/change.js";

/** @typedef {import("../lib/connectors.js").ConnectorName} ConnectorName */

/** @param {{ connector: ConnectorName }} properties */
export function DeleteConnector({ connector }) {
  const [name, setName] = useState("");
  const dryRun = useDryRun("DELETE", sourceOf(connector), {});
  const command = useConnectorCommand(connector.cluster);
  const run = async () => {
    await send("DELETE", sourceOf(connector));
    navigate("/connectors");
    return `Deleted connector ${connector.name}.`;
  };
  return use(Dialog, {
    title: `Delete connector ${connector.name}`,
    action: "Delete connector",
    danger: true,
    ready: name === connector.name && dryRun.value !== null,
    command: command("connector", "delete", connector.name),
    run,
    children: [
      use(Consequences, dryRun),
      use(Field, { label: "Type the name of the connector to delete it", value: name, change: setName }),
    ],
  });
}

/** @param {{ connector: ConnectorName, saved: () => void }} properties */
export function ResetConnector({ connector, saved }) {
  const [name, setName] = useState("");
  const source = sourceOf(connector, "offsets");
  const dryRun = useDryRun("DELETE", source, {});
  const { change, progress } = useChange();
  const command = useConnectorCommand(connector.cluster);
  const run = async () => {
    const result = await change("DELETE", source);
    saved();
    return `Reset the offsets of ${connector.name}. ${outcomeText(result)}`;
  };
  return use(Dialog, {
    title: `Reset the offsets of ${connector.name}`,
    action: "Reset offsets",
    danger: true,
    ready: name === connector.name && dryRun.value !== null,
    command: command("connector", "reset", connector.name),
    run,
    children: [
      use(Consequences, dryRun),
      el("p", null, "The connector is stopped for the reset, and then gets its present state again."),
      use(Field, { label: "Type the name of the connector to confirm", value: name, change: setName }),
      progress,
    ],
  });
}
