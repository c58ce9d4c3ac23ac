package chronik;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Members on Kafka's own client. See tests/groups/application.py. */
public final class Member implements ConsumerRebalanceListener {
  private static final Duration POLL = Duration.ofMillis(100);
  private static final Duration WORK = Duration.ofMillis(20);
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
  private static final Map<AcknowledgeType, String> OUTCOMES =
      Map.of(AcknowledgeType.ACCEPT, "accepted", AcknowledgeType.RELEASE, "released", AcknowledgeType.REJECT, "rejected");
  private static volatile boolean stopping;

  private final Map<String, Object> settings = new HashMap<>();
  private final String topic;
  private final String name;
  private final FileOutputStream history;

  private Member(String[] arguments, String group) throws IOException {
    settings.putAll(Map.of("bootstrap.servers", arguments[0], "group.id", group, "reconnect.backoff.max.ms", 200, "fetch.max.wait.ms", 100));
    topic = arguments[1];
    history = new FileOutputStream(arguments[2] + "/" + group, true);
    name = arguments[3];
  }

  public static void main(String[] arguments) {
    List<Thread> threads = new ArrayList<>();
    for (String argument : List.of(arguments).subList(4, arguments.length)) {
      String[] groupAndKind = argument.split("=");
      threads.add(new Thread(() -> {
        try {
          new Member(arguments, groupAndKind[0]).run(groupAndKind[1]);
        } catch (IOException | InterruptedException | RuntimeException error) {
          error.printStackTrace();
          Runtime.getRuntime().halt(1);
        }
      }));
    }
    threads.forEach(Thread::start);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      try {
        for (Thread thread : threads) {
          thread.join();
        }
      } catch (InterruptedException error) {
        throw new IllegalStateException(error);
      }
    }));
  }

  private void run(String kind) throws InterruptedException {
    if (kind.equals("share")) {
      share();
      return;
    }
    settings.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", false));
    settings.putAll(kind.equals("consumer") ? Map.of("group.protocol", "consumer") : Map.of(
        "group.protocol", "classic", "session.timeout.ms", 6000, "heartbeat.interval.ms", 200,
        "partition.assignment.strategy", (kind.equals("eager") ? RangeAssignor.class : CooperativeStickyAssignor.class).getName()));
    consume();
  }

  private void consume() throws InterruptedException {
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic), this);
      while (!stopping) {
        var records = consumer.poll(POLL);
        records.forEach(record -> report("read", List.of(record.partition(), record.offset())));
        Thread.sleep(WORK.toMillis());
        try {
          consumer.commitSync(records.nextOffsets(), CALL_TIMEOUT);
          records.nextOffsets().forEach((partition, next) -> report("committed", List.of(partition.partition(), next.offset())));
        } catch (CommitFailedException | RebalanceInProgressException | RetriableException error) {
          System.err.println(error);
        }
      }
    }
  }

  private static AcknowledgeType answer(ConsumerRecord<?, ?> record) {
    if (record.offset() % 25 == 7) {
      return AcknowledgeType.REJECT;
    }
    return record.offset() % 10 == 3 && record.deliveryCount().get() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
  }

  private void share() throws InterruptedException {
    settings.put("share.acknowledgement.mode", "explicit");
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (!stopping) {
        var records = consumer.poll(POLL);
        for (var record : records) {
          report("read", List.of(record.partition(), record.offset(), record.deliveryCount().get()));
          consumer.acknowledge(record, answer(record));
        }
        Thread.sleep(WORK.toMillis());
        Set<Integer> confirmed = new HashSet<>();
        consumer.commitSync(CALL_TIMEOUT).forEach((partition, error) -> error.ifPresentOrElse(
            System.err::println, () -> confirmed.add(partition.partition())));
        for (var record : records) {
          if (confirmed.contains(record.partition())) {
            report(OUTCOMES.get(answer(record)), List.of(record.partition(), record.offset()));
          }
        }
      }
    }
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    report("assigned", numbers(partitions));
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    report("revoked", numbers(partitions));
  }

  @Override
  public void onPartitionsLost(Collection<TopicPartition> partitions) {
    report("lost", numbers(partitions));
  }

  private static List<Integer> numbers(Collection<TopicPartition> partitions) {
    return partitions.stream().map(TopicPartition::partition).toList();
  }

  private void report(String event, List<? extends Number> numbers) {
    try {
      history.write(numbers.stream().map(String::valueOf).collect(Collectors.joining(" ", name + " " + event + " ", "\n")).getBytes());
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
