// Tables with a fixed row height: only the visible rows are in the document.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { el, use } from "../lib/element.js";
import { visibleRows } from "../lib/window.js";

/** @typedef {import("../lib/element.js").Children} Children */
/**
 * @template Row
 * @typedef {{
 *   title: string,
 *   cell: (row: Row) => Children,
 *   width?: number | string,
 *   number?: boolean,
 *   code?: boolean,
 *   from?: 720 | 1100 | 1400 | 1600,
 *   sort?: string,
 *   largestFirst?: boolean,
 * }} Column `from`: minimum width of the window in which the column is visible; `sort`: name for the API,
 *   `largestFirst`: order after the first click, by default only for numbers
 */
/** @typedef {{ by: string, descending: boolean, choose: (by: string, descending: boolean) => void }} Sort */
/**
 * @template Row
 * @typedef {{
 *   label: string,
 *   columns: Column<Row>[],
 *   rows: Row[],
 *   id: (row: Row) => string | number,
 *   start?: number,
 *   count?: number,
 *   onView?: (first: number, last: number) => void,
 *   sort?: Sort,
 *   wraps?: boolean,
 *   detail?: { id: string | number, content: Children } | null,
 * }} TableProperties `rows` is the part of the list that starts at `start`; `count` is the length of the whole list;
 *   `wraps`: the rows can have several lines, so all of them are in the document
 */

const ROW_HEIGHT = 28;
const HEADERS_HEIGHT = 80;

/** @template Row @param {TableProperties<Row>} properties */
export function table(properties) {
  return use(Table, /** @type {TableProperties<any>} */ (properties));
}

/** @param {TableProperties<any>} properties */
function Table({ label, columns: all, rows, id, start = 0, count = rows.length, onView, sort, wraps, detail }) {
  const body = useRef(/** @type {HTMLTableSectionElement | null} */ (null));
  const detailHeight = useRef(0);
  // The rows below the window follow after the first frame.
  const [view, setView] = useState({ first: 0, last: Math.min(count, Math.ceil((innerHeight - HEADERS_HEIGHT) / ROW_HEIGHT)) });
  const [width, setWidth] = useState(innerWidth);
  const columns = all.filter((column) => width >= (column.from ?? 0));
  const opened = detail ? start + rows.findIndex((row) => id(row) === detail.id) : -1;

  useEffect(() => {
    const measure = () => {
      setWidth(innerWidth);
      let top = HEADERS_HEIGHT - (body.current?.getBoundingClientRect().top ?? 0);
      if (opened >= start && top > opened * ROW_HEIGHT) top = Math.max(top - detailHeight.current, opened * ROW_HEIGHT);
      const next = visibleRows({ count, rowHeight: ROW_HEIGHT, top: Math.max(top, 0), height: innerHeight });
      setView((last) => (last.first === next.first && last.last === next.last ? last : next));
    };
    measure();
    addEventListener("scroll", measure, { passive: true });
    addEventListener("resize", measure);
    return () => {
      removeEventListener("scroll", measure);
      removeEventListener("resize", measure);
    };
  }, [count, opened]);
  useEffect(() => onView?.(view.first, view.last), [view]);
  useLayoutEffect(() => {
    detailHeight.current = body.current?.querySelector("tr.detail")?.getBoundingClientRect().height ?? detailHeight.current;
  });

  const from = wraps ? start : Math.max(view.first, start);
  const to = Math.min(wraps ? count : view.last, start + rows.length);
  const hiddenDetail = (/** @type {boolean} */ hidden) => (opened >= start && hidden ? detailHeight.current : 0);
  const styles = columns.map((column) => [column.number && "number", column.code && "code"].filter(Boolean).join(" "));
  return el(
    "table",
    { "aria-label": label, "aria-rowcount": count + 1 },
    el(
      "thead",
      null,
      el(
        "tr",
        null,
        columns.map((column, index) => heading(column, styles[index] ?? "", sort)),
      ),
    ),
    el(
      "tbody",
      { ref: body },
      space("before", from * ROW_HEIGHT + hiddenDetail(opened < from), columns.length),
      rows.slice(from - start, Math.max(to - start, 0)).flatMap((row, index) => [
        el(
          "tr",
          { key: id(row), class: "data", "aria-rowindex": from + index + 2, onClick: openRow },
          columns.map((column, position) => el("td", { key: position, class: styles[position] }, column.cell(row))),
        ),
        detail?.id === id(row) &&
          el("tr", { key: "detail", class: "detail" }, el("td", { colSpan: columns.length }, detail.content)),
      ]),
      space("after", Math.max(count - Math.max(to, from), 0) * ROW_HEIGHT + hiddenDetail(opened >= to), columns.length),
    ),
  );
}

/** A click beside the link of a row opens the row, unless it selected text. @param {MouseEvent & { currentTarget: HTMLElement }} event */
function openRow({ target, currentTarget }) {
  const other = target instanceof Element && target.closest("a, button, input");
  const link = currentTarget.querySelector(".row-link");
  if (!other && getSelection()?.isCollapsed && link instanceof HTMLElement) link.click();
}

/** @param {Column<any>} column @param {string} style @param {Sort | undefined} sort */
function heading(column, style, sort) {
  const { title, width, sort: name } = column;
  const active = name !== undefined && sort?.by === name;
  const properties = {
    key: title,
    class: style,
    style: width ? { width: typeof width === "number" ? `${width}px` : width } : undefined,
  };
  if (!sort || !name) return el("th", { ...properties, scope: "col" }, title);
  const descending = active ? !sort.descending : Boolean(column.largestFirst ?? column.number);
  const arrow = active ? (sort.descending ? " ▼" : " ▲") : "";
  return el(
    "th",
    { ...properties, scope: "col", "aria-sort": active ? (sort.descending ? "descending" : "ascending") : undefined },
    el("button", { onClick: () => sort.choose(name, descending) }, title + arrow),
  );
}

/** @param {string} key @param {number} height @param {number} columns */
function space(key, height, columns) {
  if (height <= 0) return null;
  return el("tr", { key, class: "space", "aria-hidden": "true" }, el("td", { colSpan: columns, style: { height: `${height}px` } }));
}
