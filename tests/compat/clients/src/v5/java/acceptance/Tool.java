package acceptance;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs mqadmin in this JVM and judges what it prints; its exit code says nothing. Commands run one at a time, because they share System.out.
 *
 * <p>Command lines and patterns use variables: $C cluster, $BN broker name, $B its master, $T a topic there with one queue and the messages
 * m-0 to m-9 (tag red, keys k0 to k9), $ID and $OID the ids of m-3, $G a group whose member $CLIENT has consumed them, $PG their producer
 * group, $D a directory, $NEW a name that is fresh for each check.
 */
final class Tool {
    private static final long WAIT_MS = 60000;
    private static final Pattern VARIABLE = Pattern.compile("\\$([A-Z]+)");
    private static Tool shared;

    final DefaultMQAdminExt admin;
    final DefaultMQProducer producer;
    final DefaultMQPushConsumer consumer;
    final Sink sink = new Sink();
    Env env;
    private final Map<String, String> variables = new HashMap<>();

    /** Commands keep their clients, so each run needs new ones. */
    private static final class Startup extends MQAdminStartup {
        static void run(String[] arguments) {
            SUB_COMMANDS.clear();
            // Users are administered by a super user even while access control is off.
            String[] user = System.getenv().getOrDefault("CLIENTS_USER", "").split(":", 2);
            boolean signs = user.length == 2 && arguments[0].matches(".*(User|Acl)");
            main0(arguments, signs ? new AclClientRPCHook(new SessionCredentials(user[0], user[1])) : null);
        }
    }

    static synchronized Tool of(Env e) throws Exception {
        if (shared == null) {
            shared = new Tool(new Env(e.namesrv, e.cluster, "mqadmin", e.adm()));
        }
        shared.env = e;
        shared.set("NEW", e.topicName());
        return shared;
    }

    private Tool(Env e) throws Exception {
        admin = Admin.ext(e);
        String topic = e.topic(1);
        String group = e.createdGroup(16, false);
        String[] home = Admin.home(e, topic);
        producer = e.producer();
        List<SendResult> sent = e.send(producer, topic, "red", "m-", 0, 10);
        consumer = Admin.push(e, group, topic, "*", sink);
        Env.until(WAIT_MS, "a group that has consumed everything", () -> {
            consumer.getDefaultMQPushConsumerImpl().persistConsumerOffset();
            return sink.size() == 10 && admin.examineConsumeStats(group, topic).computeTotalDiff() == 0 && e.adm().consumers(group).size() == 1;
        });
        Path dir = Files.createDirectories(Paths.get(System.getProperty("rocketmq.client.localOffsetStoreDir"), "mqadmin"));
        // Static topics leave their mappings there.
        System.setProperty("java.io.tmpdir", dir.toString());
        variables.putAll(Env.map("C", Admin.clusterOf(e, home[0]), "BN", home[0], "B", home[1], "T", topic, "G", group, "D", dir.toString(),
            "CLIENT", consumer.buildMQClientId(), "PG", producer.getProducerGroup(), "ID", sent.get(3).getMsgId(), "OID", sent.get(3).getOffsetMsgId()));
    }

    void set(String variable, Object value) {
        variables.put(variable, String.valueOf(value));
    }

    String expand(String text) {
        StringBuffer out = new StringBuffer();
        Matcher m = VARIABLE.matcher(text);
        while (m.find()) {
            m.appendReplacement(out, Matcher.quoteReplacement(variables.get(m.group(1))));
        }
        return m.appendTail(out).toString();
    }

    /** The command must print all patterns, and no exception. Returns its output. */
    String prints(String line, String... patterns) throws Exception {
        return succeeded(line, run(line), patterns);
    }

    /** Reads an effect back: repeats the command until it prints all patterns. */
    void shows(String line, String... patterns) throws Exception {
        eventually(() -> prints(line, patterns));
    }

    /** For a command that never ends: stops it once it has printed the pattern. */
    void printsAtFirst(String line, String pattern) throws Exception {
        matches(line, once(line, pattern), pattern);
    }

    void fails(String line, String pattern) throws Exception {
        matches(line, run(line), "Exception", pattern);
    }

