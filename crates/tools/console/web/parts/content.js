// Contents of records: exact, and never interpreted as HTML.

import { el, use } from "../lib/element.js";
import { contentBytes, hexDump } from "../lib/hex.js";
import { formatJson } from "../lib/json.js";
import { Readable } from "./text.js";

/** @typedef {import("../api").Content} Content */
/** @typedef {"Decoded" | "Payload" | "JSON" | "MsgPack" | "Text" | "Hex"} Form */

const PREVIEW_MAX = 300;
/** More tokens are shown without colours, because each one is an element. */
const COLOURED_MAX = 20_000;

/** A content in one line. @param {{ content: Content | null }} properties */
export function Preview({ content }) {
  if (content === null) return el("span", { class: "quiet" }, "null");
  const text = lineOf(content);
  if (text === null) {
    const codes = Array.from(contentBytes(content).subarray(0, 64), (byte) => byte.toString(16).padStart(2, "0"));
    const error = (content.formatted ?? content.schema)?.error;
    return el("span", { class: "quiet", title: error ? `Not decoded: ${error}` : "No valid UTF-8" }, codes.join(" "));
  }
  return text === ""
    ? el("span", { class: "quiet" }, "(empty)")
    : use(Readable, { text: text.slice(0, PREVIEW_MAX).replaceAll("\n", " ") });
}

/** The text that says most about a content; null if only its bytes can be shown. @param {Content} content */
function lineOf({ formatted, schema, payload, text, msgpack }) {
  if (formatted) return formatted.text;
  return schema ? schema.json : (payload ?? text ?? msgpack);
}

/** The forms in which a content can be shown; the best one first. @param {Content} content @returns {Form[]} */
export function formsOf(content) {
  if (content.schema?.json || typeof content.formatted?.text === "string") return ["Decoded", "Hex"];
  if (content.payload !== null) return ["Payload", "JSON", "Text", "Hex"];
  if (content.schema && content.text !== null) return ["Hex", "Text"];
  if (content.text === null) return content.msgpack === null ? ["Hex"] : ["MsgPack", "Hex"];
  return formatJson(content.text) ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
}

/** @param {{ content: Content, form: Form }} properties */
export function WholeContent({ content, form }) {
  if (form === "Hex") return el("pre", { class: "content hex", tabIndex: 0 }, hexDump(contentBytes(content)));
  const text = (form === "Decoded" || form === "Payload" ? lineOf(content) : (content.text ?? content.msgpack)) ?? "";
  const tokens = form === "Text" ? null : formatJson(text);
  if (!tokens) return el("pre", { class: "content", tabIndex: 0 }, use(Readable, { text }));
  const coloured = tokens.length <= COLOURED_MAX;
  return el(
    "pre",
    { class: "content", tabIndex: 0 },
    coloured
      ? tokens.map((token) =>
          token.kind === "space" ? token.text : el("span", { class: `token-${token.kind}` }, use(Readable, { text: token.text })),
        )
      : use(Readable, { text: tokens.map((token) => token.text).join("") }),
  );
}
