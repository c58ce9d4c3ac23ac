// Deliberate errors: `tsc` fails if it no longer finds them in calls of `el` and `use`.

import { el, use } from "../../../crates/tools/console/web/lib/element.js";
import { Name } from "../../../crates/tools/console/web/parts/text.js";

export const mistakes = [
  // @ts-expect-error an unknown property of an element
  el("td", { klass: "number" }),
  // @ts-expect-error a wrong type
  el("td", { colSpan: "two" }),
  // @ts-expect-error an unknown element
  el("tdd", null),
  // @ts-expect-error a missing property
  use(Name, {}),
  // @ts-expect-error an unknown property of a component
  use(Name, { name: "orders", colour: "red" }),
];
