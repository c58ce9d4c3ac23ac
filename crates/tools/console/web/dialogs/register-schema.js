// Checks a pasted schema against a subject, and registers it as the next version.

import { useState } from "preact/hooks";
import { send } from "../lib/api.js";
import { command } from "../lib/command.js";
import { el, use } from "../lib/element.js";
import { navigate } from "../lib/location.js";
import { path } from "../lib/route.js";
import { FORMATS, parseReferences, referenceText } from "../lib/schemas.js";
import { writable } from "../lib/session.js";
import { Dialog } from "../parts/dialog.js";
import { Field, Select, TextArea } from "../parts/field.js";
import { verdict } from "../parts/incompatibilities.js";

/** @typedef {import("../api").SchemaCheck} SchemaCheck */

/** @type {Record<string, string>} */
const FILES = { AVRO: "schema.avsc", PROTOBUF: "schema.proto", JSON: "schema.json" };

/** @param {{ detail: import("../api").SubjectDetail | null, saved?: () => void }} properties `detail`: the version to start from */
export function RegisterSchema({ detail, saved }) {
  const [subject, setSubject] = useState(detail?.subject ?? "");
  const [format, setFormat] = useState(detail?.format ?? "AVRO");
  const [text, setText] = useState(detail?.text ?? "");
  const [references, setReferences] = useState(detail?.references.map(referenceText).join("\n") ?? "");
  const [checked, setChecked] = useState(/** @type {{ input: string, result: SchemaCheck } | null} */ (null));
  const input = JSON.stringify([subject, format, text, references]);
  const result = checked?.input === input ? checked.result : null;
  // A version is created only by a second click, after a check of the same input.
  const registers = writable.value && result !== null && result.is_compatible && result.version === null;
  const run = async () => {
    const body = { format, text, references: parseReferences(references) };
    if (!registers) {
      setChecked({ input, result: await send("POST", path("subjects", subject, "check"), body) });
      return null;
    }
    const { id } = /** @type {import("../api").RegisteredSchema} */ (
      await send("POST", path("subjects", subject, "versions"), body)
    );
    navigate(path("schemas", subject));
    saved?.();
    return `Registered schema ${id} in ${subject}.`;
  };
  const options = references.split("\n").flatMap((line) => (line.trim() ? ["--reference", line.trim()] : []));
  return use(Dialog, {
    title: !writable.value ? "Check schema" : detail ? "New version" : "Register schema",
    action: registers ? "Register" : "Check",
    wide: true,
    ready: subject !== "" && text.trim() !== "",
    command: command(
      "schema",
      registers ? "register" : "check",
      subject || "SUBJECT",
      FILES[format] ?? "FILE",
      "--type",
      format.toLowerCase(),
      ...options,
    ),
    run,
    children: [
      el(
        "div",
        { class: "pair" },
        use(Field, {
          label: "Subject",
          value: subject,
          change: setSubject,
          input: { placeholder: "orders-value", disabled: detail !== null },
        }),
        use(Select, { label: "Format", value: format, options: FORMATS, change: setFormat }),
      ),
      use(TextArea, { label: "Schema", value: text, change: setText, rows: 12 }),
      use(TextArea, {
        label: "References",
        value: references,
        change: setReferences,
        rows: 2,
        placeholder: "NAME=SUBJECT:VERSION, one on each line",
      }),
      result && verdict(sentenceOf(result), result.reasons),
    ],
  });
}

/** @param {SchemaCheck} result */
function sentenceOf({ is_compatible: compatible, version }) {
  if (version !== null) return `The subject already has this schema, as version ${version}.`;
  return compatible ? "The schema can be the next version." : "The schema cannot be the next version.";
}
