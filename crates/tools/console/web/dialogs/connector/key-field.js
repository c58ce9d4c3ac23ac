// The fields of the dialog that edits a connector: one for the value of a key, and one that adds a key.

import { useId, useState } from "preact/hooks";
import { MASK } from "../../lib/connectors.js";
import { el, use } from "../../lib/element.js";
import { Field } from "../../parts/field.js";
import { Sentence } from "../../parts/text.js";

/**
 * @param {{
 *   name: string,
 *   old: string | undefined,
 *   value: string | null,
 *   error: string | undefined,
 *   help: string | null | undefined,
 *   change: (value: string | null | undefined) => void,
 * }} properties `old` is undefined for a new key. The value null removes the key, and undefined takes an edit back.
 */
export function KeyField({ name, old, value, error, help, change }) {
  const id = useId();
  const isRemoved = value === null;
  // The field of a secret is empty until the user types a new one, so that nothing is appended to the mask.
  const isHidden = old === MASK;
  const type = (/** @type {string} */ text) => change(isHidden && text === "" ? undefined : text);
  const common = {
    id,
    class: "code",
    value: isRemoved || (isHidden && value === MASK) ? "" : value,
    placeholder: isRemoved ? "Will be removed" : isHidden ? `${MASK} (unchanged)` : undefined,
    disabled: isRemoved,
    spellcheck: false,
    "aria-invalid": error !== undefined,
    "aria-describedby": `${id}-note`,
    onInput: (/** @type {{ currentTarget: { value: string } }} */ event) => type(event.currentTarget.value),
  };

  // An `input` drops line breaks, which queries and private keys have.
  const hasLines = isHidden || old === undefined || old.includes("\n");
  const rows = Math.min(common.value.split("\n").length, 6);
  const toggle = isRemoved ? "Keep" : "Remove";
  const onClick = () => change(isRemoved || old === undefined ? undefined : null);
  return el(
    "div",
    { class: "key-field" },
    el("label", { class: "code", for: id }, name),
    hasLines
      ? el("textarea", { ...common, rows, onKeyDown: submitOnEnter })
      : el("input", { ...common, autocomplete: "off" }),
    el("button", { type: "button", class: "link", "aria-label": `${toggle} ${name}`, onClick }, toggle),
    el("p", { id: `${id}-note`, class: error ? "bad" : "label" }, error ? use(Sentence, { text: error }) : help),
  );
}

/**
 * Lets Enter work as in an `input` while the text has one line. Otherwise it would add a line break to a password.
 * @param {KeyboardEvent & { currentTarget: HTMLTextAreaElement }} event
 */
function submitOnEnter(event) {
  const { value, form } = event.currentTarget;
  if (event.key !== "Enter" || event.shiftKey || event.isComposing || value.includes("\n")) return;
  event.preventDefault();
  /** @type {HTMLElement | null | undefined} */ (form?.querySelector("button.main"))?.click();
}

/** @param {{ suggestions: string[], add: (key: string) => void }} properties */
export function NewKey({ suggestions, add }) {
  const list = useId();
  const [text, setText] = useState("");
  const submit = () => {
    if (text.trim() !== "") add(text.trim());
    setText("");
  };
  const onKeyDown = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    submit();
  };
  return el(
    "div",
    { class: "new-key" },
    use(Field, { label: "New key", value: text, change: setText, input: { class: "code", list, onKeyDown } }),
    el(
      "datalist",
      { id: list },
      suggestions.map((value) => el("option", { key: value, value })),
    ),
    el("button", { type: "button", onClick: submit }, "Add key"),
  );
}
