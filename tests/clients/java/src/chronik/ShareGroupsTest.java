package chronik;

import static chronik.Broker.eventually;
import static chronik.Broker.failure;
import static chronik.Broker.get;
import static chronik.Broker.sendNumbers;
import static chronik.Broker.unique;
import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ShareGroupDescription;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InconsistentGroupProtocolException;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Share groups (KIP-932): acknowledgements, locks, delivery counts, dead letters, and the administration of groups. */
class ShareGroupsTest {
  private static Admin admin;
  private final String group = unique("queue");
  private final String topic = Broker.topic(admin, "queue", 1);
  private final TopicPartition partition = new TopicPartition(topic, 0);

  @BeforeAll
  static void connect() {
    admin = Broker.admin();
  }

  @AfterAll
  static void disconnect() {
    admin.close();
  }

  /** The group starts at the first record, and has these other settings. */
  private void configure(String... settings) {
    var resource = new ConfigResource(ConfigResource.Type.GROUP, group);
    List<AlterConfigOp> changes = new ArrayList<>();
    Broker.properties(settings, "share.auto.offset.reset", "earliest").forEach((key, value) ->
        changes.add(new AlterConfigOp(new ConfigEntry((String) key, (String) value), AlterConfigOp.OpType.SET)));
    get(admin.incrementalAlterConfigs(Map.of(resource, changes)).all());
    eventually(() -> get(admin.describeConfigs(List.of(resource)).all()).get(resource).get("share.auto.offset.reset").value().equals("earliest"));
  }

  private KafkaShareConsumer<String, String> member(Object... settings) {
    var all = Broker.properties(settings, "bootstrap.servers", Broker.BOOTSTRAP, "group.id", group,
        "share.acknowledgement.mode", "explicit", "fetch.max.wait.ms", 50);
    var member = new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    member.subscribe(List.of(topic));
    return member;
  }

