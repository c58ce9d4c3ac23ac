// The conditions for the cutover of a mirror, from the obstacles that the cluster reports.

/** @typedef {import("../api").MirrorCause} Cause */
/** @typedef {"met" | "waiting" | "unknown" | "deferred"} State `deferred`: only the promotion itself checks it */
/** @typedef {{ text: string, state: State, obstacles: Cause[] }} Condition */

/** The kinds of obstacles that are not faults of the mirror. */
const WAITS = ["not_copied", "lag", "comparing", "open_transaction", "group_members", "writes", "different_records"];

/** @param {Cause[]} all @returns {Condition[]} */
export function conditions(all) {
  const of = (/** @type {string[]} */ ...kinds) => all.filter(({ kind }) => kinds.includes(kind));
  const [faults, missing] = [all.filter(({ kind }) => !WAITS.includes(kind)), of("not_copied", "lag", "comparing")];
  // After a fault, the source may not have been read. A partition with lag does not report its transactions.
  const clear = faults.length === 0 ? "met" : "unknown";
  return [
    condition("The mirror runs without a fault", faults, "met"),
    condition("All topics and records are copied", missing, clear),
    condition("No transaction is open on the source", of("open_transaction"), missing.length === 0 ? clear : "unknown"),
    condition("No group of these topics has members on the source", of("group_members"), clear),
    condition("The source receives no record for 10 s", of("writes"), "deferred"),
    condition("The last records are equal in both clusters", of("different_records"), "deferred"),
  ];
}

/** @param {string} text @param {Cause[]} obstacles @param {State} otherwise @returns {Condition} */
function condition(text, obstacles, otherwise) {
  return { text, state: obstacles.length > 0 ? "waiting" : otherwise, obstacles };
}
