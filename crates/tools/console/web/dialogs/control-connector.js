// Pauses, resumes, stops or restarts a connector.

import { useState } from "preact/hooks";
import { outcomeText, sourceOf, useConnectorCommand } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { Dialog } from "../parts/dialog.js";
import { Check } from "../parts/field.js";
import { useChange } from "./connector/change.js";

/** @typedef {keyof typeof ACTIONS} Action */

const ACTIONS = {
  Pause: { done: "Paused", effect: "The tasks stay on their workers, and process no records until you resume them." },
  Resume: { done: "Resumed", effect: "The connector continues at its offsets." },
  Stop: { done: "Stopped", effect: "The tasks end. The connector keeps its configuration and its offsets." },
  Restart: {
    done: "Restarted",
    effect: "What has failed starts again at its offsets. Remove the cause of the failure first.",
  },
};

/** @param {{ connector: import("../api").ConnectorSummary, action: Action, saved: () => void }} properties */
export function ControlConnector({ connector, action, saved }) {
  const isRestart = action === "Restart";
  // Without a failure, only a restart of everything has an effect.
  const [all, setAll] = useState(isRestart && connector.health !== "bad");
  const { change, progress } = useChange();
  const command = useConnectorCommand(connector.cluster);
  const verb = action.toLowerCase();
  const run = async () => {
    const result = await change("POST", sourceOf(connector, verb), { all });
    saved();
    return `${ACTIONS[action].done} ${connector.name}. ${outcomeText(result)}`;
  };
  return use(Dialog, {
    title: `${action} connector ${connector.name}`,
    action,
    command: command("connector", verb, connector.name, all ? "--all" : null),
    run,
    children: [
      el("p", null, all ? "The connector and all its tasks start again at their offsets." : ACTIONS[action].effect),
      isRestart && use(Check, { label: "Also restart what has not failed", checked: all, change: setAll }),
      progress,
    ],
  });
}
