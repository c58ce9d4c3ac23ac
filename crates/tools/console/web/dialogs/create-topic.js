// Creates a topic.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Field, TextArea } from "../parts/field.js";

/** @param {string} text */
const numberOf = (text) => (text === "" ? null : Number(text));

export function CreateTopic() {
  const [topic, setTopic] = useState("");
  const [partitions, setPartitions] = useState("");
  const [replicas, setReplicas] = useState("");
  const [settings, setSettings] = useState("");
  const config = assignments(settings);
  const run = async () => {
    await send("POST", "/topics", {
      topic,
      partitions: numberOf(partitions),
      replicas: numberOf(replicas),
      config,
      dry_run: false,
    });
    navigate(path("topics", topic));
    return `Created ${topic}.`;
  };
  const words = [
    ...(partitions === "" ? [] : ["-p", partitions]),
    ...(replicas === "" ? [] : ["-r", replicas]),
    ...Object.entries(config).flatMap(([key, value]) => ["-c", `${key}=${value}`]),
  ];
  /** @type {import("../parts/field.js").InputProperties} */
  const number = { type: "number", min: 1, placeholder: "Default" };
  return use(Dialog, {
    title: "Create topic",
    action: "Create",
    ready: topic !== "",
    command: command("topic", "create", topic || "NAME", ...words),
    run,
    children: [
      use(Field, { label: "Name", value: topic, change: setTopic, input: { maxLength: 249 } }),
      el(
        "div",
        { class: "pair" },
        use(Field, { label: "Partitions", value: partitions, change: setPartitions, input: number }),
        use(Field, { label: "Replicas", value: replicas, change: setReplicas, input: number }),
      ),
      use(TextArea, {
        label: "Settings",
        value: settings,
        change: setSettings,
        placeholder: "retention.ms=604800000\ncleanup.policy=delete",
      }),
    ],
  });
}

/** Lines of the form KEY=VALUE. @param {string} text @returns {Record<string, string>} */
function assignments(text) {
  const lines = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
  return Object.fromEntries(lines.map((line) => [line.split("=")[0]?.trim() ?? "", line.split("=").slice(1).join("=").trim()]));
}
