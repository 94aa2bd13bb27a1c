package acceptance;

import static acceptance.Env.NO_PERMISSION;
import static acceptance.Env.denied;
import static acceptance.Env.eq;
import static acceptance.Env.noRight;
import static acceptance.Env.ok;
import static acceptance.Env.outcome;
import static acceptance.Env.refused;
import static acceptance.Env.until;

import acceptance.api.Peer;
import acceptance.api.Refused;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.remoting.protocol.body.AclInfo;
import org.apache.rocketmq.remoting.protocol.body.UserInfo;
import org.apache.rocketmq.remoting.protocol.heartbeat.HeartbeatData;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** Administration of users and rights, and the rights that administration needs. */
final class Admin {
    private Admin() {
    }

    static void register(Registry r) {
        String g = "acl";
        r.add(g, "users", Admin::users).once();
        r.add(g, "users-refusals", Admin::usersRefusals).once();
        r.add(g, "rights", Admin::rights).once();
        r.add(g, "rights-refusals", Admin::rightsRefusals).once();
        r.add(g, "rights-filters", Admin::filters).once();
        r.add(g, "mqadmin-users", Admin::mqadminUsers).once();
        r.add(g, "mqadmin-rights", Admin::mqadminRights).once();
        r.add(g, "initial-users", Admin::initialUsers).once();
        r.add(g, "super-guard", Admin::superGuard).once();
        r.add(g, "cluster-actions", Admin::clusterActions).once();
        r.add(g, "topic-actions", Admin::topicActions).once();
        r.add(g, "group-actions", Admin::groupActions).once();
        r.add(g, "unguarded-requests", Admin::unguarded).once();
        r.add(g, "between-brokers", Admin::betweenBrokers).once();
    }

    private static String show(UserInfo u) {
        return u == null ? "none" : u.getUsername() + " " + u.getPassword() + " " + u.getUserType() + " " + u.getUserStatus();
    }

    static String show(AclInfo a) {
        if (a == null) {
            return "none";
        }
        return a.getSubject() + (a.getPolicies() == null ? "" : a.getPolicies().stream().map(p -> " " + p.getPolicyType() + p.getEntries().stream()
            .map(x -> x.getResource() + x.getActions() + (x.getSourceIps() == null ? "" : x.getSourceIps()) + x.getDecision())
            .sorted().collect(Collectors.toList())).collect(Collectors.joining()));
    }

    /** Whether somebody with this secret is let in; an empty heartbeat takes no right. */
    private static void login(Env e, User u, String refusal) throws Exception {
        HeartbeatData empty = new HeartbeatData();
        empty.setClientID(e.fresh("login"));
        Env.Call c = () -> e.admin(u).getDefaultMQAdminExtImpl().getMqClientInstance().getMQClientAPIImpl().sendHeartbeat(e.master(), empty, e.setup.timeoutMs);
        if (refusal == null) {
            c.run();
        } else {
            refused(NO_PERMISSION, refusal, "login of " + u.name, c);
        }
    }

    private static void users(Env e) throws Exception {
        DefaultMQAdminExt a = e.admin();
        String b = e.master();
        User u = new User(e.fresh("U"), "first-secret");
        eq("none", show(a.getUser(b, u.name)), "user before its creation");
        a.createUser(b, u.name, u.secret, "Normal");
        eq(u.name + " first-secret Normal enable", show(a.getUser(b, u.name)), "user");
        login(e, u, null);
        login(e, new User(u.name, "wrong"), Users.BAD_SIGNATURE);
        a.updateUser(b, u.name, "second-secret", null, null);
        eq(u.name + " second-secret Normal enable", show(a.getUser(b, u.name)), "user with a new password");
        login(e, u, Users.BAD_SIGNATURE);
        a.updateUser(b, u.name, null, "Super", null);
        eq(u.name + " second-secret Super enable", show(a.getUser(b, u.name)), "user with a new type");
        a.updateUser(b, u.name, null, null, "disable");
        eq(u.name + " second-secret Super disable", show(a.getUser(b, u.name)), "user with a new status");
        login(e, new User(u.name, "second-secret"), "User:" + u.name + " is disabled.");
        eq(List.of(u.name), a.listUser(b, u.name).stream().map(UserInfo::getUsername).collect(Collectors.toList()), "users found by name");
        a.deleteUser(b, u.name);
        eq("none", show(a.getUser(b, u.name)), "user after its deletion");
        List<UserInfo> none = a.listUser(b, u.name);
        ok(none == null || none.isEmpty(), "the deleted user is listed");
        a.deleteUser(b, u.name); // once more is no error
        login(e, new User(u.name, "second-secret"), "User:" + u.name + " is not found.");
    }

