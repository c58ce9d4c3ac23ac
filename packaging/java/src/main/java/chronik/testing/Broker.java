package chronik.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * A running Kafka-compatible broker on free ports of 127.0.0.1. This class needs no JUnit.
 *
 * <p>Its processes and data are removed by {@link #close}, and when the JVM ends in any way.
 */
public final class Broker implements AutoCloseable {
    private static final String WARNING = "warning: ";
    private static final List<Broker> RUNNING = new CopyOnWriteArrayList<>();

    private final DevProcess process;
    private final String bootstrapServers;
    private final String consoleUrl;
    private final String schemaRegistryUrl;
    private final List<Path> logs;
    private final List<String> warnings;

    private Broker(DevProcess process, List<String> output) {
        this.process = process;
        bootstrapServers = String.join(",", field(output, "address"));
        consoleUrl = field(output, "admin").get(0);
        // CHRONIK_BIN can name a release without a registry.
        schemaRegistryUrl = field(output, "registry").stream().findFirst().orElse("");
        logs = field(output, "log").stream().map(Path::of).toList();
        warnings = output.stream()
                .filter(line -> line.startsWith(WARNING))
                .map(line -> line.substring(WARNING.length()))
                .toList();
    }

    /** The options of a new broker, with their defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** The value of {@code bootstrap.servers} for clients. */
    public String bootstrapServers() {
        return bootstrapServers;
    }

    /** The address of the web console, the health checks and the metrics of the first node. */
    public String consoleUrl() {
        return consoleUrl;
    }

    /** The value of {@code schema.registry.url} for serializers; empty if the registry is disabled. */
    public String schemaRegistryUrl() {
        return schemaRegistryUrl;
    }

    /** The warnings of the start, such as a configuration key without effect. They are also logged. */
    public List<String> warnings() {
        return warnings;
    }

    /** The log output of all nodes so far; empty after {@link #close}. */
    public String log() {
        return logs.stream().map(Broker::readLog).collect(Collectors.joining());
    }

    /** Ends the broker and deletes its data. Further calls do nothing. */
    @Override
    public void close() {
        RUNNING.remove(this);
        process.stop();
    }

    @Override
    public String toString() {
        return "Broker at " + bootstrapServers;
    }

    /** The brokers that this JVM has started and not closed. */
    static List<Broker> running() {
        return List.copyOf(RUNNING);
    }

    /** The values of a text field of all nodes. The program prints each JSON field on its own line. */
    private static List<String> field(List<String> output, String name) {
        Pattern line = Pattern.compile(" +\"" + name + "\": \"(.*)\",?");
        return output.stream()
                .map(line::matcher)
                .filter(Matcher::matches)
                .map(match -> match.group(1).translateEscapes())
                .toList();
    }

    private static String readLog(Path path) {
        try {
            return new String(Files.readAllBytes(path), StandardCharsets.UTF_8);
        } catch (NoSuchFileException deleted) {
            return "";
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** The options of a broker. */
    public static final class Builder {
        private final List<String> topics = new ArrayList<>();
        private final Map<String, String> config = new LinkedHashMap<>();
        private Path setupFile;
        private int nodes = 1;
        private Duration timeout = Duration.ofSeconds(60);

        private Builder() {}

        /** Adds topics, such as {@code orders}, {@code orders:3} or {@code users:3:cleanup.policy=compact}. */
        public Builder topics(String... topics) {
            this.topics.addAll(List.of(topics));
            return this;
        }

        /** Sets a file of {@code chronik apply} with topics, users, rights, quotas, group settings and schemas. */
        public Builder apply(Path setupFile) {
            this.setupFile = setupFile;
            return this;
        }

        /** Sets a key of Kafka's {@code server.properties}. A collection becomes a list with commas. */
        public Builder config(String key, Object value) {
            config.put(key, property(value));
            return this;
        }

        /** Sets the size of the cluster, from 1 to 9. The default is 1. */
        public Builder nodes(int nodes) {
            this.nodes = nodes;
            return this;
        }

        /** Sets the time limit of the start. The default is 60 seconds. */
        public Builder timeout(Duration timeout) {
            this.timeout = timeout;
            return this;
        }

        /**
         * Starts a broker, and returns when its nodes and topics are ready.
         *
         * @throws StartException if the program is missing, refuses an option, or exceeds the time limit
         */
        public Broker start() {
            DevProcess process = new DevProcess(arguments());
            try {
                Broker broker = new Broker(process, process.awaitReady(timeout));
                for (String warning : broker.warnings) {
                    System.getLogger(Broker.class.getName()).log(System.Logger.Level.WARNING, warning);
                }
                RUNNING.add(broker);
                return broker;
            } catch (RuntimeException error) {
                process.stop();
                throw error;
            }
        }

        private List<String> arguments() {
            List<String> arguments = new ArrayList<>();
            arguments.add("--nodes=" + nodes);
            topics.forEach(topic -> arguments.add("--topic=" + topic));
            config.forEach((key, value) -> arguments.add("--override=" + key + "=" + value));
            if (setupFile != null) {
                arguments.add("--apply=" + setupFile);
            }
            return arguments;
        }

        private static String property(Object value) {
            if (value instanceof Collection<?> values) {
                return values.stream().map(Builder::property).collect(Collectors.joining(","));
            }
            return value == null ? "" : value.toString();
        }
    }
}
