// Dialogs: the effect of an action, the equivalent command, and the result.

import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { el, use } from "../lib/element.js";
import { Command } from "./command.js";
import { FailureMessage } from "./states.js";

/** @typedef {import("../lib/element.js").Children} Children */

/** The open dialog. */
const current = signal(/** @type {(() => Children) | null} */ (null));
/** The result of the last action. */
const notice = signal("");

/** @template Properties @param {(properties: Properties) => Children} component @param {Properties & { key?: string }} properties */
export function openDialog(component, properties) {
  current.value = () => use(component, properties);
}

function closeDialog() {
  current.value = null;
}

/** The place of the open dialog and of the last result in the document. */
export function Dialogs() {
  useEffect(() => {
    const timer = setTimeout(() => (notice.value = ""), 5000);
    return () => clearTimeout(timer);
  }, [notice.value]);
  return [current.value?.(), el("div", { role: "status" }, notice.value && el("p", { class: "notice" }, notice.value))];
}

/**
 * @param {{
 *   title: string,
 *   action?: string,
 *   danger?: boolean,
 *   ready?: boolean,
 *   wide?: boolean,
 *   command?: string | null,
 *   run?: () => Promise<string | null>,
 *   children: Children,
 * }} properties `run` executes the action and returns a sentence about the result,
 *   or null if the dialog shows it
 */
export function Dialog({ title, action, danger, ready = true, wide, command, run, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [failure, setFailure] = useState(/** @type {import("../lib/api.js").Failure | null} */ (null));
  const [running, setRunning] = useState(false);
  useEffect(() => dialog.current?.showModal(), []);
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (!run) return dialog.current?.close();
    setRunning(true);
    try {
      const result = await run();
      setFailure(null);
      setRunning(false);
      if (result === null) return;
      notice.value = result;
      dialog.current?.close();
    } catch (error) {
      setFailure(/** @type {import("../lib/api.js").Failure} */ (error));
      setRunning(false);
    }
  };
  return el(
    "dialog",
    { ref: dialog, class: wide ? "wide" : undefined, "aria-labelledby": "dialog-title", onClose: closeDialog },
    el("h2", { id: "dialog-title" }, title),
    el(
      "form",
      { onSubmit: submit },
      children,
      command &&
        el("div", { class: "field" }, el("span", { class: "label" }, "Equivalent command"), use(Command, { text: command })),
      failure && use(FailureMessage, { failure }),
      el(
        "div",
        { class: "buttons" },
        el("button", { type: "button", onClick: () => dialog.current?.close() }, run ? "Cancel" : "Close"),
        run && el("button", { class: danger ? "main danger" : "main", disabled: !ready || running }, action),
      ),
    ),
  );
}