  /** The records of the next poll that returns any. */
  private static List<ConsumerRecord<String, String>> next(KafkaShareConsumer<String, String> member) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    eventually(() -> {
      member.poll(Duration.ofMillis(200)).forEach(records::add);
      return !records.isEmpty();
    });
    return records;
  }

  /** For a member that does not receive every record: it has not started yet, or another one fetches ahead. */
  private List<ConsumerRecord<String, String>> writeUntilReceived(KafkaShareConsumer<String, String> member) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    eventually(() -> {
      sendNumbers(topic, 0, 0, 1);
      member.poll(Duration.ofMillis(200)).forEach(records::add);
      return !records.isEmpty();
    });
    return records;
  }

  /** Each record as value#delivery count. */
  private static List<String> deliveries(List<ConsumerRecord<String, String>> records) {
    return records.stream().map(record -> record.value() + "#" + record.deliveryCount().get()).toList();
  }

  /** Acknowledges the records with one type each. Returns the error of the broker. */
  private static Optional<KafkaException> acknowledge(
      KafkaShareConsumer<String, String> member, List<ConsumerRecord<String, String>> records, AcknowledgeType... types) {
    assertEquals(types.length, records.size());
    for (int i = 0; i < types.length; i++) {
      member.acknowledge(records.get(i), types[i]);
    }
    return member.commitSync().values().iterator().next();
  }

  /** Checks the next deliveries, and acknowledges them. */
  private static void expect(KafkaShareConsumer<String, String> member, List<String> deliveries, AcknowledgeType... types) {
    var records = next(member);
    assertEquals(deliveries, deliveries(records));
    assertEquals(Optional.empty(), acknowledge(member, records, types));
  }

  /** Writes the numbers in one batch. */
  private void sendBatch(int count, Object... settings) {
    try (var producer = Broker.producer(settings)) {
      producer.partitionsFor(topic);
      IntStream.range(0, count).forEach(number -> producer.send(new ProducerRecord<>(topic, Integer.toString(number).getBytes())));
    }
  }

  private void sendBatch(int count) {
    sendBatch(count, "linger.ms", 5000);
  }

  private Map<TopicPartition, SharePartitionOffsetInfo> offsets() {
    return get(admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(group));
  }

  private void awaitLag(long lag) {
    eventually(() -> offsets().get(partition) != null && offsets().get(partition).lag().equals(Optional.of(lag)));
  }

  private ShareGroupDescription describe() {
    return get(admin.describeShareGroups(List.of(group)).all()).get(group);
  }

  @Test
  void twoMembersHoldDifferentRecordsOfOnePartition() {
    configure();
    try (var first = member(); var second = member("share.acknowledgement.mode", "implicit")) {
      sendNumbers(topic, 0, 0, 1);
      var held = next(first);
      assertNotEquals(0, writeUntilReceived(second).get(0).offset());
      assertEquals(GroupState.STABLE, describe().groupState());
      assertEquals(
          List.of(Set.of(partition), Set.of(partition)),
          describe().members().stream().map(member -> member.assignment().topicPartitions()).toList());
      assertEquals(Optional.empty(), acknowledge(first, held, ACCEPT));
    }
  }

  @Test
  void onlyReleasedAndUnacknowledgedRecordsReturn() {
    configure();
    sendBatch(3);
    try (var member = member()) {
      expect(member, List.of("0#1", "1#1", "2#1"), ACCEPT, RELEASE, REJECT);
      awaitLag(1);
      assertEquals(List.of("1#2"), deliveries(next(member)));
    }
    try (var member = member()) {
      expect(member, List.of("1#3"), ACCEPT);
      sendNumbers(topic, 0, 3, 4);
      expect(member, List.of("3#1"), ACCEPT);
    }
  }

  @Test
  void aLockExpiresUnlessItIsRenewed() {
    configure("share.record.lock.duration.ms", "4000");
    try (var renewing = member(); var late = member(); var waiting = member()) {
      sendNumbers(topic, 0, 0, 1);
      assertEquals(Optional.empty(), acknowledge(renewing, next(renewing), RENEW));
      assertEquals(Optional.of(4000), renewing.acquisitionLockTimeoutMs());
      // This lock begins later than the first one.
      sendNumbers(topic, 0, 1, 2);
      var expired = awaitWhileRenewing(late, renewing);
      var returned = awaitWhileRenewing(waiting, renewing);
      assertEquals(List.of("1#2"), deliveries(returned));
      assertInstanceOf(InvalidRecordStateException.class, acknowledge(late, expired, ACCEPT).get());
      assertEquals(Optional.empty(), acknowledge(waiting, returned, ACCEPT));
      expect(renewing, List.of("0#1"), ACCEPT);
      awaitLag(0);
    }
  }

  private static List<ConsumerRecord<String, String>> awaitWhileRenewing(
      KafkaShareConsumer<String, String> member, KafkaShareConsumer<String, String> renewing) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    eventually(() -> {
      expect(renewing, List.of("0#1"), RENEW);
      member.poll(Duration.ofMillis(200)).forEach(records::add);
      return !records.isEmpty();
    });
    return records;
  }

  @Test
  void rejectedRecordsAndThoseWithoutAttemptsBecomeDeadLetters() {
    String letters = Broker.topic(admin, "dlq.queue", 1, "errors.deadletterqueue.group.enable", "true");
    configure("share.delivery.count.limit", "2",
        "errors.deadletterqueue.topic.name", letters, "errors.deadletterqueue.copy.record.enable", "true");
    sendBatch(3);
    try (var member = member()) {
      expect(member, List.of("0#1", "1#1", "2#1"), ACCEPT, REJECT, RELEASE);
      expect(member, List.of("2#2"), RELEASE);
      awaitLag(0);
    }
    Map<String, List<String>> found = new HashMap<>();
    for (var letter : Broker.read(letters, 0, 0, 2)) {
      var headers = List.of("topic", "partition", "offset", "group", "delivery.count").stream();
      found.put(new String(letter.value()), headers.map(name -> new String(letter.headers().lastHeader("__dlq.errors." + name).value())).toList());
    }
    assertEquals(Map.of("1", List.of(topic, "0", "1", group, "1"), "2", List.of(topic, "0", "2", group, "2")), found);
  }

  @Test
  void aRecordLimitSplitsACompressedBatch() {
    configure();
    sendBatch(5, "linger.ms", 5000, "compression.type", "lz4");
    try (var member = member("max.poll.records", 2, "share.acquire.mode", "record_limit")) {
      expect(member, List.of("0#1", "1#1"), ACCEPT, ACCEPT);
      expect(member, List.of("2#1", "3#1"), ACCEPT, ACCEPT);
      expect(member, List.of("4#1"), ACCEPT);
    }
  }

  @Test
  void readCommittedSkipsAbortedRecordsAndMarkers() {
    configure("share.isolation.level", "read_committed");
    try (var producer = Broker.producer("transactional.id", group); var member = member()) {
      producer.initTransactions();
      for (String value : List.of("aborted", "committed")) {
        producer.beginTransaction();
        get(producer.send(new ProducerRecord<>(topic, value.getBytes())));
        if (value.equals("aborted")) {
          producer.abortTransaction();
        } else {
          producer.commitTransaction();
        }
      }
      expect(member, List.of("committed#1"), ACCEPT);
      // The client acknowledges a marker as a gap, with a later poll.
      eventually(() -> member.poll(Duration.ofMillis(50)).isEmpty() && offsets().get(partition).lag().equals(Optional.of(0L)));
    }
  }

  @Test
  void theFirstFetchStartsAtTheEndUntilAnAdministratorMovesIt() {
    sendBatch(3);
    try (var member = member()) {
      assertTrue(writeUntilReceived(member).get(0).offset() >= 3);
      assertInstanceOf(GroupNotEmptyException.class, failure(admin.alterShareGroupOffsets(group, Map.of(partition, 2L)).all()));
      assertInstanceOf(GroupNotEmptyException.class, failure(admin.deleteShareGroups(List.of(group)).all()));
    }
    eventually(() -> describe().groupState() == GroupState.EMPTY);
    get(admin.alterShareGroupOffsets(group, Map.of(partition, 1L)).all());
    try (var member = member()) {
      assertEquals(List.of("1#1", "2#1"), deliveries(next(member)).subList(0, 2));
    }
    eventually(() -> describe().groupState() == GroupState.EMPTY);
    get(admin.deleteShareGroupOffsets(group, Set.of(topic)).all());
    assertEquals(Map.of(), offsets());
    assertEquals(1, get(admin.listGroups(ListGroupsOptions.forShareGroups()).all()).stream().filter(one -> one.groupId().equals(group)).count());
    get(admin.deleteShareGroups(List.of(group)).all());
    assertInstanceOf(GroupIdNotFoundException.class, failure(admin.describeShareGroups(List.of(group)).all()));
  }

  @Test
  void consumersCannotJoinAShareGroup() {
    configure();
    sendNumbers(topic, 0, 0, 1);
    try (var member = member();
        var classic = Broker.member(group, topic);
        var modern = Broker.member(group, topic, "group.protocol", "consumer")) {
      expect(member, List.of("0#1"), ACCEPT);
      assertThrows(InconsistentGroupProtocolException.class, () -> Broker.poll(classic, 1));
      assertThrows(GroupIdNotFoundException.class, () -> Broker.poll(modern, 1));
    }
  }
}
