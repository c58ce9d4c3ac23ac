// A connector and its tasks, each with its worker, its error and its trace.

import { useState } from "preact/hooks";
import { el, use } from "../../lib/element.js";
import { UNKNOWN } from "../../lib/units.js";
import { CopyButton } from "../../parts/command.js";
import { section } from "../../parts/page.js";
import { table } from "../../parts/table.js";
import { Readable } from "../../parts/text.js";
import { stateLabel } from "./state.js";

/** @typedef {import("../../api").ConnectorPart} ConnectorPart */

/** @param {ConnectorPart} part */
const nameOf = ({ task }) => (task === null ? "Connector" : `Task ${task}`);
/** @param {ConnectorPart} part */
const stateOf = ({ health, state }) => el("span", { class: "wrapped" }, stateLabel(health, state));

/** @param {{ parts: ConnectorPart[] }} properties */
export function Tasks({ parts }) {
  const [opened, setOpened] = useState(/** @type {string | null} */ (null));
  if (parts.length === 0) return section("Tasks", null, "No worker has started the connector yet.");

  const traceButton = (/** @type {ConnectorPart} */ part) => {
    const isOpen = opened === nameOf(part);
    const toggle = () => setOpened(isOpen ? null : nameOf(part));
    return el(
      "button",
      { class: "link trace", "aria-expanded": isOpen, onClick: toggle },
      isOpen ? "Hide trace" : "Show trace",
    );
  };
  const causeCell = (/** @type {ConnectorPart} */ part) =>
    el(
      "div",
      { class: "wrapped" },
      el("span", { class: "narrow quiet" }, part.worker),
      part.cause && el("p", null, use(Readable, { text: part.cause })),
      part.trace && traceButton(part),
    );
  const trace = parts.find((part) => nameOf(part) === opened)?.trace;
  return section(
    "Tasks",
    table({
      label: "Tasks",
      rows: parts,
      id: nameOf,
      wraps: true,
      detail: opened && trace ? { id: opened, content: traceView(trace) } : null,
      columns: [
        { title: "TASK", width: 112, cell: (part) => [nameOf(part), el("div", { class: "narrow" }, stateOf(part))] },
        { title: "STATE", width: 144, from: 720, cell: stateOf },
        {
          title: "WORKER",
          width: "24%",
          from: 720,
          cell: (part) => el("div", { class: "wrapped" }, part.worker ?? UNKNOWN),
        },
        { title: "DETAILS", cell: causeCell },
      ],
    }),
  );
}

/** @param {string} text */
function traceView(text) {
  return el(
    "div",
    { class: "record" },
    el("pre", { class: "content", tabIndex: 0 }, use(Readable, { text })),
    use(CopyButton, { text, label: "Copy trace", link: true }),
  );
}
