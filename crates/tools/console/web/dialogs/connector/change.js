// Sends a change of a connector. The node responds after some seconds, when it knows the new state.

import { useState } from "preact/hooks";
import { send } from "../../lib/api.js";
import { el } from "../../lib/element.js";

/** `progress` is a sentence for the dialog, which appears while `change` waits. */
export function useChange() {
  const [isWaiting, setWaiting] = useState(false);
  /**
   * @param {import("../../parts/dry-run.js").Method} method @param {string} path @param {object} [body]
   * @returns {Promise<import("../../api").ConnectorChange>}
   */
  const change = async (method, path, body) => {
    setWaiting(true);
    try {
      return await send(method, path, body);
    } finally {
      setWaiting(false);
    }
  };
  const text = "Waiting for the new state. The change continues if you close this dialog.";
  return { change, progress: isWaiting && el("p", { class: "waiting", role: "status" }, text) };
}
