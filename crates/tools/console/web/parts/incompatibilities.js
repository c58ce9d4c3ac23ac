// The result of a compatibility check: one sentence, and each reason with the path of its field.

import { el, use } from "../lib/element.js";
import { Readable } from "./text.js";

/** @param {string} sentence @param {import("../api").Incompatibility[]} reasons */
export function verdict(sentence, reasons) {
  return el(
    "div",
    { class: "verdict", role: "status" },
    el("p", { class: reasons.length > 0 ? "bad" : "good" }, sentence),
    reasons.length > 0 &&
      el(
        "ul",
        null,
        reasons.map(({ path, reason, error_type: type }) =>
          el(
            "li",
            { title: type },
            path && [el("code", null, use(Readable, { text: path })), ": "],
            use(Readable, { text: reason }),
          ),
        ),
      ),
  );
}
