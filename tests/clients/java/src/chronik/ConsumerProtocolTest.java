package chronik;

import static chronik.Broker.assigned;
import static chronik.Broker.eventually;
import static chronik.Broker.get;
import static chronik.Broker.sendNumbers;
import static chronik.Broker.topic;
import static chronik.Broker.unique;
import static chronik.GroupsTest.poll;
import static chronik.GroupsTest.settle;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.errors.UnsupportedAssignorException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Groups with the consumer protocol (KIP-848): assignors, subscriptions, static members, and the change of the protocol. */
class ConsumerProtocolTest {
  private static Admin admin;
  private final String group = unique("consumer");
  private final Set<String> seen = new HashSet<>();

  @BeforeAll
  static void connect() {
    admin = Broker.admin();
  }

  @AfterAll
  static void disconnect() {
    admin.close();
  }

  private KafkaConsumer<byte[], byte[]> member(String topic, Object... settings) {
    return Broker.member(group, topic, Stream.concat(Stream.of("group.protocol", "consumer"), Stream.of(settings)).toArray());
  }

  private KafkaConsumer<byte[], byte[]> matching(String pattern) {
    var member = Broker.consumer("group.id", group, "group.protocol", "consumer", "auto.offset.reset", "earliest", "fetch.max.wait.ms", 50);
    member.subscribe(new SubscriptionPattern(pattern));
    return member;
  }

  private ConsumerGroupDescription describe() {
    return get(admin.describeConsumerGroups(List.of(group)).all()).get(group);
  }

  private void awaitTopics(KafkaConsumer<byte[], byte[]> member, String... topics) {
    eventually(() -> {
      poll(List.of(member), seen);
      return member.assignment().stream().map(TopicPartition::topic).collect(Collectors.toSet()).equals(Set.of(topics));
    });
  }

  private static void assertPollFails(Class<? extends Throwable> error, KafkaConsumer<byte[], byte[]> member) {
    assertThrows(error, () -> eventually(() -> !member.poll(Duration.ofMillis(50)).isEmpty()));
  }

  @ParameterizedTest
  @ValueSource(strings = {"uniform", "range"})
  void theBrokerAssignsPartitions(String assignor) {
    String topic = topic(admin, "assignor", 6);
    try (var first = member(topic, "group.remote.assignor", assignor)) {
      settle(List.of(first), 6, seen);
      try (var second = member(topic); var third = member(topic)) {
        var all = List.of(first, second, third);
        settle(all, 2, seen);
        assertEquals(6, all.stream().flatMap(member -> assigned(member).stream()).distinct().count());
        eventually(() -> {
          poll(all, seen);
          return describe().groupState() == GroupState.STABLE;
        });
        ConsumerGroupDescription description = describe();
        assertEquals(GroupType.CONSUMER, description.type());
        assertEquals(assignor, description.partitionAssignor());
        assertEquals(description.groupEpoch(), description.targetAssignmentEpoch());
        for (var member : description.members()) {
          assertEquals(description.groupEpoch(), member.memberEpoch());
          assertEquals(Optional.of(member.assignment()), member.targetAssignment());
          assertEquals(2, member.assignment().topicPartitions().size());
        }
      }
      settle(List.of(first), 6, seen);
    }
  }

  @Test
  void onlyMovedPartitionsAreRevokedAndTheirCommitIsKept() {
    String topic = topic(admin, "revoke", 2);
    sendNumbers(topic, 0, 0, 3);
    sendNumbers(topic, 1, 0, 3);
    Map<TopicPartition, OffsetAndMetadata> revoked = new HashMap<>();
    try (var first = member(topic)) {
      first.subscribe(List.of(topic), new ConsumerRebalanceListener() {
        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
          // A commit that crosses a change of the epoch is valid only for partitions that the member still has.
          Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
          partitions.forEach(partition -> offsets.put(partition, new OffsetAndMetadata(2)));
          first.commitSync(offsets);
          revoked.putAll(offsets);
        }
      });
      Broker.poll(first, 6);
      try (var second = member(topic)) {
        eventually(() -> {
          first.poll(Duration.ofMillis(20));
          poll(List.of(second), seen);
          return !seen.isEmpty();
        });
        assertEquals(second.assignment(), revoked.keySet());
        assertEquals(Set.of(assigned(second).iterator().next() + ":2"), seen);
      }
    }
  }

  @Test
  void theAssignmentFollowsSubscriptionsAndTopics() {
    String first = topic(admin, "first", 1);
    String second = topic(admin, "second", 1);
    try (var member = member(first, "allow.auto.create.topics", false)) {
      awaitTopics(member, first);
      member.subscribe(List.of(first, second));
      awaitTopics(member, first, second);
      get(admin.createPartitions(Map.of(second, NewPartitions.increaseTo(3))).all());
      settle(List.of(member), 4, seen);
      get(admin.deleteTopics(List.of(first)).all());
      awaitTopics(member, second);
      member.unsubscribe();
      eventually(() -> describe().groupState() == GroupState.EMPTY);
    }
  }

  @Test
  void theBrokerMatchesAPatternAgainstWholeNames() {
    String topic = topic(admin, group + ".a", 1);
    topic(admin, "x" + group + ".a", 1);
    topic(admin, group + "-a", 1);
    try (var member = matching(Pattern.quote(group + ".") + "[ab]-.*")) {
      awaitTopics(member, topic);
    }
  }

  @Test
  void anInvalidPatternAndAnUnknownAssignorAreRejected() {
    try (var pattern = matching("a)|(b"); var assignor = member(topic(admin, "unknown", 1), "group.remote.assignor", "absent")) {
      assertPollFails(InvalidRegularExpression.class, pattern);
      assertPollFails(UnsupportedAssignorException.class, assignor);
    }
  }

  @Test
  void aStaticMemberKeepsItsPartitionsUntilItIsRemoved() {
    String topic = topic(admin, "static", 2);
    try (var stays = member(topic)) {
      Set<Integer> had;
      try (var goes = member(topic, "group.instance.id", "goes"); var thief = member(topic, "group.instance.id", "goes")) {
        settle(List.of(stays, goes), 1, seen);
        had = assigned(goes);
        assertPollFails(UnreleasedInstanceIdException.class, thief);
      }
      Optional<Integer> epoch = describe().groupEpoch();
      try (var back = member(topic, "group.instance.id", "goes")) {
        settle(List.of(stays, back), 1, seen);
        assertEquals(had, assigned(back));
        assertEquals(epoch, describe().groupEpoch());
      }
      var removal = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("goes")));
      get(admin.removeMembersFromConsumerGroup(group, removal).all());
      settle(List.of(stays), 2, seen);
    }
  }

  @Test
  void aGroupChangesItsProtocolWithMembersAndKeepsItsOffsets() {
    String topic = topic(admin, "convert", 2);
    var offsets = Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(0, "kept"));
    try (var classic = Broker.member(group, topic)) {
      settle(List.of(classic), 2, seen);
      classic.commitSync(offsets);
      try (var modern = member(topic)) {
        settle(List.of(classic, modern), 1, seen);
        assertEquals(GroupType.CONSUMER, describe().type());
        assertEquals(Set.of(true, false), describe().members().stream().map(member -> member.upgraded().get()).collect(Collectors.toSet()));
        assertEquals(offsets, modern.committed(offsets.keySet()));
      }
      settle(List.of(classic), 2, seen);
      assertEquals(GroupType.CLASSIC, describe().type());
      assertEquals(offsets, classic.committed(offsets.keySet()));
    }
  }
}
