package acceptance;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The checks of a gRPC endpoint, as Main needs them. They have no groups, and run once per load balancer. */
final class Suite {
    private final Target target;
    private final Map<String, Target> balancers = new TreeMap<>();

    Suite(Options o) throws Exception {
        Env.ok(o.has("--restart") || o.stub() != null || !o.list("--only").contains(Crossing.RESTART), "the check restart needs --restart COMMAND");
        target = o.stub() == null
            ? new Target(o.get("--endpoints", null), o.get("--namesrv", null), o.get("--cluster", null), o.get("--restart", null), null)
            : GrpcStub.start(o.stub());
        for (String balancer : o.list("--balancers")) {
            String[] parts = balancer.split(":");
            Env.ok(parts.length == 3, "--balancers: '" + balancer + "' is not NAME:PORT:TLS_PORT");
            balancers.put(parts[0], new Target(target, parts[1], parts[2]));
        }
    }

    static void register(Registry r, Options o) {
        Sending.register(r, o.has("--accept-java"));
        Consuming.register(r, o.has("--accept-java"));
        Protocol.register(r, o.has("--accept-java"));
        Crossing.register(r);
        if (!o.has("--restart") && !o.has("--only") && !o.has("--list") && o.stub() == null) {
            r.all.removeIf(c -> c.name.equals(Crossing.RESTART));
        }
        if (o.has("--only") || o.has("--extended")) {
            Extended.register(r);
        }
        if (o.list("--only").contains("signed")) {
            r.add("signed", Extended::signed);
        }
        if (o.list("--only").contains("archived")) {
            r.add("archived", Extended::archived);
        }
    }

    static List<String> groups(String name) {
        return name.equals("all") ? List.of("") : List.of();
    }

    static int width(String group) {
        return 12;
    }

    static String note(Env e) {
        return e.note;
    }

    List<String> clients(Registry.Check c) {
        List<String> names = new ArrayList<>(balancers.keySet());
        // A load balancer terminates TLS, so that check also connects to the proxy itself.
        if (names.isEmpty() || c.name.equals("tls")) {
            names.add("");
        }
        return names;
    }

    Env env(Registry.Check c, String client) {
        return new Env(balancers.getOrDefault(client, target), c.name);
    }
}
