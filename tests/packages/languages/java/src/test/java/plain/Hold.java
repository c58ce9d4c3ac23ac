package plain;

import chronik.testing.Broker;
import java.io.IOException;
import java.time.Duration;

/** Starts a broker with the arguments TOPIC and TIMEOUT_MS, prints its address, and exits at the end of the input. */
public class Hold {
    public static void main(String[] arguments) throws IOException {
        Duration timeout = Duration.ofMillis(Long.parseLong(arguments[1]));
        Broker broker = Broker.builder().topics(arguments[0]).timeout(timeout).start();
        System.out.println(broker.bootstrapServers());

        System.gc();
        System.in.readAllBytes();
    }
}
