// Text of unknown origin: characters that would be invisible or change the direction of the text are escaped.

/** Control characters except tab and line feed, and invisible or direction-changing characters. */
const HIDDEN = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]+/g;

/** @typedef {{ text: string, escaped: boolean }} Part */

/**
 * Splits a text into readable parts and escaped ones such as `\u001b`.
 * @param {string} text
 * @returns {Part[]}
 */
export function readable(text) {
  const parts = [];
  let end = 0;
  for (const match of text.matchAll(HIDDEN)) {
    if (match.index > end) parts.push({ text: text.slice(end, match.index), escaped: false });
    const codes = Array.from(match[0], (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
    parts.push({ text: codes.join(""), escaped: true });
    end = match.index + match[0].length;
  }
  if (end < text.length) parts.push({ text: text.slice(end), escaped: false });
  return parts;
}

/** The different lines of a text that are not empty, without spaces around them. @param {string} text */
export function distinctLines(text) {
  const lines = text.split("\n").map((line) => line.trim());
  return [...new Set(lines)].filter((line) => line !== "");
}