    /** For a part that Gantry lacks: the command is refused with this reason, which is noted, or prints all patterns. Returns whether it worked. */
    boolean worksOrRefuses(String reason, String line, String... patterns) throws Exception {
        String text = run(line);
        if (count(text, "DESC: .*" + reason) > 0) {
            env.note = "refused";
            return false;
        }
        succeeded(line, text, patterns);
        return true;
    }

    void write(String file, String text) throws Exception {
        Files.write(Paths.get(expand(file)), Env.bytes(expand(text)));
    }

    void fileHas(String file, String... patterns) throws Exception {
        matches(file, new String(Files.readAllBytes(Paths.get(expand(file))), "UTF-8"), patterns);
    }

    int count(String text, String pattern) {
        return Pattern.compile(expand(pattern), Pattern.MULTILINE).split(text, -1).length - 1;
    }

    /** Returns the first group of a pattern. */
    String find(String text, String pattern) throws Failed {
        Matcher m = Pattern.compile(expand(pattern)).matcher(text);
        Env.ok(m.find(), "no " + pattern + " in " + Env.cut(text));
        return m.group(1);
    }

    static void eventually(Env.Call call) throws Exception {
        long end = System.currentTimeMillis() + WAIT_MS;
        for (long pause = 100; ; pause = Math.min(2 * pause, 3000)) {
            try {
                call.run();
                return;
            } catch (Failed notYet) {
                if (System.currentTimeMillis() > end) {
                    throw notYet;
                }
            }
            Thread.sleep(pause);
        }
    }

    private String succeeded(String line, String text, String... patterns) throws Failed {
        // Java 5.3.3 lists a topic among its own consumer groups, and message tracks describe the exception that this causes.
        Env.ok(count(text.replaceAll("exceptionDesc=.*", ""), "\\.\\w+Exception\\b") == 0, line + " failed: " + Env.cut(text));
        matches(line, text, patterns);
        return text;
    }

    private void matches(String what, String text, String... patterns) throws Failed {
        for (String pattern : patterns) {
            Env.ok(count(text, pattern) > 0, what + ": no /" + expand(pattern) + "/ in: " + Env.cut(text));
        }
    }

    /** The timeouts of mqadmin are fixed, and too short for an overloaded machine. A request that hangs fails all three attempts. */
    private String run(String line) throws Exception {
        String text = once(line, null);
        for (int again = 0; again < 2 && count(text, "Remoting(Timeout|TooMuchRequest|Connect)Exception") > 0; again++) {
            text = once(line, null);
        }
        return text;
    }

    /** Returns the output without stack frames, and with one space between columns. */
    private String once(String line, String stopAt) throws Exception {
        String[] arguments = expand(line.replace(' ', '\n') + "\n-n\n" + env.namesrv).split("\n");
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        PrintStream log = System.err;
        System.setOut(new PrintStream(bytes, true, "UTF-8"));
        System.setErr(System.out);
        Thread command = new Thread(() -> Startup.run(arguments));
        try {
            command.start();
            while (command.isAlive() && (stopAt == null || count(tidy(bytes), stopAt) == 0)) {
                command.join(100);
                if (isStuckClosing(command)) {
                    command.interrupt();
                }
            }
        } finally {
            // A send swallows the interrupt.
            while (command.isAlive()) {
                command.interrupt();
                command.join(100);
            }
            System.setOut(log);
            System.setErr(log);
        }
        String text = tidy(bytes);
        log.println("$ mqadmin " + expand(line) + "\n" + text);
        return text;
    }

    /** After its work, the client often waits for an idle thread of its own, which polls every 3 s. */
    private static boolean isStuckClosing(Thread command) {
        return Arrays.toString(command.getStackTrace()).matches(".*Thread.join.*NettyRemotingClient.shutdown.*");
    }

    private static String tidy(ByteArrayOutputStream bytes) throws Exception {
        return bytes.toString("UTF-8").replaceAll("(?m)^\tat .*\n", "").replaceAll("[ \t]+", " ").replaceAll("(?m)^ | $", "");
    }
}
