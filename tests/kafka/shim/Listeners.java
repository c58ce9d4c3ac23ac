package shim;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;

/** The ports of a node, and the listener on which the shim sends its own requests. */
final class Listeners {
    private static final String SHIM_LISTENER = "SHIM";
    private static final String SHIM_USER = "shim";
    private static final int BACKLOG = 50;
    private static final int RESPONSE_TIMEOUT_MS = 30_000;
    /** Below the ephemeral ports. Each JVM has its own network namespace, so nothing else uses these. */
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(10_000);

    /** The port that clients use, by the name of the listener in capitals. */
    final Map<String, Integer> ports = new ConcurrentHashMap<>();

    private final Node node;
    private final List<LoginRelay> relays = new CopyOnWriteArrayList<>();
    private final Map<String, String> protocols = new TreeMap<>();
    private final List<String> bound = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private volatile String listenerOfShim;

    private record Endpoint(String name, String host, int port) {
        static Endpoint parse(String text) {
            int nameEnd = text.indexOf("://");
            int hostEnd = text.lastIndexOf(':');
            String name = text.substring(0, nameEnd).trim().toUpperCase(Locale.ROOT);
            String host = text.substring(nameEnd + "://".length(), hostEnd);
            return new Endpoint(name, host, Integer.parseInt(text.substring(hostEnd + 1).trim()));
        }
    }

    Listeners(Node node) {
        this.node = node;
    }

    int port(String listener) {
        return ports.getOrDefault(listener.toUpperCase(Locale.ROOT), -1);
    }

    Socket connect() throws IOException {
        Socket socket = new Socket("localhost", port(listenerOfShim));
        socket.setSoTimeout(RESPONSE_TIMEOUT_MS);
        socket.setTcpNoDelay(true);
        if (listenerOfShim.equals(SHIM_LISTENER)) {
            Wire.authenticate(socket, SHIM_USER);
        }
        return socket;
    }

    boolean needsJaasFile() {
        if (takesUserFromListener()) {
            return false;
        }
        return ports.keySet().stream()
            .filter(name -> !name.equals(SHIM_LISTENER))
            .anyMatch(name -> protocols.getOrDefault(name, "").startsWith("SASL"));
    }

    void closeRelays() throws IOException {
        for (LoginRelay relay : relays) {
            relay.close();
        }
        relays.clear();
    }

    /** Chooses the ports for one start of the node. */
    void configure(Properties properties, CompletableFuture<Integer> firstPort) throws IOException {
        bound.clear();
        advertised.clear();
        listenerOfShim = null;
        node.config.effectiveListenerSecurityProtocolMap()
            .forEach((name, protocol) -> protocols.put(name.value(), protocol.name));

        if (takesUserFromListener()) {
            properties.remove("principal.builder.class");
            properties.remove("advertised.listeners");
            if (node.isBroker()) {
                properties.put("inter.broker.listener.name", SHIM_LISTENER);
            }
        }

        for (String listener : properties.getProperty("listeners").split(",")) {
            Endpoint endpoint = Endpoint.parse(listener);
            bind(endpoint, properties);
            firstPort.complete(port(endpoint.name()));
        }
        if (properties.containsKey("advertised.listeners")) {
            for (String listener : properties.getProperty("advertised.listeners").split(",")) {
                advertise(Endpoint.parse(listener));
            }
        }
        if (node.isBroker() && listenerOfShim == null) {
            addShimListener(properties);
        }

        if (node.hasAuthorizer()) {
            properties.merge("super.users", "User:" + SHIM_USER, (others, shim) -> others + ";" + shim);
        }
        properties.put("listeners", String.join(",", bound));
        if (!advertised.isEmpty()) {
            properties.put("advertised.listeners", String.join(",", advertised));
        }
    }

    /** AuthorizerIntegrationTest has a Java class that names the user after the listener. A relay replaces it. */
    private boolean takesUserFromListener() {
        return node.setting("principal.builder.class", "").contains("AbstractAuthorizerIntegrationTest");
    }

    private void bind(Endpoint endpoint, Properties properties) throws IOException {
        String name = endpoint.name();
        int clientPort = endpoint.port() == 0 ? takeReservedPort(name) : endpoint.port();
        ports.put(name, clientPort);

        boolean isForClients = !node.config.controllerListenerNames().contains(name);
        int nodePort = clientPort;
        if (isForClients && takesUserFromListener()) {
            String user = name.toLowerCase(Locale.ROOT);
            nodePort = freePort();
            requireLogin(name, user, properties);
            relays.add(new LoginRelay(clientPort, nodePort, user));
            advertised.add(name + "://localhost:" + clientPort);
        }
        bound.add(name + "://localhost:" + nodePort);

        boolean isOpen = !node.hasAuthorizer() && "PLAINTEXT".equals(protocols.get(name));
        if (isForClients && isOpen && listenerOfShim == null) {
            listenerOfShim = name;
        }
    }

    private void advertise(Endpoint endpoint) {
        int port = endpoint.port() == 0 ? port(endpoint.name()) : endpoint.port();
        advertised.add(endpoint.name() + "://" + endpoint.host() + ":" + port);
    }

    /** The shim needs access that does not depend on the credentials and ACLs of the test. */
    private void addShimListener(Properties properties) throws IOException {
        listenerOfShim = SHIM_LISTENER;
        ports.put(SHIM_LISTENER, freePort());
        requireLogin(SHIM_LISTENER, SHIM_USER, properties);

        String address = SHIM_LISTENER + "://localhost:" + port(SHIM_LISTENER);
        bound.add(address);
        if (!advertised.isEmpty()) {
            advertised.add(address);
        }

        String protocolMap = protocols.entrySet().stream()
            .map(entry -> entry.getKey() + ":" + entry.getValue())
            .collect(Collectors.joining(","));
        properties.put("listener.security.protocol.map", protocolMap);
    }

    private void requireLogin(String listener, String user, Properties properties) {
        String prefix = "listener.name." + listener.toLowerCase(Locale.ROOT);
        String module = "org.apache.kafka.common.security.plain.PlainLoginModule";
        protocols.put(listener, "SASL_PLAINTEXT");
        properties.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
        properties.put(
            prefix + ".plain.sasl.jaas.config", "%s required user_%s=\"%s\";".formatted(module, user, Wire.PASSWORD));
    }

    /** Kafka's test kit binds a socket for each listener in advance. Closing it frees the port for the process. */
    private int takeReservedPort(String listener) throws IOException {
        var unlessReserved = new InetSocketAddress("localhost", freePort());
        try (var channel = node.server.socketFactory().openServerSocket(listener, unlessReserved, BACKLOG, -1)) {
            return channel.socket().getLocalPort();
        }
    }

    /** The kernel's own choice can be a port that a starting node has got, but not bound yet. */
    private static int freePort() {
        return NEXT_PORT.getAndIncrement();
    }
}
