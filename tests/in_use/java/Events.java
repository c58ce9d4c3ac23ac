import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.Serializer;
import org.apache.kafka.common.utils.internals.ByteUtils;

/** Values of event.avsc in Confluent's wire format. The first value of a topic waits until the registry has its schema. */
final class Events implements Serializer<Long>, Deserializer<Long> {
    private static final byte MAGIC = 0;
    private static final long RETRY_NANOS = 500_000_000;
    private static final Pattern ID = Pattern.compile("\"id\": ?(\\d+)");

    private final Run run;
    private final Map<String, Integer> schemaIds = new ConcurrentHashMap<>();

    Events(Run run) {
        this.run = run;
    }

    @Override
    public byte[] serialize(String topic, Long number) {
        ByteBuffer value = ByteBuffer.allocate(Byte.BYTES + Integer.BYTES + ByteUtils.sizeOfVarlong(number));
        value.put(MAGIC).putInt(schemaId(topic));
        // Avro and Kafka encode a long in the same way.
        ByteUtils.writeVarlong(number, value);
        return value.array();
    }

    @Override
    public Long deserialize(String topic, byte[] bytes) {
        ByteBuffer value = ByteBuffer.wrap(bytes);
        if (value.get() != MAGIC || value.getInt() != schemaId(topic)) {
            throw new IllegalStateException("a value of " + topic + " does not have the schema ID of its subject");
        }
        return ByteUtils.readVarlong(value);
    }

    @Override
    public void configure(Map<String, ?> properties, boolean isKey) {}

    @Override
    public void close() {}

    int schemaId(String topic) {
        while (!schemaIds.containsKey(topic)) {
            try {
                schemaIds.put(topic, requestSchemaId(topic));
            } catch (IOException error) {
                System.err.println("waiting for the schema: " + error);
                LockSupport.parkNanos(RETRY_NANOS);
            }
        }
        return schemaIds.get(topic);
    }

    private int requestSchemaId(String topic) throws IOException {
        byte[] login = (run.setting("user") + ":" + run.setting("password")).getBytes(StandardCharsets.UTF_8);
        var request = URI.create(run.setting("registry") + "/subjects/" + topic + "-value/versions/latest").toURL().openConnection();
        request.setRequestProperty("Authorization", "Basic " + Base64.getEncoder().encodeToString(login));

        try (var response = request.getInputStream()) {
            String body = new String(response.readAllBytes(), StandardCharsets.UTF_8);
            return Integer.parseInt(ID.matcher(body).results().findFirst().orElseThrow().group(1));
        }
    }
}
