import { startBroker } from "chronik-stream";
import { expect, onTestFinished, test } from "vitest";
import roundTrip from "./round_trip.cjs";

test("a group reads a record", async () => {
  const broker = await startBroker({ topics: ["orders"] });
  onTestFinished(broker.stop);

  expect(await roundTrip(broker, "hello")).toBe("hello");
});
