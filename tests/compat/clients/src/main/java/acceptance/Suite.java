package acceptance;

import java.util.List;

/** The checks of one version of the remoting client, as Main needs them. */
final class Suite {
    private final String namesrv;
    private final String cluster;
    private final Adm adm;

    Suite(Options o) throws Exception {
        Env.patience = Integer.parseInt(o.get("--patience", String.valueOf(Env.patience)));
        namesrv = o.stub() == null ? o.get("--namesrv", null) : new Stub(o.stub(), Stub.SYSTEM_ERROR, 4).address;
        cluster = o.get("--cluster", null);
        adm = Compat.adm(namesrv, o.stub() == null ? Math.max(10000, Env.patience) : 2000);
        try {
            // Also loads the client's classes, which would count toward the timeouts of the first checks.
            System.err.println("masters: " + adm.masters(cluster));
        } catch (Exception x) {
            System.err.println("cluster information is not available: " + x);
        }
    }

    static void register(Registry r, Options o) {
        Core.register(r);
        Features.register(r);
        TimerCancellation.register(r);
        Compat.register(r);
        Archived.register(r);
    }

    /** The groups of mqadmin disturb other users of a cluster, and those of the archive need a prepared one, so `all` omits them. */
    static List<String> groups(String name) {
        List<String> all = List.of("core", "features", "admin", "new");
        return name.equals("all") ? all : all.contains(name) || name.matches("mqadmin(-controller)?|archive(-fill)?") ? List.of(name) : List.of();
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
