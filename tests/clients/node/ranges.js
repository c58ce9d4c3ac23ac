// A reader of offset ranges: `ranges.js ISOLATION TOPIC:FROM:END…`. See tests/histories/readers.py.
"use strict";

const { kafka, unique } = require("./support");
const { awaitState } = require("../../support/waiting.cjs");

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function read(isolation, ...ranges) {
  const starts = new Map();
  const ends = new Map();
  for (const [topic, from, end] of ranges.map((range) => range.split(":"))) {
    starts.set(topic, from);
    ends.set(topic, Number(end));
  }

  const consumer = kafka.consumer({
    groupId: unique("ranges"),
    readUncommitted: isolation === "read_uncommitted",
    maxWaitTimeInMs: 100,
  });
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error));
  consumer.on(consumer.events.GROUP_JOIN, () =>
    starts.forEach((offset, topic) => consumer.seek({ topic, partition: 0, offset })),
  );
  await consumer.connect();
  await consumer.subscribe({ topics: [...starts.keys()] });

  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ topic, message }) => {
      console.log([topic, message.offset, message.key, message.value].join("\t"));
      if (Number(message.offset) + 1 >= ends.get(topic)) ends.delete(topic);
    },
  });
  await awaitState("the end of each range", () => ends.size === 0, { timeoutMs: Infinity });
  await consumer.disconnect();
}

read(...process.argv.slice(2)).catch(fail);
