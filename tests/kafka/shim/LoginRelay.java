package shim;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** A TCP relay that authenticates each connection as one user, for clients that send no credentials. */
final class LoginRelay {
    private static final int BACKLOG = 50;

    private final ServerSocket server;
    private final int nodePort;
    private final String user;

    private interface SocketTask {
        void run() throws IOException;
    }

    LoginRelay(int clientPort, int nodePort, String user) throws IOException {
        this.server = new ServerSocket(clientPort, BACKLOG, InetAddress.getLoopbackAddress());
        this.nodePort = nodePort;
        this.user = user;
        spawn(this::acceptClients);
    }

    void close() throws IOException {
        server.close();
    }

    private void acceptClients() throws IOException {
        while (true) {
            Socket client = server.accept();
            spawn(() -> serve(client));
        }
    }

    private void serve(Socket client) throws IOException {
        try (client; Socket node = new Socket("localhost", nodePort)) {
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            Wire.authenticate(node, user);

            spawn(() -> copy(node, client));
            copy(client, node);
        }
    }

    private static void copy(Socket source, Socket destination) throws IOException {
        try (source; destination) {
            source.getInputStream().transferTo(destination.getOutputStream());
        }
    }

    private static void spawn(SocketTask task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (IOException closed) {
                // A closed socket is the normal end of each task. The client sees its connection close.
            }
        });
        thread.start();
    }
}
