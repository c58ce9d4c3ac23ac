// The current URL, and navigation without loading a document.

import { signal } from "@preact/signals";
import { PREFIX } from "./prefix.js";

/** @param {{ pathname: string }} url */
const pathOf = (url) => url.pathname.slice(PREFIX.length) || "/";
const read = () => ({ path: pathOf(location), query: new URLSearchParams(location.search) });

/** The current URL. */
export const place = signal(read());

/** @param {string} url @param {{ replace?: boolean }} [options] `replace`: no new entry in the browser's history */
export function navigate(url, { replace = false } = {}) {
  const path = place.value.path;
  history[replace ? "replaceState" : "pushState"](null, "", PREFIX + url);
  place.value = read();
  if (place.value.path !== path) scrollTo(0, 0);
}

/**
 * Changes parameters of the URL; null removes one.
 * @param {Record<string, string | null>} changes
 */
export function setQuery(changes) {
  const query = new URLSearchParams(place.value.query);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null || value === "") query.delete(name);
    else query.set(name, value);
  }
  const text = query.toString();
  navigate(place.value.path + (text ? `?${text}` : ""), { replace: true });
}

/** Handles the browser's history and clicks on links within the console. */
export function startNavigation() {
  addEventListener("popstate", () => (place.value = read()));
  addEventListener("click", (event) => {
    const link = event.target instanceof Element ? event.target.closest("a") : null;
    const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.button !== 0;
    if (!link || modified || event.defaultPrevented || link.target || link.download || link.origin !== location.origin) return;
    if (pathOf(link).startsWith("/api/")) return;
    event.preventDefault();
    navigate(pathOf(link) + link.search);
  });
}
