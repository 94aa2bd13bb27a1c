package acceptance;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;

/** An {@link Adm} in another process, behind a Unix socket. With `--proxy`, the checks' own process cannot reach the brokers. */
public final class RemoteAdm {
    private static final long TIMEOUT_MS = 30_000;

    private RemoteAdm() {
    }

    /** Serves calls until it is killed. Arguments: the socket's path, and the name servers. */
    public static void main(String[] arguments) throws Exception {
        Adm adm = Compat.adm(arguments[1], TIMEOUT_MS);
        ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        listener.bind(UnixDomainSocketAddress.of(arguments[0]));

        while (true) {
            SocketChannel connection = listener.accept();
            Main.daemon("admin", () -> serve(connection, adm));
        }
    }

    static Adm connect(String socket) {
        return (Adm) Proxy.newProxyInstance(Adm.class.getClassLoader(), new Class<?>[] {Adm.class}, (self, method, arguments) -> {
            try (SocketChannel connection = SocketChannel.open(UnixDomainSocketAddress.of(socket))) {
                write(connection, new Object[] {method.getName(), method.getParameterTypes(), arguments});
                Object result = read(connection);
                if (result instanceof Exception failure) {
                    throw failure;
                }
                return result;
            }
        });
    }

    private static void serve(SocketChannel connection, Adm adm) {
        try (connection) {
            Object[] call = (Object[]) read(connection);
            try {
                write(connection, Adm.class.getMethod((String) call[0], (Class<?>[]) call[1]).invoke(adm, (Object[]) call[2]));
            } catch (InvocationTargetException x) {
                write(connection, x.getCause());
            }
        } catch (IOException | ReflectiveOperationException x) {
            x.printStackTrace();
        }
    }

    private static Object read(SocketChannel connection) throws IOException, ClassNotFoundException {
        return new ObjectInputStream(Channels.newInputStream(connection)).readObject();
    }

    private static void write(SocketChannel connection, Object value) throws IOException {
        ObjectOutputStream out = new ObjectOutputStream(Channels.newOutputStream(connection));
        out.writeObject(value);
        out.flush();
    }
}
