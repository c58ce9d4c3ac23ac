package example;

import java.io.IOException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.support.ShareAcknowledgment;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.stereotype.Component;

/** The listeners for jobs and dead letters. The key of a job is its ID, and the value is the name of a file. */
@Component
class Worker {
  record JobEnded(String id) {}

  private final ApplicationEventPublisher events;

  Worker(ApplicationEventPublisher events) {
    this.events = events;
  }

  /** Two threads share the one partition. */
  @KafkaListener(topics = "example.jobs", groupId = "example.workers", containerFactory = "queue", concurrency = "2")
  void onJob(ConsumerRecord<String, String> job, ShareAcknowledgment outcome) {
    try {
      resize(job.value(), job.deliveryCount().orElseThrow());
      print(job, "resized");
      outcome.acknowledge();
      events.publishEvent(new JobEnded(job.key()));
    } catch (IOException temporary) {
      // The broker delivers the job again after a delay, unless this was its last attempt.
      print(job, temporary.getMessage());
      outcome.release();
    } catch (IllegalArgumentException permanent) {
      // A retry would not help, so the job becomes a dead letter at once.
      print(job, permanent.getMessage());
      outcome.reject();
    }
  }

  /** The broker writes the dead letters, and an ordinary consumer group reads them. */
  @KafkaListener(topics = "dlq.example.jobs", groupId = "example.alerts")
  void onDeadLetter(ConsumerRecord<String, String> letter, @Header("__dlq.errors.message") String reason) {
    System.out.printf("%s is a dead letter: %s%n", letter.value(), reason);
    events.publishEvent(new JobEnded(letter.key()));
  }

  private static void print(ConsumerRecord<String, String> job, String result) {
    System.out.printf("%s, attempt %d: %s%n", job.value(), job.deliveryCount().orElseThrow(), result);
  }

  /** A substitute for real work, with each kind of failure. */
  private static void resize(String file, int attempt) throws IOException {
    if (!file.endsWith(".png")) {
      throw new IllegalArgumentException("the file is not an image");
    }
    if (file.equals("busy.png") && attempt == 1) {
      throw new IOException("the storage is busy");
    }
    if (file.equals("offline.png")) {
      throw new IOException("the storage is offline");
    }
  }
}
