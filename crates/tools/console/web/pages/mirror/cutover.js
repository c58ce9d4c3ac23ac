// The checklist for the cutover of a mirror, and its command.

import { useEffect, useState } from "preact/hooks";
import { command } from "../../lib/command.js";
import { conditions } from "../../lib/cutover.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { path } from "../../lib/route.js";
import { Command } from "../../parts/command.js";
import { section } from "../../parts/page.js";
import { whenLoaded } from "../../parts/states.js";
import { causeList } from "./causes.js";

/** Each update sends requests to the source. */
const REFRESH_MS = 6000;
const FORBIDDEN = 403;
const MARKS = {
  met: { sign: "✓", label: "Fulfilled", style: "good" },
  waiting: { sign: "!", label: "Waiting", style: "warn" },
  unknown: { sign: "-", label: "Unknown", style: "quiet" },
  deferred: { sign: "-", label: "At the promotion", style: "quiet" },
};

/** @param {{ mirror: string }} properties */
export function Cutover({ mirror }) {
  const [isDenied, setDenied] = useState(false);
  const source = isDenied ? null : path("mirrors", mirror, "cutover");
  const data = /** @type {import("../../lib/data.js").Data<import("../../api").MirrorCutover>} */ (
    useOnce(source, REFRESH_MS)
  );
  useEffect(() => {
    if (data.failure?.status === FORBIDDEN) setDenied(true);
  }, [data.failure]);
  if (isDenied)
    return section(
      "Cutover",
      null,
      "Checking the conditions for the cutover requires the permission to alter the cluster.",
    );
  // An earlier result must not look like a current one.
  const current = data.failure || data.pending ? { ...data, value: null } : data;
  const isReady = current.value?.obstacles.length === 0;
  return section(
    "Cutover",
    [
      whenLoaded(current, ({ obstacles }) =>
        el("ul", { class: "problems causes", "aria-label": "Conditions" }, conditions(obstacles).map(item)),
      ),
      el("div", { class: "message" }, use(Command, { text: command("mirror", "promote", mirror) })),
    ],
    [
      isReady && el("strong", { class: "good" }, "No obstacle now. "),
      "The command checks all conditions, and then makes the topics writable. It cannot be undone.",
    ],
  );
}

/** @param {import("../../lib/cutover.js").Condition} condition */
function item({ text, state, obstacles }) {
  const { sign, label, style } = MARKS[state];
  return el(
    "li",
    { key: text },
    el("span", { class: `mark ${style}`, "aria-hidden": "true" }, sign),
    el("div", null, el("p", null, state === "waiting" ? el("strong", null, text) : text), causeList(obstacles)),
    el("span", { class: style }, label),
  );
}
