package acceptance;

import java.io.IOException;
import java.net.Socket;
import java.util.List;
import org.apache.rocketmq.client.producer.DefaultMQProducer;

/** The checks of one version of the remoting client, as Main needs them. */
final class Suite {
    private final String namesrv;
    private final String cluster;
    private final Adm adm;

    Suite(Options o) throws Exception {
        Env.patience = Integer.parseInt(o.get("--patience", String.valueOf(Env.patience)));
        cluster = o.get("--cluster", null);
        if (o.has("--proxy")) {
            namesrv = o.get("--proxy", null);
            adm = RemoteAdm.connect(o.get("--admin-socket", null));
            Env.isBehindProxy = true;
            for (String master : adm.masters(cluster).values()) {
                Env.ok(!isReachable(master), "the clients can reach the broker " + master);
            }
            loadClientClasses();
            return;
        }

        namesrv = o.stub() == null ? o.get("--namesrv", null) : new Stub(o.stub(), Stub.SYSTEM_ERROR, 4).address;
        adm = Compat.adm(namesrv, o.stub() == null ? Math.max(10000, Env.patience) : 2000);
        try {
            // Also loads the client's classes, which would count toward the timeouts of the first checks.
            System.err.println("masters: " + adm.masters(cluster));
        } catch (Exception x) {
            System.err.println("cluster information is not available: " + x);
        }
    }

    /** A first connection can hold a client's lock on routes for over 3 s. A producer that waits for it takes the default route. */
    private void loadClientClasses() throws Exception {
        Env env = new Env(namesrv, cluster, "start", adm);
        String topic = env.topic(1);
        DefaultMQProducer producer = env.producer();
        Env.until(60_000, "a first route", () -> !producer.fetchPublishMessageQueues(topic).isEmpty());
        env.close();
    }

    private static boolean isReachable(String server) {
        int colon = server.lastIndexOf(':');
        try {
            new Socket(server.substring(0, colon), Integer.parseInt(server.substring(colon + 1))).close();
            return true;
        } catch (IOException x) {
            return false;
        }
    }

    static void register(Registry r, Options o) {
        Core.register(r);
        Features.register(r);
        TimerCancellation.register(r);
        Compat.register(r);
        Archived.register(r);
        OldTopics.register(r);
        BehindProxy.register(r);
    }

    /** The groups of mqadmin disturb other users of a cluster, and those of the archive, old topics and the proxy need a prepared one, so `all` omits them. */
    static List<String> groups(String name) {
        List<String> all = List.of("core", "features", "admin", "new");
        return name.equals("all") ? all : all.contains(name) || name.matches("mqadmin(-controller)?|archive(-fill)?|old-topics|proxy") ? List.of(name) : List.of();
    }

    static int width(String group) {
        return group.equals("core") ? 5 : group.equals("admin") ? 4 : 14;
    }

    static String note(Env e) {
        return e.note;
    }

    List<String> clients(Registry.Check c) {
        return List.of(Compat.VERSION);
    }

    Env env(Registry.Check c, String client) {
        return new Env(namesrv, cluster, c.name, adm);
    }
}
