// Deletes the offsets of a group in one topic.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { isShare, offsetsName } from "../lib/group.js";
import { path } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select } from "../parts/field.js";

/** @param {{ detail: import("../api").GroupDetail }} properties */
export function DeleteOffsets({ detail }) {
  const { group, topics, members } = detail;
  const [topic, setTopic] = useState(topics[0]?.topic ?? "");
  const [name, setName] = useState("");
  const run = async () => {
    await send("DELETE", path("groups", group, "topics", topic));
    return `Deleted the ${offsetsName(detail)} of group ${group} for ${topic}.`;
  };
  const condition = isShare(detail) ? "Stop all members first." : "Stop the members that read the topic first.";
  return use(Dialog, {
    title: `Delete offsets of ${group}`,
    action: "Delete offsets",
    danger: true,
    ready: name === topic,
    command: command("group", "forget", group, "--topic", topic),
    run,
    children: [
      el(
        "p",
        null,
        `This deletes the ${offsetsName(detail)} of one topic. The group then reads it as a new group does.`,
      ),
      members.length > 0 && el("p", { class: "warn" }, `The group has members. ${condition}`),
      use(Select, {
        label: "Topic",
        value: topic,
        options: topics.map((row) => [row.topic, row.topic]),
        change: setTopic,
      }),
      use(Field, { label: "Type the name of the topic to delete the offsets", value: name, change: setName }),
    ],
  });
}
