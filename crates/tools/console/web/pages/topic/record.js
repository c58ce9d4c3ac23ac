// One record with its whole contents.

import { useMemo, useState } from "preact/hooks";
import { BASE } from "../../lib/api.js";
import { PREFIX } from "../../lib/prefix.js";
import { command } from "../../lib/command.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { formatWords } from "../../lib/formats.js";
import { isShortened } from "../../lib/records.js";
import { path, withQuery } from "../../lib/route.js";
import { formatTitle } from "../../lib/schemas.js";
import { writable } from "../../lib/session.js";
import { bytes, plural } from "../../lib/units.js";
import { DeleteKey } from "../../dialogs/delete-key.js";
import { Produce } from "../../dialogs/produce.js";
import { CopyButton } from "../../parts/command.js";
import { formsOf, Preview, WholeContent } from "../../parts/content.js";
import { openDialog } from "../../parts/dialog.js";
import { FailureMessage } from "../../parts/states.js";

/** @typedef {import("../../api").RecordRow} RecordRow */
/** @typedef {import("../../parts/content.js").Form} Form */
/** @typedef {import("../../lib/formats.js").Formats} Formats */

/** @param {{ topic: string, row: RecordRow, formats: Formats }} properties */
export function Record({ topic, row, formats }) {
  const address = path("topics", topic, "records", row.partition, row.offset);
  const whole = /** @type {import("../../lib/data.js").Data<RecordRow>} */ (useOnce(isShortened(row) ? withQuery(address, formats) : null));
  const record = whole.value ?? row;
  const { key, value, headers } = record;
  const forms = useMemo(() => (value ? formsOf(value) : []), [value]);
  const [chosen, setChosen] = useState(/** @type {Form | null} */ (null));
  const form = chosen && forms.includes(chosen) ? chosen : forms[0];
  return el(
    "div",
    { class: "record" },
    el(
      "div",
      { class: "toolbar" },
      forms.map((name) => el("button", { key: name, "aria-pressed": name === form, onClick: () => setChosen(name) }, name)),
      el("span", { class: "quiet" }, `${bytes(row.size)}, ${plural(headers.length, "header")}`),
      el("span", { class: "grow" }),
      use(Actions, { topic, record, address, formats }),
    ),
    headers.length > 0 &&
      el(
        "dl",
        { class: "headers code" },
        headers.map((header) => [
          el("dt", null, use(Preview, { content: header.key })),
          el("dd", null, use(Preview, { content: header.value })),
        ]),
      ),
    key &&
      (key.size > 24 || key.schema || key.formatted) &&
      el("dl", { class: "headers code" }, el("dt", null, "key"), el("dd", null, use(Preview, { content: key }))),
    decoding("key", key),
    decoding("value", value),
    value && form
      ? use(WholeContent, { content: value, form })
      : el("p", { class: "quiet" }, "The value is null: compaction deletes older records with this key."),
    value?.shortened &&
      el(
        "p",
        { class: "quiet" },
        `The first part of ${bytes(value.size)}. `,
        el("a", { href: `${BASE}${address}?download=value`, download: "" }, "Download the value"),
      ),
    whole.failure && use(FailureMessage, { failure: whole.failure, retry: whole.reload }),
  );
}

/** The schema of a key or value, or the reason why its bytes are shown. @param {string} name @param {RecordRow["key"]} content */
function decoding(name, content) {
  const misfit = content?.formatted?.error;
  if (misfit) return el("p", { class: "decoding quiet" }, `The ${name} is not decoded: ${misfit}`);
  if (!content?.schema) return null;
  const { id, format, shortened, error } = content.schema;
  const result = format === null ? `is not decoded: ${error}` : `is ${formatTitle(format)} with schema ${id}`;
  return el("p", { class: "decoding quiet" }, `The ${name} ${result}${shortened ? "; only the start is shown" : ""}`);
}

/** @param {{ topic: string, record: RecordRow, address: string, formats: Formats }} properties */
function Actions({ topic, record, address, formats }) {
  const { partition, offset, key, value } = record;
  const page = withQuery(path("topics", topic, partition, offset), formats);
  const isKeyWhole = key && !key.shortened && !key.schema?.shortened;
  const keyText = isKeyWhole && (key.formatted ? key.formatted.text : (key.schema?.json ?? key.payload ?? key.text));
  const sameKey = keyText ? withQuery(path("topics", topic, "messages"), { at: `key:${keyText}`, ...formats }) : null;
  const decodeWords = [...formatWords(formats), ...(value?.msgpack && !formats.value_format ? ["--decode", "msgpack"] : [])];
  return el(
    "div",
    { class: "links" },
    sameKey && el("a", { href: sameKey }, "Records with this key"),
    writable.value && el("button", { class: "link", onClick: () => openDialog(Produce, { topic, record }) }, "Produce again"),
    writable.value &&
      key &&
      value &&
      el("button", { class: "link", onClick: () => openDialog(DeleteKey, { topic, record, keyText: keyText || null }) }, "Delete key"),
    value && el("a", { href: `${BASE}${address}?download=value`, download: "" }, "Download"),
    use(CopyButton, { link: true, label: "Copy link", text: location.origin + PREFIX + page }),
    use(CopyButton, {
      link: true,
      label: "Copy command",
      text: command("consume", topic, "-p", partition, "--from", offset, "-n", 1, ...decodeWords),
    }),
  );
}
