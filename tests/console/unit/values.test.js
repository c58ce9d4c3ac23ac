// Tests of the pure functions that turn values into text and text into values.

import assert from "node:assert/strict";
import { test } from "node:test";

const web = "../../../crates/tools/console/web";
const { formatJson } = await import(`${web}/lib/json.js`);
const { readable } = await import(`${web}/lib/text.js`);
const { hexDump, contentBytes } = await import(`${web}/lib/hex.js`);
const { bytes, count, duration, latency, rate, short } = await import(`${web}/lib/units.js`);
const { command, quote } = await import(`${web}/lib/command.js`);
const { forecast, maximum } = await import(`${web}/lib/series.js`);
const { meaningOf } = await import(`${web}/lib/setting.js`);
const { assignmentText, tasksText } = await import(`${web}/lib/group.js`);
const { linePath } = await import(`${web}/parts/sparkline.js`);

const joined = (text) =>
  formatJson(text)
    ?.map((token) => token.text)
    .join("");

test("the formatter changes only white space", () => {
  const text = '{"id":9007199254740993,"id":2,"list":[1e400,-0.0,[],{}],"text":"a\\u0041 \\"{,"}';
  const expected = `{
  "id": 9007199254740993,
  "id": 2,
  "list": [
    1e400,
    -0.0,
    [],
    {}
  ],
  "text": "a\\u0041 \\"{,"
}`;
  assert.equal(joined(text), expected);
  assert.equal(joined(expected), expected);
  for (const scalar of ["0", "-1.5E+3", '""', "null", " true "]) assert.equal(joined(scalar), scalar.trim());
});

test("the formatter accepts exactly the texts that JSON.parse accepts", () => {
  const parts = ["{", "}", "[", "]", ",", ":", '"a"', "1", "null", " ", "01", "-", "1.", '"\\x"', "tru", '"'];
  let state = 42;
  const random = (limit) => {
    state = (state * 1103515245 + 12345) % 2147483648;
    return Math.floor((state / 2147483648) * limit);
  };
  const grow = (depth) => {
    const kind = random(depth > 3 ? 2 : 4);
    if (kind < 2) return ["1", '"a"', "null", "-2.5e3"][random(4)];
    const items = Array.from({ length: random(3) }, () => grow(depth + 1));
    return kind === 2 ? `[${items.join(",")}]` : `{${items.map((item) => `"k":${item}`).join(", ")}}`;
  };
  let valid = 0;
  for (let round = 0; round < 20_000; round += 1) {
    let text = grow(0);
    for (let change = random(3); change > 0; change -= 1) {
      const at = random(text.length + 1);
      text = text.slice(0, at) + parts[random(parts.length)] + text.slice(at + random(2));
    }
    let value;
    try {
      value = JSON.stringify(JSON.parse(text));
    } catch {
      assert.equal(formatJson(text), null, text);
      continue;
    }
    valid += 1;
    assert.equal(JSON.stringify(JSON.parse(joined(text))), value, text);
  }
  assert.ok(valid > 5000 && valid < 19_000, `${valid} valid texts`);
});

test("invisible characters are escaped", () => {
  const parts = readable("a\u001b[31m\tb\u202e\nc");
  assert.deepEqual(
    parts.map((part) => part.text),
    ["a", "\\u001b", "[31m\tb", "\\u202e", "\nc"],
  );
  assert.deepEqual(
    parts.map((part) => part.escaped),
    [false, true, false, true, false],
  );
});

test("bytes are shown in hexadecimal form", () => {
  const data = contentBytes({ text: null, base64: btoa("\xff\x00Chronik Stream 3") });
  assert.equal(
    hexDump(data),
    "00000000  ff 00 43 68 72 6f 6e 69  6b 20 53 74 72 65 61 6d  ..Chronik Stream\n" + `00000010  20 33${" ".repeat(43)}   3`,
  );
});

