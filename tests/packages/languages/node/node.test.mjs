import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { StartError, startBroker } from "chronik-stream";
import { Kafka } from "kafkajs";
import roundTrip from "./round_trip.cjs";

test("a group reads a record", async (t) => {
  const broker = await startBroker({ topics: ["orders"] });
  t.after(broker.stop);

  assert.equal(await roundTrip(broker, "hello"), "hello");
});

test("options apply, and stop deletes the data", async () => {
  const apply = new URL("setup.yaml", import.meta.url);
  writeFileSync(new URL("order.avsc", import.meta.url), '"string"');
  writeFileSync(apply, "schemas: [{subject: a, file: order.avsc}]");
  const config = { "num.io.threads": 3, "log.cleanup.policy": ["compact", "delete"] };
  const broker = await startBroker({ topics: { orders: 3 }, apply, config, nodes: 2 });

  const admin = new Kafka({ brokers: broker.bootstrapServers.split(",") }).admin();
  assert.equal((await admin.fetchTopicOffsets("orders")).length, 3);
  assert.equal((await admin.describeCluster()).brokers.length, 2);
  await admin.disconnect();

  assert.deepEqual(await (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json(), ["a"]);
  assert.equal((await fetch(`${broker.consoleUrl}/readyz`)).status, 200);
  assert.match(broker.warnings[0], /num.io.threads/);
  assert.match(broker.log(), /storage opened/);

  await broker.stop();
  assert.equal(broker.log(), "");
  await broker.stop();
});

test("a failed start has its reason", async () => {
  const isExpected = (error) => error instanceof StartError && error.message.includes("num.partitions");
  await assert.rejects(startBroker({ config: { "num.partition": 3 } }), isExpected);
  await assert.rejects(startBroker({ timeout: 60 }), /there is no option timeout;.*timeoutMs/);
});
