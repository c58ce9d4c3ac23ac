// The position field of the Messages page: an offset, a time or a key.

import { parseTime } from "./time.js";

/** @typedef {{ from: string | null, key: string | null }} Position */

/**
 * `start`, `end`, digits (an offset) and times select where to read; other text is a key, and so is text after `key:`.
 * @param {string} text
 * @returns {Position}
 */
export function parsePosition(text, now = Date.now()) {
  const word = text.trim();
  if (word === "") return { from: null, key: null };
  if (word.startsWith("key:")) return { from: null, key: word.slice(4) };
  if (word === "start" || word === "end" || /^\d+$/.test(word)) return { from: word, key: null };
  const time = parseTime(word, now);
  return time === null ? { from: null, key: text } : { from: `@${time}`, key: null };
}
