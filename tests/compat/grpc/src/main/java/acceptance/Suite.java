package acceptance;

import java.util.List;

/** The checks of a gRPC endpoint, as Main needs them. They have no groups and one client. */
final class Suite {
    private final Target target;

    Suite(Options o) throws Exception {
        Env.ok(o.has("--restart") || o.stub() != null || !o.list("--only").contains(Crossing.RESTART), "the check restart needs --restart COMMAND");
        target = o.stub() == null
            ? new Target(o.get("--endpoints", null), o.get("--namesrv", null), o.get("--cluster", null), o.get("--restart", null), null)
            : GrpcStub.start(o.stub());
    }

    static void register(Registry r, Options o) {
        Sending.register(r);
        Consuming.register(r, o.has("--accept-java"));
        Protocol.register(r);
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
    }

    static List<String> groups(String name) {
        return name.equals("all") ? List.of("") : List.of();
    }

    static int width(String group) {
        return 12;
    }

    static String note(Env e) {
        return "";
    }

    List<String> clients(Registry.Check c) {
        return List.of("");
    }

    Env env(Registry.Check c, String client) {
        return new Env(target, c.name);
    }
}