    private static void usersRefusals(Env e) throws Exception {
        DefaultMQAdminExt a = e.admin();
        String b = e.master();
        User u = e.user();
        refused(NO_PERMISSION, "The user is existed", "creation of a user who exists", () -> a.createUser(b, u.name, "other", "Normal"));
        eq(u.name + " " + u.secret + " Normal enable", show(a.getUser(b, u.name)), "user after the second creation");
        refused(NO_PERMISSION, "password can not be blank", "creation without a password", () -> a.createUser(b, e.fresh("U"), "", "Normal"));
        refused(NO_PERMISSION, "The user is not exist", "update of nobody", () -> a.updateUser(b, e.fresh("U"), "x", null, null));
        login(e, new User(u.name, "other"), Users.BAD_SIGNATURE);
    }

    private static void rights(Env e) throws Exception {
        DefaultMQAdminExt a = e.admin();
        String b = e.master();
        String t = e.topic();
        User u = e.user();
        eq("none", show(a.getAcl(b, u.subject())), "rights of a new user");
        a.createAcl(b, u.subject(), Arrays.asList("Topic:" + t, "Group:g*"), Arrays.asList("Pub", "Sub"), null, "Allow");
        String group = "Group:g*[Pub, Sub]Allow";
        eq(u.subject() + " Custom[" + group + ", Topic:" + t + "[Pub, Sub]Allow]", show(a.getAcl(b, u.subject())), "rights");
        e.as(u).send(t, "1");
        a.updateAcl(b, u.subject(), List.of("Topic:" + t), List.of("Pub"), List.of("127.0.0.1"), "Deny");
        eq(u.subject() + " Custom[" + group + ", Topic:" + t + "[Pub][127.0.0.1]Deny]", show(a.getAcl(b, u.subject())), "rights after an update");
        refused(NO_PERMISSION, denied(u, "Topic:" + t), "send after the update", () -> e.as(u).send(t, "2"));
        a.createAcl(b, u.subject(), List.of("*"), List.of("All"), null, "Allow"); // adds to what is there
        eq(u.subject() + " Custom[*[All]Allow, " + group + ", Topic:" + t + "[Pub][127.0.0.1]Deny]", show(a.getAcl(b, u.subject())), "rights after a second creation");
        a.deleteAcl(b, u.subject(), "Topic:" + t);
        a.deleteAcl(b, u.subject(), "*");
        eq(u.subject() + " Custom[" + group + "]", show(a.getAcl(b, u.subject())), "rights after the deletion of two entries");
        refused(NO_PERMISSION, noRight(u, "Topic:" + t), "send after the deletion", () -> e.as(u).send(t, "3"));
        a.deleteAcl(b, u.subject(), null);
        eq("none", show(a.getAcl(b, u.subject())), "rights after the deletion of all");
    }

