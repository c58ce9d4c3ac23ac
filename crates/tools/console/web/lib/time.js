// Times: display with the selected time zone, and parsing of user input.

import { signal } from "@preact/signals";

/** Whether times are in UTC instead of the time zone of the browser. */
export const utc = signal(false);

const MINUTE = 60_000;
/** @type {Record<string, number>} */
const UNITS = { ms: 1, s: 1000, m: MINUTE, min: MINUTE, h: 60 * MINUTE, d: 24 * 60 * MINUTE };

/** The name of the selected time zone: `UTC+01:00`. */
export function zone(now = Date.now()) {
  const minutes = offset(now);
  if (minutes === 0) return "UTC";
  const part = (/** @type {number} */ value) => String(Math.floor(value)).padStart(2, "0");
  return `UTC${minutes < 0 ? "-" : "+"}${part(Math.abs(minutes) / 60)}:${part(Math.abs(minutes) % 60)}`;
}

/** A time of day: `14:03:22.117`. @param {number} time */
export function clock(time) {
  return shifted(time).slice(11, 23);
}

/** A time of day without milliseconds: `14:03:22`. @param {number} time */
export function seconds(time) {
  return clock(time).slice(0, 8);
}

/** Date and time: `2026-01-31 14:03:22.117`. @param {number} time */
export function dateTime(time) {
  return shifted(time).slice(0, 23).replace("T", " ");
}

/** Time of day for today's times, else date and time. @param {number} time */
export function recent(time, now = Date.now()) {
  return shifted(time).slice(0, 10) === shifted(now).slice(0, 10) ? clock(time) : dateTime(time);
}

/**
 * Parses `15m` (ago), `14:05`, `2026-01-31` or `2026-01-31T08:00Z`. Returns null if the text is no time.
 * @param {string} text
 * @returns {number | null}
 */
export function parseTime(text, now = Date.now()) {
  const ago = /^(\d+)\s*(ms|s|m|min|h|d)$/.exec(text);
  if (ago) return now - Number(ago[1]) * (UNITS[ago[2] ?? ""] ?? 0);
  if (/^\d{1,2}:\d{2}(:\d{2}(\.\d{1,3})?)?$/.test(text)) {
    const time = parseLocal(
      `${shifted(now).slice(0, 10)}T${text.padStart(text.indexOf(":") === 1 ? text.length + 1 : 0, "0")}`,
      now,
    );
    return time !== null && time > now ? time - 24 * 60 * MINUTE : time;
  }
  if (!/^\d{4}-\d{2}-\d{2}([T ]\d{2}:\d{2}(:\d{2}(\.\d{1,3})?)?(Z|[+-]\d{2}:\d{2})?)?$/.test(text)) return null;
  const iso = text.replace(" ", "T");
  if (/(Z|T.*[+-]\d{2}:\d{2})$/.test(iso)) return valid(Date.parse(iso));
  return parseLocal(iso.includes("T") ? iso : `${iso}T00:00`, now);
}

/** @param {string} iso A time in the selected zone. @param {number} now */
function parseLocal(iso, now) {
  const time = valid(Date.parse(`${iso}Z`));
  return time === null ? null : time - offset(time ?? now) * MINUTE;
}

/** @param {number} time */
const valid = (time) => (Number.isNaN(time) ? null : time);

/** Minutes east of UTC. @param {number} time */
const offset = (time) => (utc.value ? 0 : -new Date(time).getTimezoneOffset());

/** The time in the selected zone as ISO text; out of range: year 9999. @param {number} time */
function shifted(time) {
  const date = new Date(time + offset(time) * MINUTE);
  return Number.isNaN(date.getTime()) ? "9999-12-31T23:59:59.999" : date.toISOString().replace(/^\+0\d{4}-/, "9999-");
}
