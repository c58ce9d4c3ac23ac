// Exact formatter for JSON: it changes only the white space between tokens. Numbers are never parsed, so that
// 9007199254740993 stays 9007199254740993 and duplicate keys stay visible.

/** @typedef {{ kind: "key" | "string" | "number" | "word" | "mark" | "space", text: string }} Token */

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const WORD = /true|false|null/y;
const DEPTH_MAX = 200;

/**
 * Tokens of the indented text. Returns null if the text is not JSON, or nested too deeply.
 * @param {string} text
 * @returns {Token[] | null}
 */
export function formatJson(text) {
  const tokens = /** @type {Token[]} */ ([]);
  const open = /** @type {string[]} */ ([]);
  /** @type {"value" | "first-value" | "key" | "first-key" | "colon" | "end"} */
  let expected = "value";
  let at = skipSpace(text, 0);
  const line = () => tokens.push({ kind: "space", text: `\n${"  ".repeat(open.length)}` });
  const mark = (/** @type {string} */ character) => tokens.push({ kind: "mark", text: character });

  while (at < text.length) {
    const character = text.charAt(at);
    const empty = expected === "first-value" || expected === "first-key";
    if ((character === "]" || character === "}") && (empty || (expected === "end" && open.length > 0))) {
      if (open.pop() !== character) return null;
      if (!empty) line();
      mark(character);
      expected = "end";
      at += 1;
    } else if (expected === "end") {
      const closing = open.at(-1);
      if (character !== "," || closing === undefined) return null;
      mark(",");
      line();
      expected = closing === "}" ? "key" : "value";
      at += 1;
    } else if (expected === "colon") {
      if (character !== ":") return null;
      mark(":");
      tokens.push({ kind: "space", text: " " });
      expected = "value";
      at += 1;
    } else {
      /** @type {boolean} */
      const isKey = expected === "key" || expected === "first-key";
      if (expected === "first-value" || expected === "first-key") line();
      if (!isKey && (character === "{" || character === "[")) {
        if (open.length === DEPTH_MAX) return null;
        mark(character);
        open.push(character === "{" ? "}" : "]");
        expected = character === "{" ? "first-key" : "first-value";
        at += 1;
      } else {
        const token = character === '"' ? string(text, at, isKey) : isKey ? null : scalar(text, at);
        if (!token) return null;
        tokens.push(token);
        expected = isKey ? "colon" : "end";
        at += token.text.length;
      }
    }
    at = skipSpace(text, at);
  }
  return expected === "end" && open.length === 0 ? tokens : null;
}

/** @param {string} text @param {number} at */
function skipSpace(text, at) {
  while (at < text.length && " \n\r\t".includes(text.charAt(at))) at += 1;
  return at;
}

/** @param {string} text @param {number} start @param {boolean} isKey @returns {Token | null} */
function string(text, start, isKey) {
  for (let at = start + 1; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === 0x22) return { kind: isKey ? "key" : "string", text: text.slice(start, at + 1) };
    if (code < 0x20) return null;
    if (code === 0x5c) {
      const escape = text.charAt(at + 1);
      if (escape === "u" && /^[0-9a-fA-F]{4}$/.test(text.slice(at + 2, at + 6))) at += 5;
      else if (escape !== "" && '"\\/bfnrt'.includes(escape)) at += 1;
      else return null;
    }
  }
  return null;
}

/** @param {string} text @param {number} at @returns {Token | null} */
function scalar(text, at) {
  for (const [kind, pattern] of /** @type {const} */ ([
    ["number", NUMBER],
    ["word", WORD],
  ])) {
    pattern.lastIndex = at;
    const found = pattern.exec(text)?.[0];
    if (found) return { kind, text: found };
  }
  return null;
}
