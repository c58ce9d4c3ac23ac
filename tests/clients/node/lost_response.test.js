// Transactions of kafkajs while one response is lost. It then uses its sequence numbers again for other records.

const assert = require("node:assert/strict");
const net = require("node:net");
const test = require("node:test");
const { Kafka, logLevel } = require("kafkajs");
const { BROKERS, makeTopic, member, unique } = require("./support");
const { awaitState } = require("../../support/waiting.cjs");

const DEADLINE = { timeout: 120_000 };
const PRODUCE = 0;
const TRANSACTIONS = 18;
const CONCURRENT_SENDS = 20;
/** The transaction that loses a response. */
const UNLUCKY = 1;
/** Kafka only recovers. It loses the records that it takes for duplicates, and several transactions can fail. */
const IS_KAFKA = process.env.TARGET.startsWith("kafka");

/** Sockets that can end their connection instead of delivering the response to the next Produce request. */
class Network {
  losesNext = false;
  lost = 0;

  connect = ({ host, port, onConnect }) => {
    const socket = net.connect({ host, port }, onConnect);
    const write = socket.write.bind(socket);
    const emit = socket.emit.bind(socket);
    let lostCorrelationId;

    socket.write = (frame, ...rest) => {
      if (this.losesNext && frame.readInt16BE(4) === PRODUCE) {
        this.losesNext = false;
        lostCorrelationId = frame.subarray(8, 12);
      }
      return write(frame, ...rest);
    };
    socket.emit = (event, ...values) => {
      if (event !== "data" || !lostCorrelationId?.equals(values[0].subarray(4, 8))) return emit(event, ...values);
      this.lost += 1;
      socket.destroy(new Error("the response is lost"));
      return true;
    };
    return socket;
  };
}

/** Runs all transactions, and aborts those whose `send` fails. Returns the failed ones and the committed values. */
async function runTransactions(send) {
  const network = new Network();
  const kafka = new Kafka({ brokers: BROKERS, logLevel: logLevel.NOTHING, socketFactory: network.connect });
  const producer = kafka.producer({ transactionalId: unique("lost"), idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();

  const failed = [];
  const committed = [];
  try {
    for (let number = 0; number < TRANSACTIONS; number++) {
      const transaction = await producer.transaction();
      network.losesNext = number === UNLUCKY;
      const values = await send(transaction, number).catch(() => null);
      if (values) {
        await transaction.commit();
        committed.push(...values);
      } else {
        await transaction.abort();
        failed.push(number);
      }
    }
  } finally {
    await producer.disconnect();
  }

  assert.equal(network.lost, 1);
  assert.ok(!failed.includes(TRANSACTIONS - 1), `the producer has not recovered; failed: ${failed}`);
  return { failed, committed };
}

async function assertContains(topic, values) {
  const reader = await member(unique("reader"), topic);
  const received = () => reader.received.map((message) => String(message.value));
  try {
    await awaitState("all committed records", () => values.every((value) => received().includes(value)));
    assert.deepEqual(received().toSorted(), values.toSorted());
  } finally {
    await reader.stop();
  }
}

for (const { name, partitions, key } of [
  { name: "keys", partitions: 3, key: (value) => value },
  { name: "one partition", partitions: 1, key: () => null },
]) {
  test(
    `concurrent sends with ${name} recover after a lost response, and commit each record once`,
    DEADLINE,
    async () => {
      const topic = await makeTopic("lost", partitions);
      const send = async (transaction, values) => {
        await transaction.send({ topic, messages: values.map((value) => ({ key: key(value), value })) });
        return values;
      };

      const { failed, committed } = await runTransactions(async (transaction, number) => {
        const valuesOf = (index) => [..."abcdef"].map((letter) => `${number}-${index}${letter}`);
        const sends = Array.from({ length: CONCURRENT_SENDS }, (_, index) => send(transaction, valuesOf(index)));

        // kafkajs would repeat an unfinished send in the next transaction.
        await Promise.allSettled(sends);
        return (await Promise.all(sends)).flat();
      });

      if (IS_KAFKA) return;
      const others = failed.filter((number) => number !== UNLUCKY);
      assert.deepEqual(others, []);
      await assertContains(topic, committed);
    },
  );
}

test(
  "later transactions commit after a retry has put records without keys into other partitions",
  DEADLINE,
  async () => {
    const topic = await makeTopic("lost", 3);

    const { failed, committed } = await runTransactions(async (transaction, number) => {
      const values = [..."abcd"].map((letter) => `${number}${letter}`);
      await transaction.send({ topic, messages: values.map((value) => ({ value })) });
      return values;
    });

    if (IS_KAFKA) return;
    const others = failed.filter((number) => number !== UNLUCKY);
    assert.deepEqual(others, []);
    await assertContains(topic, committed);
  },
);
