// Contents of records: exact, and never interpreted as HTML.

import { el, use } from "../lib/element.js";
import { contentBytes, hexDump } from "../lib/hex.js";
import { formatJson } from "../lib/json.js";
import { Readable } from "./text.js";

/** @typedef {import("../api").Content} Content */
/** @typedef {"Decoded" | "JSON" | "MsgPack" | "Text" | "Hex"} Form */

const PREVIEW_MAX = 300;
/** More tokens are shown without colours, because each one is an element. */
const COLOURED_MAX = 20_000;

/** A content in one line. @param {{ content: Content | null }} properties */
export function Preview({ content }) {
  if (content === null) return el("span", { class: "quiet" }, "null");
  const text = content.schema ? content.schema.json : (content.text ?? content.msgpack);
  if (text === null) {
    const codes = Array.from(contentBytes(content).subarray(0, 64), (byte) => byte.toString(16).padStart(2, "0"));
    return el("span", { class: "quiet", title: content.schema ? `Not decoded: ${content.schema.error}` : "No valid UTF-8" }, codes.join(" "));
  }
  return text === ""
    ? el("span", { class: "quiet" }, "(empty)")
    : use(Readable, { text: text.slice(0, PREVIEW_MAX).replaceAll("\n", " ") });
}

/** The forms in which a content can be shown; the best one first. @param {Content} content @returns {Form[]} */
export function formsOf(content) {
  if (content.schema?.json) return ["Decoded", "Hex"];
  if (content.schema && content.text !== null) return ["Hex", "Text"];
  if (content.text === null) return content.msgpack === null ? ["Hex"] : ["MsgPack", "Hex"];
  return formatJson(content.text) ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
}

/** @param {{ content: Content, form: Form }} properties */
export function WholeContent({ content, form }) {
  if (form === "Hex") return el("pre", { class: "content hex", tabIndex: 0 }, hexDump(contentBytes(content)));
  const text = content.schema?.json ?? content.text ?? content.msgpack ?? "";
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
