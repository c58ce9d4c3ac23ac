// Series of measured values.

/** @typedef {import("../api").Series} Series */

/** A busy cluster is measured less often. Values that are missing for up to this time are no gap. */
export const PAUSE_MS = 30_000;
const FORECAST_MS_MAX = 3_600_000;

/** The largest value, or null without values. @param {Series} series */
export function maximum({ values }) {
  const known = values.filter((value) => value !== null);
  return known.length > 0 ? Math.max(...known) : null;
}

/**
 * The values of the next steps, for a quarter of the time of the series and at most one hour.
 * @param {Series} series @param {number | null} growth per second
 */
export function forecast({ values, step_ms }, growth) {
  const last = values.at(-1);
  if (!last || growth === null) return [];
  const length = Math.ceil(Math.min(values.length / 4, FORECAST_MS_MAX / step_ms));
  return Array.from({ length }, (_, index) => Math.max(0, last + (growth * (index + 1) * step_ms) / 1000));
}
