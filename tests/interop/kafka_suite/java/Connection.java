package moldau.suite;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeRequest;
import org.apache.kafka.common.test.JaasUtils;

/** A blocking connection to one node. Kafka's admin client would choose the node itself, and start a thread. */
final class Connection implements AutoCloseable {
    private final Socket socket;

    Connection(int port) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(30_000);
    }

    void logIn() throws IOException {
        exchange(new SaslHandshakeRequest.Builder(new SaslHandshakeRequestData().setMechanism("PLAIN")));
        String login = "\0" + JaasUtils.KAFKA_PLAIN_ADMIN + "\0" + JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD;
        SaslAuthenticateResponse response = exchange(new SaslAuthenticateRequest.Builder(
            new SaslAuthenticateRequestData().setAuthBytes(login.getBytes(StandardCharsets.UTF_8))));
        if (response.error() != Errors.NONE) {
            throw new IOException("The login failed: " + response.errorMessage());
        }
    }

    @SuppressWarnings("unchecked")
    <T extends AbstractResponse> T exchange(AbstractRequest.Builder<?> builder) throws IOException {
        AbstractRequest request = builder.build();
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "suite", 1);
        ByteBuffer bytes = request.serializeWithHeader(header);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(bytes.remaining()).put(bytes).array());
        DataInputStream input = new DataInputStream(socket.getInputStream());
        byte[] response = new byte[input.readInt()];
        input.readFully(response);
        return (T) AbstractResponse.parseResponse(ByteBuffer.wrap(response), header);
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
