package pgreplica.clustertests.clients;

import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;

import javax.net.SocketFactory;

/** A socket factory for pgjdbc whose sockets can lose the server's next answer. */
public final class LossySockets extends SocketFactory {
    static volatile LossySocket newest;
    /** While this is set, no new connection is made. */
    static volatile boolean refuse;

    static final class LossySocket extends Socket {
        volatile boolean losesAnswer;

        @Override
        public InputStream getInputStream() throws IOException {
            return new FilterInputStream(super.getInputStream()) {
                @Override
                public int read(byte[] bytes, int offset, int length) throws IOException {
                    int count = in.read(bytes, offset, length);
                    if (losesAnswer) throw new SocketException("the answer is lost");
                    return count;
                }
            };
        }
    }

    @Override
    public Socket createSocket() throws IOException {
        if (refuse) throw new ConnectException("refused by the test");
        newest = new LossySocket();
        return newest;
    }

    @Override
    public Socket createSocket(String host, int port) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress local, int localPort) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Socket createSocket(InetAddress host, int port) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Socket createSocket(InetAddress host, int port, InetAddress local, int localPort) {
        throw new UnsupportedOperationException();
    }
}
