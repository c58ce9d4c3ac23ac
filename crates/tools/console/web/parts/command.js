// A command of the command line that can be copied.

import { useState } from "preact/hooks";
import { el, use } from "../lib/element.js";

/** @param {{ text: string }} properties */
export function Command({ text }) {
  return el("div", { class: "command" }, el("code", null, text), use(CopyButton, { text, label: "Copy" }));
}

/** @param {{ text: string, label: string, link?: boolean }} properties */
export function CopyButton({ text, label, link }) {
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    await copyText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 1500);
  };
  return el("button", { type: "button", class: link ? "link" : undefined, onClick: copy }, copied ? "Copied" : label);
}

/** Copies a text. `navigator.clipboard` exists only on loopback and with TLS. @param {string} text */
async function copyText(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const field = document.createElement("textarea");
  field.value = text;
  (document.querySelector("dialog[open]") ?? document.body).append(field);
  field.select();
  document.execCommand("copy");
  field.remove();
}
