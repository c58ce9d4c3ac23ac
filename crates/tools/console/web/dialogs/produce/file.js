// A file whose rows, lines or values become records.

import { useState } from "preact/hooks";
import { el, use } from "../../lib/element.js";
import { Consequences } from "../../parts/dry-run.js";
import { Field, Select } from "../../parts/field.js";
import { Readable } from "../../parts/text.js";

/** A request has at most 2 MB, and Base64 adds a third. */
const BYTES_MAX = 1 << 20;
const INPUTS = [
  ["csv", "CSV: each row below the header"],
  ["json", "JSON: each element of an array, or each value"],
  ["jsonl", "JSON Lines"],
  ["lines", "Text: each line"],
  ["whole", "The whole file is one record"],
];
const DECIMAL_MARKS = [
  ["", "Detected"],
  ["point", "Point, as in 1,234.5"],
  ["comma", "Comma, as in 1.234,5"],
];
/** @type {Record<string, string | undefined>} */
const BY_EXTENSION = {
  csv: "csv",
  tsv: "csv",
  json: "json",
  jsonl: "jsonl",
  ndjson: "jsonl",
  txt: "lines",
  log: "lines",
};

/** @typedef {{ name: string, base64: string | null, fault: string | null }} Chosen */

/** `fields` are for the request, and `words` for the equivalent command. */
export function useFile() {
  const [chosen, setChosen] = useState(/** @type {Chosen | null} */ (null));
  const [input, setInput] = useState("whole");
  const [keyText, setKeyText] = useState("");
  const [encodingText, setEncodingText] = useState("");
  const [markText, setMarkText] = useState("");
  const [skipText, setSkipText] = useState("");

  const choose = async (/** @type {File | undefined} */ file) => {
    setInput(BY_EXTENSION[file?.name.split(".").pop()?.toLowerCase() ?? ""] ?? "whole");
    setChosen(file ? await read(file) : null);
  };
  const keyField = chosen && input !== "lines" && keyText !== "" ? keyText : null;
  const encoding = input === "csv" && encodingText !== "" ? encodingText : null;
  const mark = input === "csv" && markText !== "" ? markText : null;
  const skip = (input === "csv" ? skipText.split(",") : []).map((name) => name.trim()).filter((name) => name !== "");

  const picker = el("input", { type: "file", onChange: (event) => choose(event.currentTarget.files?.[0]) });
  const options = [
    use(Select, { label: "Records", value: input, options: INPUTS, change: setInput }),
    input !== "lines" &&
      use(Field, {
        label: "Column or field of the key",
        value: keyText,
        change: setKeyText,
        input: { class: "code", placeholder: "id" },
      }),
    input === "csv" &&
      use(Field, {
        label: "Character encoding",
        value: encodingText,
        change: setEncodingText,
        input: { placeholder: "UTF-8" },
      }),
    input === "csv" &&
      use(Select, { label: "Decimal mark", value: markText, options: DECIMAL_MARKS, change: setMarkText }),
    input === "csv" &&
      use(Field, {
        label: "Skipped columns",
        value: skipText,
        change: setSkipText,
        input: { class: "code", placeholder: "index, note" },
      }),
  ];
  return {
    isChosen: chosen !== null,
    hasKeys: keyField !== null,
    fields:
      chosen === null || chosen.base64 === null
        ? null
        : { base64: chosen.base64, input, encoding, decimal_mark: mark, skip, key_field: keyField },
    words: [
      ...["--file", chosen?.name ?? "", "--input", input],
      ...(keyField === null ? [] : ["--key-from", `.[${JSON.stringify(keyField)}]`]),
      ...(encoding === null ? [] : ["--encoding", encoding]),
      ...(mark === null ? [] : ["--decimal-mark", mark]),
      ...skip.flatMap((name) => ["--skip", name]),
    ],
    controls: [
      el("label", { class: "field" }, el("span", null, "File"), picker),
      chosen?.fault && el("p", { class: "warn" }, chosen.fault),
      chosen && options,
    ],
  };
}

/** @param {File} file @returns {Promise<Chosen>} */
function read(file) {
  const { name, size } = file;
  if (size > BYTES_MAX)
    return Promise.resolve({
      name,
      base64: null,
      fault: "The console loads files of up to 1 MiB. The command below has no limit.",
    });

  return new Promise((resolve) => {
    const reader = new FileReader();
    reader.onload = () => resolve({ name, base64: String(reader.result).split(";base64,")[1] ?? "", fault: null });
    reader.onerror = () => resolve({ name, base64: null, fault: "The browser cannot read the file." });
    reader.readAsDataURL(file);
  });
}

/** @param {import("../../parts/dry-run.js").DryRun<import("../../api").Loaded>} properties */
export function FilePreview({ value, failure }) {
  const lines = value?.preview.map((text) => el("div", null, use(Readable, { text }))) ?? [];
  return [use(Consequences, { value, failure }), lines.length > 0 && el("div", { class: "first-records code" }, lines)];
}
