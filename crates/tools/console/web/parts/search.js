// The search field: opens pages, topics and groups.

import { useEffect, useRef, useState } from "preact/hooks";
import { get } from "../lib/api.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path, withQuery } from "../lib/route.js";
import { Name } from "./text.js";

/** @typedef {{ name: string, kind: string, href: string }} Target */

/** @type {Target[]} */
const PAGES = [
  { name: "Overview", kind: "page", href: "/" },
  { name: "Topics", kind: "page", href: "/topics" },
  { name: "Schemas", kind: "page", href: "/schemas" },
  { name: "Groups", kind: "page", href: "/groups" },
  { name: "Transactions", kind: "page", href: "/transactions" },
  { name: "Mirrors", kind: "page", href: "/mirrors" },
  { name: "Connectors", kind: "page", href: "/connectors" },
  { name: "Events", kind: "page", href: "/events" },
  { name: "Latency", kind: "page", href: "/latency" },
  { name: "Nodes", kind: "page", href: "/nodes" },
  { name: "Metadata", kind: "page", href: "/metadata" },
  { name: "Access", kind: "page", href: "/access" },
  { name: "Configuration", kind: "page", href: "/configuration" },
];
const RESULTS_MAX = 8;
const DELAY_MS = 80;

export function focusSearch() {
  /** @type {HTMLInputElement | null} */ (document.querySelector("#search"))?.select();
}

export function Search() {
  const [text, setText] = useState("");
  const [open, setOpen] = useState(false);
  const [selected, setSelected] = useState(0);
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  const found = useTargets(text, open);
  const choose = (/** @type {Target | undefined} */ target) => {
    if (!target) return;
    setText("");
    setOpen(false);
    input.current?.blur();
    navigate(target.href);
  };
  const keys = (/** @type {KeyboardEvent} */ event) => {
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (step !== 0) setSelected(Math.min(Math.max(selected + step, 0), found.length - 1));
    else if (event.key === "Enter") choose(found[selected]);
    else if (event.key === "Escape") input.current?.blur();
    else return;
    event.preventDefault();
  };
  const shown = open && found.length > 0;
  return el(
    "div",
    { class: "search" },
    el("input", {
      id: "search",
      ref: input,
      role: "combobox",
      "aria-label": "Search or jump to",
      "aria-expanded": shown,
      "aria-controls": "search-results",
      "aria-activedescendant": shown ? `search-${selected}` : undefined,
      placeholder: "Search or jump to",
      autocomplete: "off",
      spellcheck: false,
      value: text,
      onFocus: () => setOpen(true),
      onBlur: () => setOpen(false),
      onKeyDown: keys,
      onInput: (event) => {
        setText(event.currentTarget.value);
        setSelected(0);
      },
    }),
    el("kbd", { "aria-hidden": "true" }, "/"),
    el(
      "ul",
      { id: "search-results", role: "listbox", "aria-label": "Results", hidden: !shown },
      found.map((target, index) =>
        el(
          "li",
          {
            key: target.href,
            id: `search-${index}`,
            role: "option",
            "aria-selected": index === selected,
            onMouseDown: (event) => {
              event.preventDefault();
              choose(target);
            },
          },
          use(Name, { name: target.name }),
          el("span", { class: "quiet" }, target.kind),
        ),
      ),
    ),
  );
}

/** Pages, topics and groups whose names contain the text. @param {string} text @param {boolean} open */
function useTargets(text, open) {
  const [objects, setObjects] = useState(/** @type {Target[]} */ ([]));
  useEffect(() => {
    if (!open) return;
    const controller = new AbortController();
    const timer = setTimeout(async () => {
      const query = (/** @type {string} */ list) => withQuery(list, { search: text, limit: RESULTS_MAX });
      const requests = [get(query("/topics"), controller.signal), get(query("/groups"), controller.signal)];
      const [topics, groups] = await Promise.allSettled(requests);
      if (controller.signal.aborted) return;
      const rows = (/** @type {PromiseSettledResult<any> | undefined} */ result) =>
        result?.status === "fulfilled" ? result.value.rows : [];
      setObjects([
        ...rows(topics).map((/** @type {import("../api").TopicRow} */ row) => target(row.topic, "topic", "topics")),
        ...rows(groups).map((/** @type {import("../api").GroupRow} */ row) => target(row.group, "group", "groups")),
      ]);
    }, DELAY_MS);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [text, open]);
  const wanted = text.trim().toLowerCase();
  const pages = PAGES.filter((page) => page.name.toLowerCase().startsWith(wanted));
  const matches = objects.filter((object) => object.name.toLowerCase().includes(wanted));
  return wanted === "" ? [...pages, ...matches.slice(0, RESULTS_MAX)] : [...matches, ...pages];
}

/** @param {string} name @param {string} kind @param {string} list @returns {Target} */
const target = (name, kind, list) => ({ name, kind, href: path(list, name) });
