// The problems of the cluster. An outage has a panel with its cause, its start, its consequences and the remedy.

import { el, use } from "../lib/element.js";
import { path } from "../lib/route.js";
import { recent } from "../lib/time.js";
import { count } from "../lib/units.js";
import { Command } from "./command.js";
import { WithManualLinks } from "./text.js";

/** @typedef {import("../api").Problem} Problem */

/** @param {{ problems: Problem[] }} properties */
export function Problems({ problems }) {
  /** @type {Problem[][]} */
  const groups = [];
  for (const problem of problems) {
    if (problem.is_consequence) groups.at(-1)?.push(problem);
    else groups.push([problem]);
  }
  const isOutage = (/** @type {Problem[]} */ group) => group.some((problem) => problem.is_outage);
  const hints = groups.filter((group) => !isOutage(group)).flat();
  return [
    groups.filter(isOutage).map(([cause, ...consequences]) => cause && outage(cause, consequences)),
    hints.length > 0 && el("ul", { class: "problems", "aria-label": "Problems" }, hints.map(hint)),
  ];
}

/** The first cause of an outage, for the other pages. @param {{ problems: Problem[] }} properties */
export function OutageLine({ problems }) {
  const cause = problems.find((problem) => problem.is_outage && problem.severity === "bad");
  return (
    cause &&
    el(
      "p",
      { class: "outage line bad" },
      el("strong", null, cause.text),
      " ",
      el("a", { href: "/" }, "Show the outage"),
    )
  );
}

/** @param {Problem} cause @param {Problem[]} consequences */
function outage(cause, consequences) {
  const isBad = [cause, ...consequences].some((problem) => problem.severity === "bad");
  const since = cause.since_ms === null ? "" : ` since ${recent(cause.since_ms).replace(/\.\d+$/, "")}`;
  return el(
    "section",
    { key: cause.text, class: `outage ${isBad ? "bad" : "warn"}`, "aria-label": isBad ? "Outage" : "Degraded" },
    el("p", { class: "since" }, `${isBad ? "Outage" : "Degraded"}${since}`),
    el("div", { role: "alert" }, el("h2", null, cause.text)),
    topicsOf(cause),
    consequences.length > 0 &&
      el(
        "ul",
        { "aria-label": "Consequences" },
        consequences.map((problem) => el("li", { key: problem.text }, problem.text, topicsOf(problem))),
      ),
    el(
      "p",
      null,
      use(WithManualLinks, { text: cause.remedy ?? "" }),
      " ",
      cause.page && el("a", { href: cause.page }, "Show details"),
    ),
    cause.command && use(Command, { text: cause.command }),
  );
}

/** @param {Problem} problem */
function topicsOf({ topics, topic_count: total }) {
  if (topics.length === 0) return null;
  const links = topics.map((name, index) => [index > 0 && ", ", el("a", { href: path("topics", name) }, name)]);
  return el(
    "p",
    { class: "affected" },
    "Topics: ",
    links,
    total > topics.length && ` and ${count(total - topics.length)} more`,
  );
}

/** @param {Problem} problem */
function hint({ severity, text, page, command, remedy }) {
  return el(
    "li",
    { key: text },
    el(
      "span",
      { class: `mark ${severity}`, role: "img", "aria-label": severity === "bad" ? "Urgent" : "Warning" },
      "!",
    ),
    el(
      "div",
      null,
      el("p", null, use(WithManualLinks, { text })),
      remedy && el("p", { class: "quiet" }, use(WithManualLinks, { text: remedy })),
      command && use(Command, { text: command }),
    ),
    page && el("a", { href: page }, "Show details"),
  );
}
