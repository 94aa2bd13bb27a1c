package acceptance;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** Forwards connections to the endpoint, and can break them as the crash of a proxy does. */
final class Relay implements Closeable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();

    Relay(Target target) throws IOException {
        inBackground(() -> {
            while (true) {
                Socket client = listener.accept();
                sockets.add(client);
                Socket server = new Socket(target.host(), target.port());
                sockets.add(server);
                inBackground(() -> forward(client, server));
                inBackground(() -> forward(server, client));
            }
        });
    }

    String endpoints() {
        return "127.0.0.1:" + listener.getLocalPort();
    }

    /** Closes the current connections. New ones are still accepted. */
    void disconnect() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        disconnect();
    }

    private static void forward(Socket from, Socket to) throws IOException {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        }
    }

    private static void inBackground(Env.Call work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (Exception closed) {
                // Each task ends when its socket is closed.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }
}
