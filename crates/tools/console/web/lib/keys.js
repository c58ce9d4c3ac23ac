// Keys of the whole console. Fields keep their own keys.

import { navigate } from "./location.js";

/** Pages that `g` followed by a letter opens. */
export const GO = /** @type {const} */ ({ o: "/", t: "/topics", s: "/schemas", g: "/groups", x: "/transactions", r: "/mirrors", k: "/connectors", e: "/events", l: "/latency", n: "/nodes", m: "/metadata", a: "/access", c: "/configuration" });

/**
 * @param {{ search: () => void, help: () => void }} actions
 * @returns {() => void} removes the keys
 */
export function bindKeys(actions) {
  let afterG = false;
  const handle = (/** @type {KeyboardEvent} */ event) => {
    if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") {
      event.preventDefault();
      actions.search();
      return;
    }
    const target = event.target instanceof Element ? event.target : null;
    if (event.ctrlKey || event.metaKey || event.altKey || target?.closest("input, textarea, select, dialog")) return;
    const page = afterG ? GO[/** @type {keyof typeof GO} */ (event.key)] : undefined;
    afterG = event.key === "g" && !afterG;
    if (page) navigate(page);
    else if (event.key === "/") actions.search();
    else if (event.key === "?") actions.help();
    else if (event.key === "j" || event.key === "k") selectRow(event.key === "j" ? 1 : -1);
    else return;
    event.preventDefault();
  };
  addEventListener("keydown", handle);
  return () => removeEventListener("keydown", handle);
}

/** Moves the focus to the next or previous row of the table that has the focus, or of the first table. @param {1 | -1} step */
function selectRow(step) {
  const focused = document.activeElement;
  const table = focused?.closest("table") ?? document.querySelector("main table");
  const links = Array.from(table?.querySelectorAll(".row-link") ?? []).filter((link) => link instanceof HTMLElement);
  const row = focused?.closest("tr")?.querySelector(".row-link");
  const at = links.findIndex((link) => link === row);
  const next = links[at < 0 ? 0 : Math.min(Math.max(at + step, 0), links.length - 1)];
  next?.focus();
  next?.scrollIntoView({ block: "nearest" });
}
