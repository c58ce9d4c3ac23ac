// A diagnosis: reasons with their evidence, and commands that help.

import { el, use } from "../lib/element.js";
import { Command } from "./command.js";
import { section } from "./page.js";

/** @param {{ findings: import("../api").Finding[] }} properties */
export function Diagnosis({ findings }) {
  return findings.length === 0 ? null : section("Diagnosis", findingList(findings));
}

/** @param {import("../api").Finding[]} findings */
export function findingList(findings) {
  return el(
    "ul",
    { class: "problems" },
    findings.map(({ text, evidence, command }) =>
      el(
        "li",
        { key: text },
        el("span", { class: "mark warn", "aria-hidden": "true" }, "!"),
        el(
          "div",
          null,
          el("p", null, text),
          evidence && el("p", { class: "quiet" }, evidence),
          command && use(Command, { text: command }),
        ),
      ),
    ),
  );
}
