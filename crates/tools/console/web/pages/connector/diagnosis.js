// The findings and the lag of a connector. The node searches records for them, so they are read only once.

import { sourceOf } from "../../lib/connectors.js";
import { useOnce } from "../../lib/data.js";
import { el, use } from "../../lib/element.js";
import { plural } from "../../lib/units.js";
import { findingList } from "../../parts/findings.js";
import { section } from "../../parts/page.js";
import { FailureMessage, Unchecked } from "../../parts/states.js";

/** @typedef {import("../../lib/data.js").Data<import("../../api").ConnectorDiagnosis>} Diagnosis */

/** @param {{ connector: import("../../api").ConnectorDescription, refresh: () => void }} properties */
export function ConnectorDiagnosis({ connector, refresh }) {
  const { value, pending, failure } = /** @type {Diagnosis} */ (useOnce(sourceOf(connector, "diagnosis")));
  if (failure) return section("Diagnosis", use(FailureMessage, { failure, retry: refresh }));
  // While the request is pending, the value is that of an earlier state.
  if (pending || !value) return section("Diagnosis", null, "Checking the connector.");

  const { findings, lag } = value;
  const unchecked = value.unchecked.filter(({ what }) => !connector.unchecked.some((shown) => shown.what === what));
  return section(
    "Diagnosis",
    [findings.length > 0 && findingList(findings), use(Unchecked, { items: unchecked })],
    [
      findings.length === 0 && "No problem found. ",
      lag !== null && `The lag was ${plural(lag, "record")} at this check. `,
      el("button", { class: "link", onClick: refresh }, "Check again"),
    ],
  );
}
