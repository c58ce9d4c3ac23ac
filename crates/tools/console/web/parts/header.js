// The header: search, state of the data, time zone, help and user.

import { useEffect, useState } from "preact/hooks";
import { lastContact } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { bindKeys } from "../lib/keys.js";
import { logout, session } from "../lib/session.js";
import { seconds, utc, zone } from "../lib/time.js";
import { expired } from "../lib/units.js";
import { openDialog } from "./dialog.js";
import { Help } from "./help.js";
import { Logo } from "./logo.js";
import { menuOpen } from "./navigation.js";
import { focusSearch, Search } from "./search.js";

/** Times without a sign of life after which values are marked as old, and after which rates are unknown. */
const STALE_MS = 5000;
const EXPIRED_MS = 60_000;

export function Header() {
  useEffect(() => bindKeys({ search: focusSearch, help: () => openDialog(Help, {}) }), []);
  const user = session.value?.user;
  return el(
    "header",
    { class: "header" },
    el(
      "button",
      {
        class: "menu",
        "aria-expanded": menuOpen.value,
        "aria-controls": "navigation",
        onClick: () => (menuOpen.value = !menuOpen.value),
      },
      "Menu",
    ),
    el("a", { class: "home", href: "/", "aria-label": "Overview of the cluster" }, use(Logo, {}), el("span", null, "Chronik")),
    use(Search, {}),
    el("span", { class: "grow" }),
    use(Contact, {}),
    el(
      "button",
      { class: "link quiet wide", title: "Switch between local time and UTC", onClick: () => (utc.value = !utc.value) },
      zone(),
    ),
    el("button", { class: "link quiet wide", onClick: () => openDialog(Help, {}) }, "Help"),
    user && el("button", { class: "link quiet", title: "Log out", onClick: logout }, user),
  );
}

/** States whether the page shows current data. */
function Contact() {
  const [stale, setStale] = useState(false);
  const last = lastContact.value;
  useEffect(() => {
    setStale(false);
    expired.value = false;
    if (last === null) return;
    const timers = [setTimeout(() => setStale(true), STALE_MS), setTimeout(() => (expired.value = true), EXPIRED_MS)];
    return () => timers.forEach(clearTimeout);
  }, [last]);
  useEffect(() => {
    document.body.classList.toggle("stale", stale);
  }, [stale]);
  if (last === null) return null;
  return el(
    "span",
    { class: stale ? "contact warn" : "contact", role: "status" },
    stale ? `No data since ${seconds(last)}` : "Live",
  );
}