    private static void rightsRefusals(Env e) throws Exception {
        DefaultMQAdminExt a = e.admin();
        String b = e.master();
        User u = e.user();
        List<String> any = List.of("Topic:*");
        List<String> pub = List.of("Pub");
        refused(NO_PERMISSION, "The subject of User:nobody-" + u.name + " is not exist.", "rights of nobody",
            () -> a.createAcl(b, "User:nobody-" + u.name, any, pub, null, "Allow"));
        refused(NO_PERMISSION, "The resource is null.", "unknown kind of resource", () -> a.createAcl(b, u.subject(), List.of("Queue:x"), pub, null, "Allow"));
        refused(NO_PERMISSION, "The actions is empty.", "unknown action", () -> a.createAcl(b, u.subject(), any, List.of("Read"), null, "Allow"));
        refused(NO_PERMISSION, "The actions can not be Any.", "action Any", () -> a.createAcl(b, u.subject(), any, List.of("Any"), null, "Allow"));
        refused(NO_PERMISSION, "The source ip is invalid.", "broken address", () -> a.createAcl(b, u.subject(), any, pub, List.of("10.0.0.0/99"), "Allow"));
        refused(NO_PERMISSION, "The decision is null or illegal.", "unknown decision", () -> a.createAcl(b, u.subject(), any, pub, null, "Perhaps"));
        refused(NO_PERMISSION, "The acl is not exist.", "deletion of no rights", () -> a.deleteAcl(b, u.subject(), null));
        eq("none", show(a.getAcl(b, u.subject())), "rights after the refusals");
        String t = e.topic();
        refused(NO_PERMISSION, noRight(u, "Topic:" + t), "use of a refused right", () -> e.as(u).send(t, "1"));
    }

    private static void filters(Env e) throws Exception {
        DefaultMQAdminExt a = e.admin();
        String b = e.master();
        String t = e.topic();
        User u = e.user();
        User v = e.user();
        e.allow(u, "Topic:" + t + ",Topic:x" + u.name, "Pub");
        e.allow(v, "Topic:" + t, "Sub");
        eq(List.of(u.subject() + " Custom[Topic:" + t + "[Pub]Allow, Topic:x" + u.name + "[Pub]Allow]"),
            a.listAcl(b, u.name, null).stream().map(Admin::show).collect(Collectors.toList()), "rights found by subject");
        eq(List.of(u.subject() + " Custom[Topic:" + t + "[Pub]Allow]", v.subject() + " Custom[Topic:" + t + "[Sub]Allow]"),
            a.listAcl(b, null, t).stream().map(Admin::show).sorted().collect(Collectors.toList()), "rights found by resource");
        refused(NO_PERMISSION, noRight(v, "Topic:" + t), "send with the right to read", () -> e.as(v).send(t, "1"));
    }

    /** The accounts from the settings of the brokers, and that no list of accounts is open to the public. */
    private static void initialUsers(Env e) throws Exception {
        for (String b : e.brokers()) {
            eq("Super enable", show(e.admin().getUser(b, e.setup.superUser.name)).replaceAll(".* (\\S+ \\S+)$", "$1"), "super user at " + b);
            eq("Super enable", show(e.admin().getUser(b, e.setup.innerUser)).replaceAll(".* (\\S+ \\S+)$", "$1"), "inner user at " + b);
            refused(NO_PERMISSION, Users.UNSIGNED, "list of users without credentials at " + b, () -> e.admin(null).listUser(b, ""));
        }
    }

    /** Somebody who may administrate users still cannot make or touch a super user. */
    private static void superGuard(Env e) throws Exception {
        String b = e.master();
        User u = e.user();
        e.allow(u, "Cluster:" + e.cluster(), "Get,Update");
        DefaultMQAdminExt a = e.admin(u);
        String name = e.fresh("U");
        a.createUser(b, name, "x-secret", "Normal");
        refused(1, "The super user can only be create by super user", "creation of a super user", () -> a.createUser(b, e.fresh("U"), "x", "Super"));
        refused(1, "The super user can only be update by super user", "promotion", () -> a.updateUser(b, name, null, "Super", null));
        User boss = e.user(new User(e.fresh("U"), "boss-secret"), "Super");
        String text = "The super user can only be update by super user";
        refused(NO_PERMISSION, text, "password of a super user", () -> a.updateUser(b, boss.name, "stolen", null, null));
        refused(NO_PERMISSION, text, "deletion of a super user", () -> a.deleteUser(b, boss.name));
        login(e, boss, null);
        login(e, new User(boss.name, "stolen"), Users.BAD_SIGNATURE);
    }

