// The navigation with the number of objects on each page.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { el } from "../lib/element.js";
import { place } from "../lib/location.js";
import { count } from "../lib/units.js";

/** Whether the navigation is open in narrow windows. */
export const menuOpen = signal(false);

/** @param {{ page: string, overview: import("../api").Overview | null }} properties */
export function Navigation({ page, overview }) {
  useEffect(() => {
    menuOpen.value = false;
  }, [place.value.path]);
  const problems = overview?.problems.filter((problem) => !problem.is_consequence).length ?? 0;
  /** @type {[page: string, title: string, href: string, number?: number | null][]} */
  const links = [
    ["overview", "Overview", "/", problems || undefined],
    ["topics", "Topics", "/topics", overview?.topics],
    ["schemas", "Schemas", "/schemas"],
    ["groups", "Groups", "/groups", overview?.groups],
    ["transactions", "Transactions", "/transactions"],
    ["mirrors", "Mirrors", "/mirrors"],
    ["connectors", "Connectors", "/connectors"],
    ["events", "Events", "/events"],
    ["latency", "Latency", "/latency"],
    ["nodes", "Nodes", "/nodes", overview?.nodes],
    ["metadata", "Metadata", "/metadata"],
    ["access", "Access", "/access"],
    ["configuration", "Configuration", "/configuration"],
  ];
  return el(
    "nav",
    { id: "navigation", class: menuOpen.value ? "navigation open" : "navigation", "aria-label": "Pages" },
    links.map(([name, title, href, number]) =>
      el(
        "a",
        { key: name, href, "aria-current": page === name || `${page}s` === name ? "page" : undefined },
        title,
        number !== undefined && el("span", { class: name === "overview" ? "label bad" : "label" }, count(number)),
      ),
    ),
  );
}
