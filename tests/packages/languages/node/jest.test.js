const { afterAll, beforeAll, expect, jest: mocks, test } = require("@jest/globals");
const { startBroker } = require("chronik-stream");
const roundTrip = require("./round_trip.cjs");

let broker;
beforeAll(async () => {
  broker = await startBroker({ topics: ["orders"] });
});
afterAll(() => broker.stop());

test("a group reads a record", async () => {
  expect(await roundTrip(broker, "hello")).toBe("hello");
});

test("the time limit ignores fake timers", async () => {
  mocks.useFakeTimers();
  await expect(startBroker({ timeoutMs: 0 })).rejects.toThrow("not ready after 0 ms");
  mocks.useRealTimers();
});
