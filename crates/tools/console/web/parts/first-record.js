// Instructions for the first record, with commands and code for this cluster.

import { useState } from "preact/hooks";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { session } from "../lib/session.js";
import { CopyButton } from "./command.js";
import { SAMPLES } from "./samples.js";

/** @param {{ topic: string | null }} properties null: the cluster has no topic yet */
export function FirstRecord({ topic }) {
  const [chosen, setChosen] = useState("Command line");
  const name = topic ?? "greetings";
  const address = session.value?.bootstrap ?? "127.0.0.1:9092";
  const create = topic === null ? `${command("topic", "create", name)}\n` : "";
  /** @type {Record<string, string>} */
  const samples = { "Command line": create + command("produce", name, "hello") };
  for (const [language, sample] of Object.entries(SAMPLES)) samples[language] = sample(address, name);
  const text = samples[chosen] ?? "";
  return el(
    "section",
    { "aria-label": "First record" },
    el("h2", null, topic === null ? "Produce the first record" : `Produce the first record of ${topic}`),
    el("p", null, "Any Kafka client works. This code writes one record to this cluster:"),
    el(
      "div",
      { class: "toolbar languages", role: "group", "aria-label": "Language" },
      Object.keys(samples).map((language) =>
        el("button", { key: language, "aria-pressed": language === chosen, onClick: () => setChosen(language) }, language),
      ),
      el("span", { class: "grow" }),
      use(CopyButton, { text, label: "Copy" }),
    ),
    el("pre", { class: "sample", tabIndex: 0 }, text),
    el("p", { class: "message waiting", role: "status" }, "Waiting for the first record"),
  );
}
