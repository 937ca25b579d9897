package pgreplica.jdbc;

import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.SocketException;
import java.net.SocketTimeoutException;

/**
 * A socket for a client that accepts a standby. The kernel of a frozen node still accepts connections, so the server
 * has to give its first answer within connectTimeout. Otherwise the driver goes on to the next host.
 */
final class ReaderSocket extends NodeSocket {
    private volatile boolean answered;

    ReaderSocket(Settings settings) {
        super(settings);
    }

    @Override
    public InputStream getInputStream() throws IOException {
        return new FilterInputStream(super.getInputStream()) {
            @Override
            public int read() throws IOException {
                var one = new byte[1];
                return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                if (answered) return in.read(bytes, offset, length);
                int ofDriver = getSoTimeout();
                int limit = settings.connectTimeoutMillis();
                if (limit > 0 && (ofDriver == 0 || limit < ofDriver)) setSoTimeout(limit);
                try {
                    int count = in.read(bytes, offset, length);
                    answered = true;
                    return count;
                } catch (SocketTimeoutException timeout) {
                    if (getSoTimeout() == ofDriver) throw timeout;
                    // The driver would ignore a timeout that it has not set itself.
                    throw new SocketException("the server has not answered within connectTimeout");
                } finally {
                    setSoTimeout(ofDriver);
                }
            }
        };
    }
}
