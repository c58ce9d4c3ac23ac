package chronik.testing;

import static org.springframework.core.env.StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.PropertySource;
import org.springframework.core.env.SystemEnvironmentPropertySource;

/** The addresses in the properties of one Spring context: finds and replaces those that lead out of the test. */
final class SpringProperties {
    /** The sources that code of a test fills: {@code @DynamicPropertySource}, TestPropertyValues and Testcontainers. */
    private static final Set<String> COMPUTED_SOURCES =
            Set.of("Dynamic Test Properties", "test", "testcontainersPropertySource");

    private static final String EMBEDDED_BROKERS = "spring.embedded.kafka.brokers";

    /** A client fails at this URL without a request. With an empty one, a client can use its default address. */
    private static final String DISABLED_REGISTRY = "chronik-registry-is-disabled://unavailable";

    private final ConfigurableEnvironment environment;

    SpringProperties(ConfigurableEnvironment environment) {
        this.environment = environment;
    }

    /** Replaces the addresses of all sources except the computed ones. */
    void replaceForAnnotatedTest(Broker broker) {
        replace(broker, computedSources());
    }

    /**
     * Replaces the addresses of the application, if its common property names one of our brokers. Without the
     * annotation, a test can select any cluster, so the sources that precede the system properties stay.
     */
    void replaceForPlainTest() {
        // Reading a dynamic property can start a container, which a test without our brokers does not expect.
        if (Broker.running().isEmpty()) {
            return;
        }

        List<PropertySource<?>> ofTest = sources().stream()
                .takeWhile(source -> !source.getName().equals(SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME))
                .toList();
        String servers = resolve("${" + AddressKind.BROKER.commonProperty + "}");
        Broker.running().stream()
                .filter(broker -> broker.bootstrapServers().equals(servers))
                .findFirst()
                .ifPresent(broker -> replace(broker, ofTest));
    }

    /** The address properties that are in effect among these sources, with their resolved values. */
    Map<String, String> effectiveAddresses(Iterable<PropertySource<?>> sources) {
        Map<String, PropertySource<?>> winners = new HashMap<>();
        Map<String, String> addresses = new LinkedHashMap<>();
        for (PropertySource<?> source : sources) {
            for (String name : addressNames(source)) {
                if (winners.computeIfAbsent(AddressKind.normalize(name), first -> source) == source) {
                    addresses.put(name, resolve(text(source, name)));
                }
            }
        }
        return addresses;
    }

    /** Whether each address of the value belongs to a server of the test, or to a dynamic property. */
    boolean isAllowed(Object value) {
        return AddressKind.split(value).stream().allMatch(address -> isTestServer(address) || isComputed(address));
    }

    /**
     * Puts a source with the new addresses directly before each source with a foreign address. Spring's own
     * rules for precedence and for the spelling of names then apply to the new addresses, too.
     */
    private void replace(Broker broker, List<PropertySource<?>> kept) {
        Map<PropertySource<?>, Map<String, Object>> replacements = new LinkedHashMap<>();
        for (PropertySource<?> source : sources()) {
            for (String name : kept.contains(source) ? List.<String>of() : addressNames(source)) {
                if (isForeign(text(source, name), kept)) {
                    // Spring Boot takes a whole list from one source, so one value hides all elements.
                    replacements
                            .computeIfAbsent(source, first -> new HashMap<>())
                            .put(AddressKind.withoutIndex(name), newAddress(name, broker, kept));
                }
            }
        }

        // An earlier insertion would make a placeholder look harmless that a binder still resolves to the old address.
        replacements.forEach((source, addresses) -> {
            // Spring Boot recognizes a source of variables by its type and by the end of its name.
            String name = "chronik-" + source.getName();
            PropertySource<?> replacement = source instanceof SystemEnvironmentPropertySource
                    ? new SystemEnvironmentPropertySource(name, addresses)
                    : new MapPropertySource(name, addresses);
            environment.getPropertySources().addBefore(source.getName(), replacement);
        });
    }

    private boolean isForeign(String value, List<PropertySource<?>> kept) {
        // Such a placeholder is not resolved here, because its server may not run yet.
        Stream<String> keptNames = kept.stream().flatMap(SpringProperties::names);
        boolean refersToTest = Stream.concat(keptNames, Stream.of(EMBEDDED_BROKERS))
                .anyMatch(name -> value.contains("${" + name + "}") || value.contains("${" + name + ":"));
        return !refersToTest && !AddressKind.split(resolve(value)).stream().allMatch(this::isTestServer);
    }

    private String newAddress(String name, Broker broker, List<PropertySource<?>> kept) {
        // If the test has selected the common address, all clients must get that one.
        AddressKind kind = AddressKind.of(name).orElseThrow();
        String common = resolve("${" + kind.commonProperty + "}");
        boolean isSelected = kept.stream().anyMatch(source -> source.containsProperty(kind.commonProperty));

        String address = isSelected || isTestServer(common) ? common : kind.addressOf(broker);
        if (address.isEmpty() && kind == AddressKind.REGISTRY) {
            String warning = name + " names a schema registry, but the registry of the test broker is disabled. "
                    + "If the test needs a registry, remove schema.registry.listener= from the broker's config.";
            System.getLogger(Broker.class.getName()).log(System.Logger.Level.WARNING, warning);
            return DISABLED_REGISTRY;
        }
        return address;
    }

    /** Whether this JVM has started the server. Confluent's serializers keep a {@code mock://} registry in memory. */
    private boolean isTestServer(String address) {
        List<String> servers = new ArrayList<>(List.of(DISABLED_REGISTRY, System.getProperty(EMBEDDED_BROKERS, "")));
        for (Broker broker : Broker.running()) {
            servers.add(broker.bootstrapServers());
            servers.add(broker.schemaRegistryUrl());
        }
        return address.startsWith("mock://") || AddressKind.split(servers).contains(address);
    }

    /** Whether a computed source has the address, its base URL, or its port, as in {@code localhost:${port}}. */
    private boolean isComputed(String address) {
        String path = address + "/";
        return computedSources().stream()
                .flatMap(source -> names(source).map(name -> resolve(text(source, name))))
                .flatMap(value -> AddressKind.split(value).stream())
                .anyMatch(value -> path.startsWith(value + "/") || path.contains(":" + value + "/"));
    }

    private List<PropertySource<?>> computedSources() {
        return sources().stream().filter(source -> COMPUTED_SOURCES.contains(source.getName())).toList();
    }

    private List<PropertySource<?>> sources() {
        return environment.getPropertySources().stream().toList();
    }

    private String resolve(String value) {
        return environment.resolvePlaceholders(value);
    }

    private static String text(PropertySource<?> source, String name) {
        return String.join(",", AddressKind.split(source.getProperty(name)));
    }

    private static List<String> addressNames(PropertySource<?> source) {
        return names(source).filter(name -> AddressKind.of(name).isPresent()).toList();
    }

    private static Stream<String> names(PropertySource<?> source) {
        return source instanceof EnumerablePropertySource<?> all ? Arrays.stream(all.getPropertyNames()) : Stream.of();
    }
}
