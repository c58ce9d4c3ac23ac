// Reasons why a copy has stopped or a cutover waits, with their remedies.

import { el, use } from "../../lib/element.js";
import { count } from "../../lib/units.js";
import { Readable, Sentence } from "../../parts/text.js";

/** Further causes are collapsed. */
const VISIBLE = 3;

/** Shows a remedy once, after the adjacent causes that have it. @param {import("../../api").MirrorCause[]} causes */
export function causeList(causes) {
  const [first, rest] = [causes.slice(0, VISIBLE), causes.slice(VISIBLE)];
  return [
    lines(first),
    rest.length > 0 && el("details", null, el("summary", null, `${count(rest.length)} more`), lines(rest)),
  ];
}

/** @param {import("../../api").MirrorCause[]} causes */
function lines(causes) {
  return causes.map(({ topic, partition, text, remedy }, index) => [
    el(
      "p",
      null,
      topic !== null && el("code", null, partition === null ? `${topic}: ` : `${topic}-${partition}: `),
      use(Readable, { text }),
    ),
    remedy !== causes[index + 1]?.remedy && el("p", { class: "quiet" }, use(Sentence, { text: remedy })),
  ]);
}