test("numbers are readable, as in the command line", () => {
  assert.deepEqual([0, 999, 1000, -1234567, null].map(count), ["0", "999", "1,000", "-1,234,567", "-"]);
  const sizes = [999, 1000, 9949, 9950, 999499, 999500, 1.2e12, undefined];
  assert.deepEqual(sizes.map(bytes), ["999 B", "1.0 kB", "9.9 kB", "10 kB", "999 kB", "1.0 MB", "1.2 TB", "-"]);
  const millis = [0, 999, 59999, 41 * 60000, 47 * 3600000, 72 * 3600000];
  assert.deepEqual(millis.map(duration), ["0 s", "999 ms", "59 s", "41 min", "47 h", "3 days"]);
  const times = [0, 0.0432, 0.0996, 0.84, 9.96, 999.4, 999.6, 1440, 61_000, null];
  assert.deepEqual(times.map(latency), ["0 ms", "43 µs", "0.1 ms", "0.8 ms", "10 ms", "999 ms", "1.0 s", "1.4 s", "61.0 s", "-"]);
  assert.deepEqual([0, 0.4, 2, 41000, null].map(rate), ["0/s", "0.4/s", "2/s", "41,000/s", "-"]);
  assert.deepEqual([999999, 4100000].map(short), ["999,999", "4.1 M"]);
});

test("commands are quoted for a shell", () => {
  assert.equal(command("produce", "orders", "-k", null, "it's"), "chronik produce orders -k 'it'\\''s'");
  assert.equal(quote(""), "''");
  assert.equal(quote("a b;$(rm)"), "'a b;$(rm)'");
});

test("series become sentences and lines", () => {
  const series = { end_ms: 0, step_ms: 10_000, values: [null, 100, 200, null, 400, 500, 600, 700, 800] };
  assert.equal(maximum(series), 800);
  assert.equal(maximum({ ...series, values: [null] }), null);
  assert.equal(linePath({ ...series, values: [0, 10, null, 5] }, 30, 12), "M0.0 11.0L10.0 1.0L30.0 6.0");
  assert.equal(linePath({ ...series, values: [0, 10, null, null, null, null, 5, null] }, 70, 12), "M0.0 11.0L10.0 1.0M60.0 6.0h0.1");
  assert.equal(linePath({ step_ms: 600_000, values: [0, 10, null, 5] }, 30, 12), "M0.0 11.0L10.0 1.0M30.0 6.0h0.1");
  assert.deepEqual(forecast(series, -30), [500, 200, 0]);
  assert.deepEqual(forecast(series, null), []);
  assert.equal(forecast({ step_ms: 600_000, values: Array(144).fill(1) }, 1).at(-1), 3601);
});

test("settings have the unit of their key, and rounded values are marked", () => {
  for (const [key, value, meaning] of [
    ["retention.ms", "604800000", "7 days"],
    ["log.retention.hours", "24", "1 day"],
    ["segment.bytes", "1073741824", "1 GiB"],
    ["max.message.bytes", "1048588", "~1 MiB"],
    ["socket.send.buffer.bytes", "102400", "100 KiB"],
    ["leader.replication.throttled.rate", "50000000", "50 MB/s"],
    ["retention.bytes", "-1", "unlimited"],
    ["flush.ms", "9223372036854775807", "unlimited"],
    ["local.retention.ms", "-2", null],
    ["segment.jitter.ms", "500", null],
    ["min.insync.replicas", "2000", null],
  ])
    assert.equal(meaningOf(key, value), meaning, key);
});

test("assignments and tasks are short", () => {
  const topics = [
    { topic: "a", partitions: [0, 1, 2, 5, 7, 8] },
    { topic: "b", partitions: [1] },
  ];
  assert.deepEqual([assignmentText(topics), assignmentText([])], ["a:0-2,5,7-8 b:1", "none"]);
  assert.equal(tasksText({ active: ["0_0", "0_1"], standby: ["0_2"], warmup: [] }), "0_0,0_1 standby:0_2");
});

test("changed lines of a schema are side by side, and references have one form", async () => {
  const { parseReferences, sideBySide } = await import(`${web}/lib/schemas.js`);
  const same = Array.from({ length: 10 }, (_, index) => [index + 1, index + 1]);
  const numbers = [...same, [11, null], [12, null], [null, 11], [13, 12], [null, 13]];
  const rows = sideBySide(numbers.map(([old, recent]) => ({ old, new: recent, text: "" })));
  assert.deepEqual(rows[0], { hidden: 2 });
  const pairs = rows.slice(-4).map((row) => `${row.old?.old ?? "-"} ${row.new?.new ?? "-"}`);
  assert.deepEqual(pairs, ["11 11", "12 -", "13 12", "- 13"]);
  assert.deepEqual(parseReferences("\n a.proto=:.test:a:2\r\n"), [{ name: "a.proto", subject: ":.test:a", version: 2 }]);
  assert.throws(() => parseReferences("a=b"), /NAME=SUBJECT:VERSION/);
});
