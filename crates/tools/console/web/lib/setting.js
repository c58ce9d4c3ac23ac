// Values of settings in readable form.

import { count } from "./units.js";

/** @type {[size: number, name: string][]} */
const TIMES = [
  [31_536_000_000, "year"],
  [86_400_000, "day"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
];
/** @type {[size: number, name: string][]} */
const BINARY = [
  [2 ** 40, "TiB"],
  [2 ** 30, "GiB"],
  [2 ** 20, "MiB"],
  [2 ** 10, "KiB"],
];
/** @type {[size: number, name: string][]} */
const DECIMAL = [
  [1e12, "TB"],
  [1e9, "GB"],
  [1e6, "MB"],
  [1e3, "kB"],
];
/** @type {Record<string, number | undefined>} */
const MILLIS = { ms: 1, seconds: 1000, minutes: 60_000, hours: 3_600_000 };
const LONG_MAX = "9223372036854775807";

/**
 * The meaning of a number whose unit is in the key: `7 days`, `1 GiB`, `unlimited`. Null if the value is as readable.
 * @param {string} key @param {string} value
 */
export function meaningOf(key, value) {
  const isUnlimited = value === LONG_MAX || (value === "-1" && /^(log\.)?retention\./.test(key));
  if (isUnlimited) return "unlimited";
  if (!/^[1-9]\d*$/.test(value)) return null;
  const number = Number(value);
  const millis = MILLIS[key.split(".").at(-1) ?? ""];
  if (millis) return inUnit(number * millis, TIMES);
  if (!/\.bytes(\.|$)|buffer\.size$|throttled\.rate$/.test(key)) return null;
  const size = inUnit(number, number % 1000 === 0 && number % 2 ** 20 !== 0 ? DECIMAL : BINARY);
  return size && /\.rate$|\.per\.second$/.test(key) ? `${size}/s` : size;
}

/** In the largest unit that fits; `~` marks a rounded number. @param {number} value @param {[number, string][]} units */
function inUnit(value, units) {
  const [size, name] = units.find(([size]) => value >= size) ?? [];
  if (!size || !name) return null;
  const rounded = Math.round((value / size) * 10) / 10;
  const number = rounded < 1000 ? String(rounded) : count(rounded);
  return `${(value * 10) % size === 0 ? "" : "~"}${number} ${name}${rounded !== 1 && /^(day|year)$/.test(name) ? "s" : ""}`;
}
