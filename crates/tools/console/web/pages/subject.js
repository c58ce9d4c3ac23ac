// One subject: a version with its text and references, or its differences from another version.

import { useOnce } from "../lib/data.js";
import { el, use } from "../lib/element.js";
import { place, setQuery } from "../lib/location.js";
import { path, withQuery } from "../lib/route.js";
import { formatTitle, topicOf } from "../lib/schemas.js";
import { writable } from "../lib/session.js";
import { plural, UNKNOWN } from "../lib/units.js";
import { DeleteVersions, SetLevel } from "../dialogs/change-subject.js";
import { RegisterSchema } from "../dialogs/register-schema.js";
import { CopyButton } from "../parts/command.js";
import { openDialog } from "../parts/dialog.js";
import { Head, section } from "../parts/page.js";
import { Unchecked, whenLoaded } from "../parts/states.js";
import { Readable } from "../parts/text.js";
import { Differences } from "./subject/differences.js";

/** @typedef {import("../api").SubjectDetail} SubjectDetail */

const UPDATE_MS = 15_000;

/** @param {{ subject: string }} properties */
export function Subject({ subject }) {
  const { query } = place.value;
  const source = withQuery(path("subjects", subject), { version: query.get("version") });
  const data = /** @type {import("../lib/data.js").Data<SubjectDetail>} */ (useOnce(source, UPDATE_MS));
  const other = query.get("compare");
  return [
    use(Head, {
      title: subject,
      state: data.value && stateOf(data.value),
      children: data.value && actions(data.value, data.reload),
    }),
    whenLoaded(data, (detail) => [
      toolbar(detail, other),
      other === null ? version(detail) : use(Differences, { subject, versions: [Number(other), detail.version] }),
      use(Unchecked, { items: detail.unchecked }),
    ]),
  ];
}

/** @param {SubjectDetail} detail */
function stateOf({ subject, versions, level, has_own_level: own, mode }) {
  const topic = topicOf(subject);
  return [
    versions.length === 0 ? "All versions are deleted." : `${plural(versions.length, "version")}.`,
    level && ` Compatibility is ${level}${own ? "" : ", the default"}.`,
    mode && mode !== "READWRITE" && ` The mode is ${mode}.`,
    topic && [" For the topic ", el("a", { href: path("topics", topic) }, topic), "."],
  ];
}

/** @param {SubjectDetail} detail @param {() => void} saved */
function actions(detail, saved) {
  const register = () => openDialog(RegisterSchema, { detail, saved });
  if (!writable.value) return el("button", { onClick: register }, "Check schema");
  return [
    el("button", { onClick: () => openDialog(DeleteVersions, { detail, saved }) }, "Delete"),
    el("button", { onClick: () => openDialog(SetLevel, { detail, saved }) }, "Compatibility"),
    el("button", { class: "main", onClick: register }, "New version"),
  ];
}

/** @param {SubjectDetail} detail @param {string | null} other the version to compare with */
function toolbar({ versions, deleted_versions: deleted, version: shown, text }, other) {
  const all = [...versions, ...deleted].sort((a, b) => b - a);
  const option = (/** @type {string} */ label, /** @type {number} */ one) =>
    el("option", { key: one, value: String(one) }, `${label} ${one}${deleted.includes(one) ? " (deleted)" : ""}`);
  const choose = (/** @type {string} */ one) => setQuery({ version: one, compare: one === other ? null : other });
  return el(
    "div",
    { class: "toolbar" },
    el(
      "select",
      { "aria-label": "Version", value: String(shown), onChange: (event) => choose(event.currentTarget.value) },
      all.map((one) => option("Version", one)),
    ),
    all.length > 1 &&
      el(
        "select",
        {
          "aria-label": "Compare with",
          value: other ?? "",
          onChange: (event) => setQuery({ compare: event.currentTarget.value }),
        },
        el("option", { value: "" }, "No comparison"),
        all.filter((one) => one !== shown).map((one) => option("Compare with version", one)),
      ),
    use(CopyButton, { text, label: "Copy schema" }),
  );
}

/** @param {SubjectDetail} detail */
function version({ format, id, guid, text, references }) {
  const property = (/** @type {string} */ name, /** @type {string | number | null} */ value) =>
    el("div", null, el("dt", null, name), el("dd", null, value ?? UNKNOWN));
  return [
    el(
      "dl",
      { class: "properties of-schema" },
      property("Format", formatTitle(format)),
      property("ID", id),
      property("GUID", guid),
    ),
    el("pre", { class: "content schema", tabIndex: 0 }, use(Readable, { text })),
    references.length > 0 &&
      section(
        "References",
        el(
          "dl",
          { class: "headers references" },
          references.map(({ name, subject, version: number }) => [
            el("dt", { class: "code" }, use(Readable, { text: name })),
            el(
              "dd",
              null,
              el(
                "a",
                { href: withQuery(path("schemas", subject), { version: number }) },
                `${subject}, version ${number}`,
              ),
            ),
          ]),
        ),
      ),
  ];
}
