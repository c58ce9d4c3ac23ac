// Tests of the checklist for the cutover of a mirror.

import assert from "node:assert/strict";
import { test } from "node:test";
import { conditions } from "../../../crates/tools/console/web/lib/cutover.js";

/** @param {...string} kinds */
function states(...kinds) {
  const obstacles = kinds.map((kind) => ({ kind, topic: null, partition: null, text: "", remedy: "" }));
  return conditions(obstacles)
    .map(({ state }) => state)
    .join(" ");
}

test("a condition is met only if it was checked", () => {
  assert.equal(states(), "met met met met deferred deferred");
  assert.equal(states("lag", "group_members"), "met waiting unknown waiting deferred deferred");
  assert.equal(states("open_transaction", "different_records"), "met met waiting met deferred waiting");
  for (const fault of ["paused", "source_unreachable", "a_later_kind"]) {
    assert.equal(states(fault), "waiting unknown unknown unknown deferred deferred");
  }
});
