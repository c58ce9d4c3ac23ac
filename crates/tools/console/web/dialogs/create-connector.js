// Creates a connector from a pasted text or a chosen file.

import { useState } from "preact/hooks";
import { outcomeText, pageOf, useConnectorCommand } from "../lib/connectors.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select, TextArea } from "../parts/field.js";
import { Sentence } from "../parts/text.js";
import { Differences, refusal, usePlan } from "./connector/plan.js";
import { Plugins } from "./connector/plugins.js";

/** The limit of the node. */
const FILE_BYTES_MAX = 1 << 20;
const EXAMPLE = "name=orders-file\nconnector.class=FileStreamSink\ntopics=orders\nfile=/tmp/orders.txt";

/** @param {{ clusters: string[] }} properties */
export function CreateConnector({ clusters }) {
  const [cluster, setCluster] = useState(clusters[0] ?? "");
  const [text, setText] = useState("");
  const [fileName, setFileName] = useState("FILE");
  const [nameText, setNameText] = useState("");
  const name = nameText.trim() || null;

  const { plan, invalidKeys, submit, progress } = usePlan("POST", path("connect", cluster, "connectors"), {
    file: text,
    name,
  });
  const run = async () => {
    const change = await submit();
    if (!change) return null;
    const created = change.connector?.name ?? change.differences.find(({ key }) => key === "name")?.new ?? "";
    navigate(pageOf({ cluster, name: created }));
    return `Created ${created}. ${outcomeText(change)}`;
  };
  const load = (/** @type {string} */ chosen, /** @type {string} */ content) => {
    setFileName(chosen);
    setText(content);
  };

  const command = useConnectorCommand(cluster);
  const options = clusters.map((one) => [one, one]);
  const isEmpty = text.trim() === "";
  return use(Dialog, {
    title: "Create connector",
    action: plan ? "Create" : "Check",
    wide: true,
    ready: !isEmpty,
    command: command("connector", "create", fileName, ...(name ? ["--name", name] : [])),
    run,
    children: [
      el(
        "div",
        { class: "pair" },
        clusters.length > 1 && use(Select, { label: "Cluster", value: cluster, options, change: setCluster }),
        use(Field, {
          label: "Name",
          value: nameText,
          change: setNameText,
          input: { placeholder: "As in the configuration" },
        }),
      ),
      use(FilePicker, { load }),
      use(TextArea, {
        label: "Configuration, as JSON or properties",
        value: text,
        change: setText,
        rows: 8,
        placeholder: EXAMPLE,
      }),
      refusal(invalidKeys),
      invalidKeys.size > 0 && reasons(invalidKeys),
      use(Plugins, { key: cluster, cluster, start: isEmpty ? setText : null }),
      plan && use(Differences, { plan }),
      progress,
    ],
  });
}

/** @param {Map<string, string>} invalidKeys */
function reasons(invalidKeys) {
  const all = [...invalidKeys].map(([key, text]) => [
    el("dt", { class: "code" }, key),
    el("dd", null, use(Sentence, { text })),
  ]);
  return el("dl", { class: "headers keys" }, all);
}

/** @param {{ load: (name: string, text: string) => void }} properties */
function FilePicker({ load }) {
  const [problem, setProblem] = useState("");
  const choose = async (/** @type {File | undefined} */ file) => {
    setProblem("");
    if (!file) return;
    if (file.size > FILE_BYTES_MAX) return setProblem(`${file.name} is larger than 1 MiB, the limit for a connector.`);
    try {
      // A lenient decoder would change a password in another encoding without a sign.
      load(file.name, new TextDecoder("utf-8", { fatal: true }).decode(await file.arrayBuffer()));
    } catch {
      setProblem(`${file.name} cannot be read as UTF-8. Paste its text instead.`);
    }
  };
  const picker = el("input", { type: "file", onChange: (event) => choose(event.currentTarget.files?.[0]) });
  return [
    el("label", { class: "field" }, el("span", null, "File"), picker),
    problem && el("p", { class: "bad", role: "alert" }, problem),
  ];
}
