package shim;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** Requests on a plain socket. Unlike an admin client, these reach exactly one node, and are not retried. */
final class Wire {
    /** Of all users that the shim adds. */
    static final String PASSWORD = "shim";

    static void authenticate(Socket socket, String user) throws IOException {
        var handshake = new SaslHandshakeRequestData().setMechanism("PLAIN");
        exchange(socket, new SaslHandshakeRequest(handshake, (short) 1));

        byte[] token = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
        var login = new SaslAuthenticateRequestData().setAuthBytes(token);
        exchange(socket, new SaslAuthenticateRequest(login, (short) 1));
    }

    static AbstractResponse exchange(Socket socket, AbstractRequest request) throws IOException {
        var header = new RequestHeader(request.apiKey(), request.version(), "shim", 1);
        ByteBuffer payload = request.serializeWithHeader(header);
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + payload.remaining());
        frame.putInt(payload.remaining());
        frame.put(payload);
        socket.getOutputStream().write(frame.array());

        var input = new DataInputStream(socket.getInputStream());
        byte[] response = input.readNBytes(input.readInt());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(response), header);
    }
}
