// Names and texts of unknown origin.

import { el, use } from "../lib/element.js";
import { readable } from "../lib/text.js";

/** Longer names keep this number of characters at their end. */
const SHORT = 24;
const TAIL = 8;

/** A name that is shortened in the middle if space is missing. @param {{ name: string }} properties */
export function Name({ name }) {
  if (name.length <= SHORT) return el("span", { title: name }, name);
  // The cut must not divide a surrogate pair.
  const end = name.length - [...name].slice(-TAIL).join("").length;
  return el("span", { class: "middle", title: name }, el("span", null, name.slice(0, end)), el("span", null, name.slice(end)));
}

/** A text whose invisible characters are shown as escape sequences. @param {{ text: string }} properties */
export function Readable({ text }) {
  return readable(text).map((part) => (part.escaped ? el("span", { class: "escaped" }, part.text) : part.text));
}

/** A readable text in which each address such as docs/cluster.md#failover links to the manual. @param {{ text: string }} properties */
export function WithManualLinks({ text }) {
  const link = (/** @type {string} */ address) => el("a", { href: address.replace("docs", "/manual"), target: "manual", class: "inline" }, address);
  const parts = text.split(/\b(docs\/[\w/-]+\.md(?:#[\w-]+)?)/);
  return parts.map((part, index) => (index % 2 === 1 ? link(part) : use(Readable, { text: part })));
}

/** A readable text with commands in backticks. @param {{ text: string }} properties */
export function Sentence({ text }) {
  return text.split(/`([^`]+)`/).map((part, index) => el(index % 2 === 1 ? "code" : "span", null, use(WithManualLinks, { text: part })));
}

/** The link in the first column of a table; the keys j and k select it. @param {{ href: string, name: string }} properties */
export function RowLink({ href, name }) {
  return el("a", { class: "row-link", href, "aria-label": name }, use(Name, { name }));
}
