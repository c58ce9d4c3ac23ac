// Programs that produce one record, in five languages.

/** @type {Record<string, (address: string, topic: string) => string>} */
export const SAMPLES = {
  Python: (address, topic) => `# pip install confluent-kafka
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": "${address}"})
producer.produce("${topic}", value="hello")
producer.flush()`,

  Java: (address, topic) => `// org.apache.kafka:kafka-clients
var settings = new Properties();
settings.put("bootstrap.servers", "${address}");
try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
    producer.send(new ProducerRecord<>("${topic}", "hello")).get();
}`,

  Go: (address, topic) => `// go get github.com/twmb/franz-go/pkg/kgo
client, err := kgo.NewClient(kgo.SeedBrokers("${address}"), kgo.AllowAutoTopicCreation())
if err != nil {
	log.Fatal(err)
}
defer client.Close()
record := &kgo.Record{Topic: "${topic}", Value: []byte("hello")}
if err := client.ProduceSync(context.Background(), record).FirstErr(); err != nil {
	log.Fatal(err)
}`,

  JavaScript: (address, topic) => `// npm install kafkajs
import { Kafka } from "kafkajs";

const producer = new Kafka({ brokers: ["${address}"] }).producer();
await producer.connect();
await producer.send({ topic: "${topic}", messages: [{ value: "hello" }] });
await producer.disconnect();`,

  Rust: (address, topic) => `// cargo add rdkafka tokio --features tokio/full
let producer: FutureProducer = ClientConfig::new().set("bootstrap.servers", "${address}").create()?;
let record = FutureRecord::<(), str>::to("${topic}").payload("hello");
producer.send(record, Duration::from_secs(10)).await.map_err(|(error, _)| error)?;`,
};
