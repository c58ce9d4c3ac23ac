package chronik;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/** A reader of offset ranges: {@code Ranges ISOLATION TOPIC:FROM:END…}. See tests/histories/readers.py. */
final class Ranges {
  private Ranges() {}

  private record Range(TopicPartition partition, long from, long end) {
    static Range parse(String argument) {
      String[] fields = argument.split(":");
      return new Range(new TopicPartition(fields[0], 0), Long.parseLong(fields[1]), Long.parseLong(fields[2]));
    }
  }

  public static void main(String[] arguments) {
    List<Range> ranges = Arrays.stream(arguments).skip(1).map(Range::parse).toList();
    try (KafkaConsumer<byte[], byte[]> consumer = Broker.consumer("isolation.level", arguments[0], "fetch.max.wait.ms", 100)) {
      consumer.assign(ranges.stream().map(Range::partition).toList());
      ranges.forEach(range -> consumer.seek(range.partition(), range.from()));

      while (ranges.stream().anyMatch(range -> consumer.position(range.partition()) < range.end())) {
        for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(100))) {
          System.out.println(record.topic() + "\t" + record.offset() + "\t" + text(record.key()) + "\t" + text(record.value()));
        }
      }
    }
  }

  private static String text(byte[] bytes) {
    return bytes == null ? "" : new String(bytes, StandardCharsets.UTF_8);
  }
}
