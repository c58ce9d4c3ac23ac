package example;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.springframework.boot.CommandLineRunner;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.stereotype.Component;

/** The producer: submits jobs, and waits until each is done or is a dead letter. */
@Component
class Submitter implements CommandLineRunner {
  private static final List<String> FILES = List.of("logo.png", "busy.png", "offline.png", "notes.txt");

  private final KafkaTemplate<String, String> kafka;
  private final BlockingQueue<Worker.JobEnded> ended = new LinkedBlockingQueue<>();

  Submitter(KafkaTemplate<String, String> kafka) {
    this.kafka = kafka;
  }

  @Override
  public void run(String... arguments) throws Exception {
    Set<String> pending = new HashSet<>();
    for (String file : FILES) {
      String id = UUID.randomUUID().toString();
      kafka.send("example.jobs", id, file).get();
      pending.add(id);
    }

    while (!pending.isEmpty()) {
      Worker.JobEnded job = ended.poll(1, TimeUnit.MINUTES);
      if (job == null) {
        throw new TimeoutException("no job has ended for a minute; see `chronik why group example.workers`");
      }
      pending.remove(job.id());
    }

    System.out.printf("All %d jobs have ended.%n", FILES.size());
  }

  @EventListener
  void onJobEnded(Worker.JobEnded job) {
    ended.add(job);
  }
}