    private static void clusterActions(Env e) throws Exception {
        String b = e.master();
        String cluster = "Cluster:" + e.cluster();
        User u = e.user();
        DefaultMQAdminExt a = e.admin(u);
        String name = e.fresh("U");
        refused(NO_PERMISSION, noRight(u, cluster), "list of users", () -> a.listUser(b, "x"));
        refused(NO_PERMISSION, noRight(u, cluster), "list of rights", () -> a.listAcl(b, "x", null));
        e.allow(u, cluster, "Get");
        a.listUser(b, "x");
        a.listAcl(b, "x", null);
        refused(NO_PERMISSION, noRight(u, cluster), "creation of a user with the right to look", () -> a.createUser(b, name, "x", "Normal"));
        refused(NO_PERMISSION, noRight(u, cluster), "rights for oneself", () -> a.createAcl(b, u.subject(), List.of("*"), List.of("All"), null, "Allow"));
        e.allow(u, cluster, "Update");
        a.createUser(b, name, "x", "Normal");
        refused(NO_PERMISSION, noRight(u, cluster), "list of users with the right to change", () -> a.listUser(b, "x"));
    }

    private static void topicActions(Env e) throws Exception {
        String b = e.master();
        String t = e.fresh("T");
        String r = "Topic:" + t;
        User u = e.user();
        DefaultMQAdminExt a = e.admin(u);
        TopicConfig c = new TopicConfig(t, 1, 1, 6);
        e.allow(u, r, "Pub,Sub,Update,Delete,Get,List");
        refused(NO_PERMISSION, noRight(u, r), "creation of a topic", () -> a.createAndUpdateTopicConfig(b, c));
        e.allow(u, r, "Create");
        a.createAndUpdateTopicConfig(b, c);
        a.createAndUpdateTopicConfig(b, c); // changing a topic is Create too
        refused(NO_PERMISSION, noRight(u, r), "settings of a topic", () -> a.examineTopicConfig(b, t));
        refused(NO_PERMISSION, noRight(u, r), "offsets of a topic", () -> a.examineTopicStats(b, t));
        e.allow(u, r, "Get");
        eq(t, a.examineTopicConfig(b, t).getTopicName(), "name in the settings");
        a.examineTopicStats(b, t);
        refused(NO_PERMISSION, noRight(u, r), "deletion of a topic", () -> a.deleteTopicInBroker(Collections.singleton(b), t));
        e.allow(u, r, "Delete");
        a.deleteTopicInBroker(Collections.singleton(b), t);
    }

    private static void groupActions(Env e) throws Exception {
        String b = e.master();
        String t = e.topic();
        String g = e.group();
        String r = "Group:" + g;
        User owner = Users.entitled(e, t, g);
        e.as(owner).heartbeat(b, g, t); // makes the group
        e.as(owner).commit(g, t, 0);
        User u = e.user();
        DefaultMQAdminExt a = e.admin(u);
        e.allow(u, "Topic:" + t, "Get");
        e.allow(u, r, "Pub,Sub,Create,Update,Delete,List");
        refused(NO_PERMISSION, noRight(u, r), "backlog of a group", () -> a.examineConsumeStats(b, g, t, e.setup.timeoutMs));
        e.allow(u, r, "Get");
        a.examineConsumeStats(b, g, t, e.setup.timeoutMs);
        refused(NO_PERMISSION, noRight(u, r), "ban of a group from a topic", () -> a.updateAndGetGroupReadForbidden(b, g, t, true));
        e.allow(u, r, "Update");
        refused(NO_PERMISSION, noRight(u, "Topic:" + t), "ban from a topic of others", () -> a.updateAndGetGroupReadForbidden(b, g, t, true));
        e.allow(u, "Topic:" + t, "Update");
        a.updateAndGetGroupReadForbidden(b, g, t, true);
        a.updateAndGetGroupReadForbidden(b, g, t, false);
        refused(NO_PERMISSION, noRight(u, r), "deletion of a group", () -> a.deleteSubscriptionGroup(b, g));
        e.allow(u, r, "Delete");
        a.deleteSubscriptionGroup(b, g);
    }

