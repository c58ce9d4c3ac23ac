// Form fields with a label.

import { useEffect, useState } from "preact/hooks";
import { el } from "../lib/element.js";

/** @typedef {import("preact").JSX.IntrinsicElements["input"]} InputProperties */

/**
 * @param {{ label: string, value: string, change: (value: string) => void, hint?: string, input?: InputProperties }} properties
 */
export function Field({ label, value, change, hint, input }) {
  return el(
    "label",
    { class: "field" },
    el("span", null, label),
    el("input", { autocomplete: "off", spellcheck: false, ...input, value, onInput: (event) => change(event.currentTarget.value) }),
    hint && el("span", { class: "label" }, hint),
  );
}

/** @param {{ label: string, value: string, change: (value: string) => void, rows?: number, placeholder?: string }} properties */
export function TextArea({ label, value, change, rows = 3, placeholder }) {
  return el(
    "label",
    { class: "field" },
    el("span", null, label),
    el("textarea", { rows, placeholder, value, spellcheck: false, onInput: (event) => change(event.currentTarget.value) }),
  );
}

/**
 * A field that changes the URL while the user types.
 * @param {{ label: string, value: string, change: (value: string) => void, width?: number }} properties
 */
export function Filter({ label, value, change, width = 240 }) {
  return el("input", {
    type: "search",
    "aria-label": label,
    placeholder: label,
    value,
    spellcheck: false,
    style: { width: `${width}px` },
    onInput: (event) => change(event.currentTarget.value),
  });
}

/**
 * A field that applies its text with Enter, or when it loses the focus. Until then, updates of the page do not change it.
 * @param {{ label: string, style: string, value: string, change: (value: string) => void }} properties
 */
export function AppliedField({ label, style, value, change }) {
  const [text, setText] = useState(value);
  useEffect(() => setText(value), [value]);
  return el("input", {
    type: "search",
    class: style,
    "aria-label": label,
    placeholder: label,
    spellcheck: false,
    value: text,
    onInput: (event) => setText(event.currentTarget.value),
    onChange: (event) => change(event.currentTarget.value),
  });
}

/**
 * @param {{ label: string, value: string, options: string[][], change: (value: string) => void }} properties
 *   `options`: values with their titles
 */
export function Select({ label, value, options, change }) {
  return el(
    "label",
    { class: "field" },
    el("span", null, label),
    el(
      "select",
      { value, onChange: (event) => change(event.currentTarget.value) },
      options.map(([name, title]) => el("option", { key: name, value: name }, title)),
    ),
  );
}

/** @param {{ label: string, checked: boolean, change: (checked: boolean) => void }} properties */
export function Check({ label, checked, change }) {
  return el(
    "label",
    { class: "check" },
    el("input", { type: "checkbox", checked, onChange: (event) => change(event.currentTarget.checked) }),
    label,
  );
}
