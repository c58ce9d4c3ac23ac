// Tests of URLs, positions, times and the visible part of a list.

import assert from "node:assert/strict";
import { test } from "node:test";

const web = "../../../crates/tools/console/web";
const { parseRoute, path, withQuery } = await import(`${web}/lib/route.js`);
const { parsePosition } = await import(`${web}/lib/position.js`);
const { clock, parseTime, utc, zone } = await import(`${web}/lib/time.js`);
const { visibleRows } = await import(`${web}/lib/window.js`);
const { seekPosition } = await import(`${web}/dialogs/move-offsets.js`);

const NOW = Date.parse("2026-01-31T14:30:00Z");

test("each page has an address", () => {
  assert.deepEqual(parseRoute("/"), { page: "overview" });
  assert.deepEqual(parseRoute("/topics/"), { page: "topics" });
  const topic = { page: "topic", topic: "orders", tab: "messages", partition: null, offset: null };
  assert.deepEqual(parseRoute("/topics/orders"), { ...topic, tab: "overview" });
  assert.deepEqual(parseRoute("/topics/orders/messages"), topic);
  assert.deepEqual(parseRoute("/topics/orders/3"), { ...topic, partition: 3 });
  assert.deepEqual(parseRoute("/topics/orders/3/1042"), { ...topic, partition: 3, offset: 1042 });
  assert.deepEqual(parseRoute(path("groups", "a/b?%")), { page: "group", group: "a/b?%", tab: "overview" });
  assert.deepEqual(parseRoute("/groups/a/settings"), { page: "group", group: "a", tab: "settings" });
  const connector = { page: "connector", cluster: "main", name: "a/b c.é?%" };
  assert.deepEqual(parseRoute(path("connectors", connector.cluster, connector.name)), connector);
  for (const wrong of ["/x", "/connectors/main", "/connectors/main/a/b", "/topics/orders/x", "/topics/orders/3/1/2", "/nodes/1", "/groups/%", "/groups/a/b"]) {
    assert.deepEqual(parseRoute(wrong), { page: "missing" }, wrong);
  }
  assert.equal(withQuery("/topics", { search: "a b", sort: null, limit: 0, internal: false }), "/topics?search=a+b&limit=0");
});

test("times are parsed in the selected zone", () => {
  utc.value = true;
  assert.equal(parseTime("15m", NOW), NOW - 900_000);
  assert.equal(parseTime("14:05", NOW), Date.parse("2026-01-31T14:05Z"));
  assert.equal(parseTime("9:05", NOW), Date.parse("2026-01-31T09:05Z"));
  assert.equal(parseTime("15:05", NOW), Date.parse("2026-01-30T15:05Z"), "a later time is that of yesterday");
  assert.equal(parseTime("2026-01-30", NOW), Date.parse("2026-01-30T00:00Z"));
  assert.equal(parseTime("2026-01-30 08:00+02:00", NOW), Date.parse("2026-01-30T06:00Z"));
  for (const wrong of ["", "alice", "99:99", "2026-13-01", "15"]) assert.equal(parseTime(wrong, NOW), null, wrong);
  assert.equal(clock(NOW + 7), "14:30:00.007");
  assert.equal(zone(NOW), "UTC");
  assert.equal(clock(8.64e15 + 1), "23:59:59.999", "a time that no date has");
});

test("a position is an offset, a time or a key", () => {
  assert.deepEqual(parsePosition("1042", NOW), { from: "1042", key: null });
  assert.deepEqual(parsePosition("start", NOW), { from: "start", key: null });
  assert.deepEqual(parsePosition("15m", NOW), { from: `@${NOW - 900_000}`, key: null });
  assert.deepEqual(parsePosition("alice", NOW), { from: null, key: "alice" });
  assert.deepEqual(parsePosition("key:1042", NOW), { from: null, key: "1042" });
  assert.deepEqual(["+10", "-10", "end", "x"].map(seekPosition), ["+10", "-10", "end", null]);
});

test("a long list has few visible rows", () => {
  const view = { count: 10_000, rowHeight: 28, height: 900 };
  assert.deepEqual(visibleRows({ ...view, top: 0 }), { first: 0, last: 53 });
  assert.deepEqual(visibleRows({ ...view, top: 28 * 5000 }), { first: 4980, last: 5053 });
  assert.deepEqual(visibleRows({ ...view, top: 28 * 20_000 }), { first: 10_000, last: 10_000 });
  assert.deepEqual(visibleRows({ ...view, count: 3, top: 0 }), { first: 0, last: 3 });
});