    /**
     * Requests without a header of their own take a login but, in Java 5.3.3, no right: any user may read and change the settings of a broker.
     * A better server wants Get or Update on the cluster.
     */
    private static void unguarded(Env e) throws Exception {
        String b = e.master();
        refused(NO_PERMISSION, Users.UNSIGNED, "settings of the broker without credentials", () -> e.admin(null).getBrokerConfig(b));
        refused(NO_PERMISSION, Users.UNSIGNED, "figures of the broker without credentials", () -> e.admin(null).fetchBrokerRuntimeStats(b));
        refused(NO_PERMISSION, Users.UNSIGNED, "list of topics without credentials", () -> e.admin(null).getAllTopicConfig(b, e.setup.timeoutMs));
        User u = e.user();
        Properties p = new Properties();
        p.setProperty("fileReservedTime", "72");
        refused(NO_PERMISSION, Users.UNSIGNED, "change of settings without credentials", () -> e.admin(null).updateBrokerConfig(b, p));
        odd(e, u, "reads settings", () -> e.admin(u).getBrokerConfig(b));
        odd(e, u, "changes settings", () -> e.admin(u).updateBrokerConfig(b, p));
        odd(e, u, "lists all topics", () -> e.admin(u).getAllTopicConfig(b, e.setup.timeoutMs));
        odd(e, u, "lists all groups", () -> e.admin(u).getAllSubscriptionGroup(b, e.setup.timeoutMs));
        SubscriptionGroupConfig g = new SubscriptionGroupConfig();
        g.setGroupName(e.group());
        odd(e, u, "makes a group", () -> e.admin(u).createAndUpdateSubscriptionGroupConfig(b, g));
    }

    /** Must be refused; Java 5.3.3 accepts it. */
    private static void odd(Env e, User u, String what, Env.Call c) throws Exception {
        Refused r = outcome(c);
        if (r == null) {
            e.likeJava("a user without rights " + what);
        } else {
            eq(NO_PERMISSION, r.code, "somebody without rights " + what);
            ok(r.text.startsWith(u.subject() + " has no permission to access "), "remark: " + r.text);
        }
    }

    /** The slave reads the master's topics, groups and offsets with the inner credentials, and both are registered. */
    private static void betweenBrokers(Env e) throws Exception {
        String slave = e.slave();
        String t = e.topic();
        String g = e.group();
        User u = Users.entitled(e, t, g);
        Peer p = e.as(u);
        p.send(t, "1");
        p.heartbeat(e.master(), g, t);
        p.commit(g, t, 1);
        refused(NO_PERMISSION, Users.UNSIGNED, "list of topics without credentials", () -> e.admin(null).getAllTopicConfig(e.master(), e.setup.timeoutMs));
        until(100000, "topic at the slave", () -> t.equals(e.admin().examineTopicConfig(slave, t).getTopicName()));
        until(60000, "offset at the slave", () -> e.admin().examineConsumeStats(slave, g, t, e.setup.timeoutMs).getOffsetTable().values().stream()
            .anyMatch(o -> o.getConsumerOffset() == 1));
        User v = e.user();
        refused(NO_PERMISSION, noRight(v, "Topic:" + t), "settings at the slave without a right", () -> e.admin(v).examineTopicConfig(slave, t));
    }

