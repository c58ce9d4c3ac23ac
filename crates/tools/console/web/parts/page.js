// The head of a page: title, one sentence about the state, actions.

import { useEffect } from "preact/hooks";
import { el } from "../lib/element.js";

/** @typedef {import("../lib/element.js").Children} Children */

/** @param {{ title: string, state?: Children, children?: Children }} properties `children` are the actions */
export function Head({ title, state, children }) {
  useEffect(() => {
    document.title = `${title} - Chronik Stream`;
  }, [title]);
  return el(
    "div",
    { class: "head" },
    el("div", null, el("h1", null, title), el("p", null, state)),
    el("div", { class: "actions" }, children),
  );
}

/**
 * The parts of a page as links.
 * @param {string} label @param {{ name: string, href: string, current: boolean }[]} links
 */
export function tabs(label, links) {
  return el(
    "nav",
    { class: "tabs", "aria-label": label },
    links.map(({ name, href, current }) =>
      el("a", { key: name, href, "aria-current": current ? "page" : undefined }, name.charAt(0).toUpperCase() + name.slice(1)),
    ),
  );
}

/** @param {string} title @param {Children} content @param {Children} [sentence] */
export function section(title, content, sentence) {
  return el("section", { "aria-label": title }, el("h2", null, title), sentence && el("p", null, sentence), content);
}

/** @param {string} label @param {[name: string, value: string, meaning: string][]} values */
export function figures(label, values) {
  const small = (/** @type {string} */ text) => el("span", { class: "label" }, text);
  const all = values.map(([name, value, meaning]) => el("div", { key: name, class: "figure" }, small(name), el("strong", null, value), small(meaning)));
  return el("div", { class: "figures", role: "group", "aria-label": label }, all);
}
