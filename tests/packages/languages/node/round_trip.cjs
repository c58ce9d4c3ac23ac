const { Kafka, logLevel } = require("kafkajs");

/** Writes a record to the topic `orders`, and resolves to the first value that a consumer group reads. */
module.exports = async function roundTrip(broker, value) {
  const kafka = new Kafka({ brokers: broker.addresses, logLevel: logLevel.NOTHING });

  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value }] });
  await producer.disconnect();

  const consumer = kafka.consumer({ groupId: "g", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const message = await new Promise((resolve) => consumer.run({ eachMessage: async (read) => resolve(read.message) }));
  await consumer.disconnect();
  return message.value.toString();
};
