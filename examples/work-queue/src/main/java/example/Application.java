package example;

import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;
import org.springframework.kafka.listener.ContainerProperties.ShareAckMode;

/** The entry point, and the configuration of the share consumers. */
@SpringBootApplication
public class Application {
  public static void main(String[] arguments) {
    // A permanent service would not close the context.
    SpringApplication.run(Application.class, arguments).close();
  }

  @Bean
  ShareKafkaListenerContainerFactory<String, String> queue(@Value("${spring.kafka.bootstrap-servers}") String servers) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", servers,
        "key.deserializer", StringDeserializer.class,
        "value.deserializer", StringDeserializer.class);
    var consumers = new DefaultShareConsumerFactory<String, String>(settings);

    var containers = new ShareKafkaListenerContainerFactory<>(consumers);
    containers.getContainerProperties().setShareAckMode(ShareAckMode.MANUAL);
    return containers;
  }
}
