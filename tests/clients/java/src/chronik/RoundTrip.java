package chronik;

import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** The Java client of security/test_cluster.py, which describes its environment and output. Arguments: keys and values of settings. */
final class RoundTrip {
  private RoundTrip() {}

  public static void main(String[] arguments) {
    Object[] settings = arguments;
    String topic = Broker.required("TOPIC");
    List<ProducerRecord<byte[], byte[]>> records = IntStream.range(0, 3)
        .mapToObj(partition -> new ProducerRecord<byte[], byte[]>(topic, partition, null, String.valueOf(partition).getBytes())).toList();
    Broker.send(records, settings);
    try (KafkaConsumer<byte[], byte[]> consumer = Broker.member(topic, topic, settings)) {
      Broker.poll(consumer, records.size()).forEach(record -> System.out.println("read " + new String(record.value())));
    }
  }
}