    // ---- the command line ----

    private static void mqadminUsers(Env e) throws Exception {
        Mqadmin m = new Mqadmin(e);
        String c = e.cluster();
        String b = e.master();
        String other = e.slave();
        User u = new User(e.fresh("U"), "cli-secret");
        List<String> out = m.run("createUser -c " + c + " -u " + u.name + " -p " + u.secret + " -t Normal",
            "updateUser -c " + c + " -u " + u.name + " -p cli-secret-2",
            "getUser -c " + c + " -u " + u.name,
            "listUser -b " + b + " -f " + u.name,
            "deleteUser -b " + other + " -u " + u.name,
            "copyUser -f " + b + " -t " + other + " -u " + u.name,
            "listUser -b " + other + " -f " + u.name,
            "deleteUser -c " + c + " -u " + u.name,
            "listUser -b " + b + " -f " + u.name);
        for (String broker : e.brokers()) {
            Mqadmin.has(out.get(0), "create user to " + broker + " success\\.");
            Mqadmin.has(out.get(1), "update user to " + broker + " success\\.");
            Mqadmin.has(out.get(7), "delete user to " + broker + " success\\.");
        }
        String row = u.name + " +cli-secret-2 +Normal +enable";
        for (int i : new int[] {2, 3, 6}) {
            Mqadmin.has(out.get(i), "#UserName +#Password +#UserType +#UserStatus");
            Mqadmin.has(out.get(i), row);
        }
        Mqadmin.has(out.get(4), "delete user to " + other + " success\\.");
        Mqadmin.has(out.get(5), "copy user of " + u.name + " from " + b + " to " + other + " success\\.");
        ok(!out.get(8).contains(u.name), "the deleted user is listed: " + out.get(8));
        login(e, u, "User:" + u.name + " is not found.");
    }

    private static void mqadminRights(Env e) throws Exception {
        Mqadmin m = new Mqadmin(e);
        String c = e.cluster();
        String b = e.master();
        String other = e.slave();
        String t = e.topic();
        User u = e.user();
        String s = u.subject();
        List<String> out = m.run("createAcl -c " + c + " -s " + s + " -r Topic:" + t + " -a Pub,Sub -i 127.0.0.0/8 -d Allow",
            "updateAcl -c " + c + " -s " + s + " -r Topic:" + t + " -a Pub -d Deny",
            "getAcl -c " + c + " -s " + s,
            "listAcl -b " + b + " -s " + u.name,
            "deleteAcl -b " + other + " -s " + s,
            "copyAcl -f " + b + " -t " + other + " -s " + s,
            "listAcl -b " + other + " -s " + u.name);
        for (String broker : e.brokers()) {
            Mqadmin.has(out.get(0), "create acl to " + broker + " success\\.");
            Mqadmin.has(out.get(1), "update acl to " + broker + " success\\.");
        }
        for (int i : new int[] {2, 3, 6}) {
            Mqadmin.has(out.get(i), "#Subject +#PolicyType +#Resource +#Actions +#SourceIp +#Decision");
            Mqadmin.has(out.get(i), s + " +Custom +Topic:" + t + " +\\S*Pub\\S* .*Deny");
        }
        Mqadmin.has(out.get(4), "delete acl to " + other + " success\\.");
        Mqadmin.has(out.get(5), "copy acl of " + s + " from " + b + " to " + other + " success\\.");
        refused(NO_PERMISSION, denied(u, "Topic:" + t), "send", () -> e.as(u).send(t, "1"));
        Mqadmin.has(m.run("deleteAcl -c " + c + " -s " + s + " -r Topic:" + t).get(0), "delete acl to " + b + " success\\.");
        refused(NO_PERMISSION, noRight(u, "Topic:" + t), "send after the deletion", () -> e.as(u).send(t, "2"));
    }
}
