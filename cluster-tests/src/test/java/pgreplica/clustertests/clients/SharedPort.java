package pgreplica.clustertests.clients;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.Properties;

import javax.net.SocketFactory;

import pgreplica.jdbc.FollowPrimary;

/**
 * The library's sockets, bound to the local port that socketFactoryArg names, or with 0 to a free one. Linux gives one
 * port to several connections by itself if they lead to different servers, but only by chance.
 */
public final class SharedPort extends SocketFactory {
    private final FollowPrimary library;
    private final int port;

    public SharedPort(Properties properties) {
        library = new FollowPrimary(properties);
        port = Integer.parseInt(properties.getProperty("socketFactoryArg"));
    }

    static String parameters(String port) {
        return "&socketFactory=" + SharedPort.class.getName() + "&socketFactoryArg=" + port;
    }

    @Override
    public Socket createSocket() throws IOException {
        var socket = library.createSocket();
        socket.setReuseAddress(true);
        socket.bind(new InetSocketAddress(port));
        return socket;
    }

    @Override
    public Socket createSocket(String host, int remotePort) throws IOException {
        return library.createSocket(host, remotePort);
    }

    @Override
    public Socket createSocket(String host, int remotePort, InetAddress local, int localPort) throws IOException {
        return library.createSocket(host, remotePort, local, localPort);
    }

    @Override
    public Socket createSocket(InetAddress host, int remotePort) throws IOException {
        return library.createSocket(host, remotePort);
    }

    @Override
    public Socket createSocket(InetAddress host, int remotePort, InetAddress local, int localPort) throws IOException {
        return library.createSocket(host, remotePort, local, localPort);
    }
}
