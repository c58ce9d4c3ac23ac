package chronik.testing;

import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/** The two services whose addresses a Spring application has in its properties. */
enum AddressKind {
    BROKER("spring.kafka.bootstrap-servers", "bootstrapservers|kafkabootstrapaddress|kafka(streams)?binderbrokers"),
    REGISTRY("spring.kafka.properties.schema.registry.url", "schemaregistry(url|clientendpoint)");

    /** The index of a list element: {@code [0]} in a file, {@code _0} or {@code _0_} in a variable. */
    private static final Pattern INDEX = Pattern.compile("(\\[\\d+]|_\\d+_?)$");

    /** The property that applies to each client without an address of its own. */
    final String commonProperty;

    /**
     * Only the end of a name identifies an address. The start has no fixed list: it can contain the name of a binder,
     * a binding or a function, and the client prefixes of Kafka Streams.
     */
    private final Pattern names;

    AddressKind(String commonProperty, String endings) {
        this.commonProperty = commonProperty;
        names = Pattern.compile(".*(" + endings + ")");
    }

    /** The kind of a Spring property or of a key of a client's configuration; empty if it has no address. */
    static Optional<AddressKind> of(String name) {
        String normalized = normalize(name);
        return Arrays.stream(values()).filter(kind -> kind.names.matcher(normalized).matches()).findFirst();
    }

    /** One text for all spellings that Spring Boot accepts for a name, and for all elements of a list. */
    static String normalize(String name) {
        return withoutIndex(name).toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]", "");
    }

    static String withoutIndex(String name) {
        return INDEX.matcher(name).replaceFirst("");
    }

    /** The single addresses in a collection or in a text with commas. */
    static List<String> split(Object value) {
        if (value instanceof Collection<?> elements) {
            return elements.stream().flatMap(element -> split(element).stream()).toList();
        }

        String text = value == null ? "" : value.toString();
        return Arrays.stream(text.split(",")).map(String::strip).filter(address -> !address.isEmpty()).toList();
    }

    String addressOf(Broker broker) {
        return this == BROKER ? broker.bootstrapServers() : broker.schemaRegistryUrl();
    }
}
