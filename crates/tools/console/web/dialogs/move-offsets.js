// Moves the offsets of a group, with a preview.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { isShare } from "../lib/group.js";
import { path } from "../lib/route.js";
import { parseTime } from "../lib/time.js";
import { count, plural } from "../lib/units.js";
import { Dialog } from "../parts/dialog.js";
import { useDryRun } from "../parts/dry-run.js";
import { Field, Select } from "../parts/field.js";
import { FailureMessage } from "../parts/states.js";

/** @typedef {import("../api").Moves} Moves */

const ROWS_MAX = 100;

/** The position in the form of the API; null if it is not valid. @param {string} text */
export function seekPosition(text) {
  if (/^(start|end|[+-]?\d+)$/.test(text)) return text;
  const time = parseTime(text);
  return time === null ? null : `@${time}`;
}

/** @param {{ detail: import("../api").GroupDetail }} properties */
export function MoveOffsets({ detail }) {
  const { group, topics, members, partitions } = detail;
  const [to, setTo] = useState("");
  const [topic, setTopic] = useState("");
  const [partition, setPartition] = useState("");
  const position = seekPosition(to.trim());
  const address = `${path("groups", group)}/seek`;
  const body = { topic: topic || null, partition: partition === "" ? null : Number(partition), to: position };
  const { value, failure } = useDryRun("POST", address, position === null ? null : body);
  const moves = /** @type {Moves | null} */ (value)?.moves ?? [];
  const changed = moves.filter((move) => move.difference !== 0).length;
  const run = async () => {
    await send("POST", address, body);
    return `Moved group ${group} in ${plural(changed, "partition")}.`;
  };
  return use(Dialog, {
    title: `Move offsets of ${group}`,
    action: "Move offsets",
    wide: true,
    ready: changed > 0 && failure === null,
    command: command(
      "group",
      "seek",
      group,
      "--to",
      to || "POSITION",
      ...(topic === "" ? [] : ["--topic", partition === "" ? topic : `${topic}:${partition}`]),
    ),
    run,
    children: [
      isShare(detail) && el("p", null, "The group delivers all records from the new start offsets on, also those that it has completed."),
      members.length > 0 &&
        el(
          "p",
          { class: "warn" },
          `The group has ${plural(members.length, "member")}. Stop all consumers first; only the offsets of a group without members can be moved.`,
        ),
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "New position", value: to, change: setTo, hint: "start, end, offset, +10, -10, 15m or 14:05" }),
        el(
          "div",
          { class: "pair" },
          choice(
            "Topic",
            topic,
            topics.map((row) => row.topic),
            (name) => {
              setTopic(name);
              setPartition("");
            },
          ),
          topic !== "" &&
            choice(
              "Partition",
              partition,
              partitions.filter((row) => row.topic === topic).map((row) => String(row.partition)),
              setPartition,
            ),
        ),
      ),
      failure ? use(FailureMessage, { failure }) : preview(moves),
    ],
  });
}

/** @param {string} label @param {string} value @param {string[]} values @param {(value: string) => void} change */
function choice(label, value, values, change) {
  return use(Select, { label, value, options: [["", "All"], ...values.map((one) => [one, one])], change });
}

/** @param {Moves["moves"]} moves */
function preview(moves) {
  const effect = (/** @type {number | null} */ difference) => {
    if (difference === null) return "new";
    if (difference === 0) return "unchanged";
    return difference > 0 ? `${count(difference)} skipped` : `${count(-difference)} repeated`;
  };
  return el(
    "div",
    { class: "preview", tabIndex: 0, role: "group", "aria-label": "Preview" },
    el(
      "table",
      null,
      el(
        "thead",
        null,
        el(
          "tr",
          null,
          ["PARTITION", "OLD", "NEW", "EFFECT"].map((title, index) => el("th", { class: index > 0 ? "number" : undefined }, title)),
        ),
      ),
      el(
        "tbody",
        null,
        moves
          .slice(0, ROWS_MAX)
          .map((move) =>
            el(
              "tr",
              { key: `${move.topic}-${move.partition}` },
              el("td", null, `${move.topic}-${move.partition}`),
              el("td", { class: "number" }, count(move.old)),
              el("td", { class: "number" }, count(move.new)),
              el("td", { class: "number" }, effect(move.difference)),
            ),
          ),
      ),
    ),
    moves.length > ROWS_MAX && el("p", { class: "quiet" }, `and ${count(moves.length - ROWS_MAX)} more partitions`),
  );
}
