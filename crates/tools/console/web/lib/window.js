// The visible part of a long list, so that the document contains few rows.

/** Rows outside of the visible area that are kept, so that scrolling shows no gaps. */
const MARGIN = 20;

/**
 * @param {{ count: number, rowHeight: number, top: number, height: number }} view
 *   `top`: distance from the start of the list to the visible area, `height`: height of that area.
 * @returns {{ first: number, last: number }} rows `first` to `last - 1`
 */
export function visibleRows({ count, rowHeight, top, height }) {
  const first = Math.floor(top / rowHeight) - MARGIN;
  const last = Math.ceil((top + height) / rowHeight) + MARGIN;
  const within = (/** @type {number} */ row) => Math.min(Math.max(row, 0), count);
  return { first: within(first), last: within(last) };
}
