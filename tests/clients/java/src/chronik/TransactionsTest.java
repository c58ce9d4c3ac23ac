package chronik;

import static chronik.Broker.eventually;
import static chronik.Broker.get;
import static chronik.Broker.sendNumbers;
import static chronik.Broker.topic;
import static chronik.Broker.unique;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Transactions with the reference client. */
class TransactionsTest {
  private static Admin admin;

  @BeforeAll
  static void connect() {
    admin = Broker.admin();
  }

  @AfterAll
  static void close() {
    admin.close();
  }

  private static KafkaProducer<byte[], byte[]> transactional(String id, Object... settings) {
    Object[] all = new Object[settings.length + 2];
    System.arraycopy(settings, 0, all, 0, settings.length);
    all[settings.length] = "transactional.id";
    all[settings.length + 1] = id;
    KafkaProducer<byte[], byte[]> producer = Broker.producer(all);
    producer.initTransactions();
    return producer;
  }

  private static void send(KafkaProducer<byte[], byte[]> producer, String topic, int partition, int value) {
    producer.send(new ProducerRecord<>(topic, partition, null, Integer.toString(value).getBytes()));
  }

  /** The first values that a read_committed consumer gets from a partition. */
  private static List<Integer> committed(String topic, int partition, int count) {
    try (KafkaConsumer<byte[], byte[]> consumer =
        Broker.consumer("isolation.level", "read_committed", "fetch.max.wait.ms", 50)) {
      TopicPartition tp = new TopicPartition(topic, partition);
      consumer.assign(List.of(tp));
      consumer.seek(tp, 0);
      return values(Broker.poll(consumer, count));
    }
  }

  private static List<Integer> values(List<ConsumerRecord<byte[], byte[]>> records) {
    return records.stream().map(record -> Integer.valueOf(new String(record.value()))).toList();
  }

  @Test
  void onlyCommittedTransactionsAreVisible() {
    String topic = topic(admin, "transactions", 3);
    try (KafkaProducer<byte[], byte[]> producer = transactional(unique("id"))) {
      List<Integer> expected = new ArrayList<>();
      for (int transaction = 0; transaction < 40; transaction++) {
        producer.beginTransaction();
        for (int partition = 0; partition < 3; partition++) {
          send(producer, topic, partition, transaction);
        }
        if (transaction % 3 == 0) {
          producer.flush();
          producer.abortTransaction();
        } else {
          producer.commitTransaction();
          expected.add(transaction);
        }
      }
      for (int partition = 0; partition < 3; partition++) {
        assertEquals(expected, committed(topic, partition, expected.size()));
      }
    }
  }

  @Test
  void emptyTransactionsCanEnd() {
    String topic = topic(admin, "empty", 1);
    try (KafkaProducer<byte[], byte[]> producer = transactional(unique("id"))) {
      producer.beginTransaction();
      producer.commitTransaction();
      producer.beginTransaction();
      producer.abortTransaction();
      producer.beginTransaction();
      send(producer, topic, 0, 7);
      producer.commitTransaction();
      assertEquals(List.of(7), committed(topic, 0, 1));
    }
  }

  @Test
  void theNextProducerFencesThePreviousOne() {
    String topic = topic(admin, "fencing", 1);
    String id = unique("id");
    try (KafkaProducer<byte[], byte[]> first = transactional(id)) {
      first.beginTransaction();
      send(first, topic, 0, 1);
      first.flush();
      try (KafkaProducer<byte[], byte[]> second = transactional(id)) {
        assertThrows(ProducerFencedException.class, first::commitTransaction);
        second.beginTransaction();
        send(second, topic, 0, 2);
        second.commitTransaction();
        assertEquals(List.of(2), committed(topic, 0, 1));
      }
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"classic", "consumer"})
  void offsetsAreCommittedWithTheRecords(String protocol) {
    String input = topic(admin, "input", 1);
    String output = topic(admin, "output", 1);
    String group = unique("group");
    TopicPartition source = new TopicPartition(input, 0);
    sendNumbers(input, 0, 0, 30);
    try (KafkaProducer<byte[], byte[]> producer = transactional(unique("id"))) {
      for (boolean commits : new boolean[] {false, true}) {
        try (KafkaConsumer<byte[], byte[]> consumer = Broker.member(group, input, "group.protocol", protocol)) {
          List<ConsumerRecord<byte[], byte[]>> records = Broker.poll(consumer, 30);
          assertEquals(0, records.get(0).offset(), "an aborted transaction commits no offsets");
          producer.beginTransaction();
          values(records).forEach(value -> send(producer, output, 0, value));
          producer.sendOffsetsToTransaction(Map.of(source, new OffsetAndMetadata(30)), consumer.groupMetadata());
          if (commits) {
            producer.commitTransaction();
          } else {
            producer.abortTransaction();
          }
        }
      }
    }
    eventually(() -> {
      OffsetAndMetadata offset = get(admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata()).get(source);
      return offset != null && offset.offset() == 30;
    });
    assertEquals(30, committed(output, 0, 30).size());
  }

  @Test
  void transactionsCanBeListedDescribedAndAborted() {
    String topic = topic(admin, "admin", 2);
    String id = unique("id");
    try (KafkaProducer<byte[], byte[]> producer = transactional(id, "transaction.timeout.ms", 50_000)) {
      producer.beginTransaction();
      send(producer, topic, 1, 1);
      producer.flush();
      TransactionDescription described = get(admin.describeTransactions(List.of(id)).description(id));
      assertEquals(TransactionState.ONGOING, described.state());
      assertEquals(50_000, described.transactionTimeoutMs());
      assertEquals(1, described.topicPartitions().size());
      assertFalse(get(admin.listTransactions().all()).stream().noneMatch(listing -> listing.transactionalId().equals(id)));
      get(admin.fenceProducers(List.of(id)).all());
      assertThrows(ProducerFencedException.class, producer::commitTransaction);
      sendNumbers(topic, 1, 5, 6);
      assertEquals(List.of(5), committed(topic, 1, 1));
    }
  }

  @Test
  void aTransactionThatTimesOutIsAborted() throws InterruptedException {
    String topic = topic(admin, "timeout", 1);
    try (KafkaProducer<byte[], byte[]> producer = transactional(unique("id"), "transaction.timeout.ms", 1_000)) {
      producer.beginTransaction();
      send(producer, topic, 0, 1);
      producer.flush();
      sendNumbers(topic, 0, 2, 3);
      // The consumer reads the next record as soon as the transaction has ended.
      assertEquals(List.of(2), committed(topic, 0, 1));
      producer.close(Duration.ZERO);
    }
  }
}
