// Numbers, sizes and durations in readable form, the same as in the command line. An unknown value is "-".

import { signal } from "@preact/signals";

export const UNKNOWN = "-";

/** Whether the last data is so old that it does not describe the present traffic. Rates are then unknown. */
export const expired = signal(false);

/** @typedef {number | null | undefined} Value */

/** A count with separators for thousands: `3,011,204`. @param {Value} value */
export function count(value) {
  return value == null
    ? UNKNOWN
    : Math.round(value)
        .toString()
        .replace(/\B(?=(\d{3})+$)/g, ",");
}

/** A sum, with `+` if it is only a lower bound. @param {Value} value @param {boolean} isLowerBound */
export function bound(value, isLowerBound) {
  return value != null && isLowerBound ? `${count(value)}+` : count(value);
}

/** @param {{ lag: Value, unknown_partitions: number }} row */
export const lagOf = ({ lag, unknown_partitions: unknown }) => bound(lag, unknown > 0);

/** A number with its noun: `1 record`, `2 records`. @param {Value} value @param {string} noun */
export function plural(value, noun) {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** A size in powers of 1000: `1.2 TB`. @param {Value} value */
export function bytes(value) {
  return value == null ? UNKNOWN : scaled(value, ["B", "kB", "MB", "GB", "TB", "PB", "EB"]);
}

/** A large count in short form: `4.1 M`. @param {Value} value */
export function short(value) {
  if (value == null) return UNKNOWN;
  return Math.abs(value) < 1_000_000 ? count(value) : scaled(value, ["", "k", "M", "G", "T"]).trim();
}

/** A rate: `41,000/s`, `0.4/s`. @param {Value} value */
export function rate(value) {
  if (value == null || expired.value) return UNKNOWN;
  return value > 0 && value < 9.95 ? `${value.toFixed(1).replace(/\.0$/, "")}/s` : `${short(value)}/s`;
}

/** A rate of bytes: `212 MB/s`. @param {Value} value */
export function byteRate(value) {
  return value == null || expired.value ? UNKNOWN : `${bytes(value)}/s`;
}

/** A duration with its largest unit: `41 min`. @param {Value} millis */
export function duration(millis) {
  if (millis == null) return UNKNOWN;
  const seconds = Math.floor(millis / 1000);
  if (millis > 0 && millis < 1000) return `${Math.round(millis * 10) / 10} ms`;
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`;
  return `${count(Math.floor(seconds / 86_400))} days`;
}

/** The time of a request: `43 µs`, `0.8 ms`, `12 ms`, `1.4 s`. @param {Value} millis */
export function latency(millis) {
  if (millis == null) return UNKNOWN;
  if (millis > 0 && millis < 0.0995) return `${Math.round(millis * 1000)} µs`;
  if (millis < 9.95) return `${Math.round(millis * 10) / 10} ms`;
  return millis < 999.5 ? `${Math.round(millis)} ms` : `${(millis / 1000).toFixed(1)} s`;
}

/** @param {number} value @param {string[]} units */
function scaled(value, units) {
  let unit = 0;
  // 999.5 would be rounded to four digits.
  while (Math.abs(value) >= 999.5 && unit + 1 < units.length) {
    value /= 1000;
    unit += 1;
  }
  const digits = unit > 0 && Math.abs(value) < 9.95 ? 1 : 0;
  return `${value.toFixed(digits)} ${units[unit]}`;
}
