package acceptance;

import acceptance.api.Refused;
import java.io.File;
import java.io.FileOutputStream;
import java.io.OutputStreamWriter;
import java.io.PrintStream;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.remoting.exception.RemotingException;

/** Runs the checks of one group. Called by the `run` script. */
public final class Main {
    /** The system properties that a check may set for its clients. */
    static final String[] CLIENT_PROPERTIES = {"rocketmq.serialize.type", "tls.enable", "tls.config.file", "tls.test.mode.enable", "tls.client.certPath",
        "tls.client.keyPath", "tls.client.authServer", "tls.client.trustCertPath"};
    private static final int DEADLINE_S = 150;
    private static final int SELF_TEST_DEADLINE_S = 10;
    private static final List<Thread> CLOSERS = new ArrayList<>();

    private Main() {
    }

    public static void main(String[] a) throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err);
        Map<String, String> o = new HashMap<>();
        for (int i = 0; i < a.length; i++) {
            o.put(a[i], i + 1 < a.length && !a[i + 1].startsWith("--") ? a[++i] : "");
        }
        Registry r = new Registry();
        Users.register(r);
        Rights.register(r);
        Admin.register(r);
        Tls.register(r);
        List<Registry.Check> todo = new ArrayList<>();
        String group = o.getOrDefault("--group", "all");
        List<String> only = o.containsKey("--only") ? List.of(o.get("--only").split(",")) : null;
        for (Registry.Check c : r.all) {
            if ((group.equals("all") || c.group.equals(group)) && (only == null || only.contains(c.name) || only.contains(c.id()))) {
                todo.add(c);
            }
        }
        if (o.containsKey("--list")) {
            todo.forEach(c -> out.println(c.id()));
            return;
        }
        String mood = o.get("--self-test");
        Setup s = new Setup();
        s.built = new File(o.get("--built"));
        s.work = new File(o.get("--work"));
        s.peers = new Peers(s.built);
        s.namesrv = mood == null ? o.get("--namesrv") : "127.0.0.1:" + new Stub(mood).port;
        s.certs = new File(o.getOrDefault("--certs", ""));
        s.superUser = User.parse(o.getOrDefault("--user", "acceptance-admin:acceptance-secret"));
        s.innerUser = o.getOrDefault("--inner", "acceptance-inner");
        s.timeoutMs = mood == null ? 30000 : 2000;
        if (!group.equals("all")) {
            // The administration of this process needs what clients of this group need. Nothing of RocketMQ is loaded yet.
            Tls.settings(group, s.certs).forEach(System::setProperty);
        }
        Class.forName("org.apache.rocketmq.remoting.netty.TlsSystemConfig");

        if (mood == null) {
            warmUp(s, group, o.getOrDefault("--client", "4.9.8,5.3.3").split(","));
        }
        AtomicInteger passed = new AtomicInteger();
        AtomicInteger failed = new AtomicInteger();
        Writer json = o.get("--json") == null ? null : new OutputStreamWriter(new FileOutputStream(o.get("--json"), true), StandardCharsets.UTF_8);
        List<Callable<Object>> together = new ArrayList<>();
        List<Callable<Object>> alone = new ArrayList<>();
        for (String version : o.getOrDefault("--client", "4.9.8,5.3.3").split(",")) {
            for (Registry.Check c : todo) {
                if (!c.everyClient && !version.equals("5.3.3")) {
                    continue;
                }
                (c.alone && mood == null ? alone : together).add(() -> {
                    Env e = new Env(s, version, c.group);
                    long t0 = System.nanoTime();
                    String bad = one(c, e, mood == null ? DEADLINE_S : SELF_TEST_DEADLINE_S);
                    double seconds = (System.nanoTime() - t0) / 1e9;
                    String why = bad == null ? "" : ": " + bad;
                    synchronized (out) {
                        out.printf(Locale.ROOT, "%-4s %s%s %s%s (%.1f s)%s%n", bad == null ? "ok" : "FAIL", version, mood == null ? "" : " stub-" + mood,
                            c.id(), why, seconds, e.notes().isEmpty() ? "" : " [" + e.notes() + "]");
                        if (json != null) {
                            json.write(String.format(Locale.ROOT, "{\"client\":\"%s\",\"group\":\"%s\",\"name\":\"%s\",\"ok\":%b,\"seconds\":%.3f,\"reason\":%s,\"note\":%s}%n",
                                version, c.group, c.name, bad == null, seconds, quote(bad), quote(e.notes())));
                            json.flush();
                        }
                    }
                    (bad == null ? passed : failed).incrementAndGet();
                    return null;
                });
            }
        }
        ExecutorService pool = Executors.newFixedThreadPool(Integer.parseInt(o.getOrDefault("--width", mood == null ? "8" : "30")));
        pool.invokeAll(together);
        for (Callable<Object> c : alone) {
            c.call();
        }
        out.println(passed.get() + " passed, " + failed.get() + " failed");
        out.flush();
        long end = System.currentTimeMillis() + 4000;
        for (Thread t : CLOSERS) {
            t.join(Math.max(1, end - System.currentTimeMillis()));
        }
        boolean good = passed.get() + failed.get() > 0 && (mood == null ? failed.get() == 0 : passed.get() == 0);
        Runtime.getRuntime().halt(good ? 0 : 1);
    }

    /** Loads the clients one after the other, so that no check's time is spent on it. */
    private static void warmUp(Setup s, String group, String[] versions) throws Exception {
        for (String version : versions) {
            Env e = new Env(s, version, group);
            try {
                e.superUser().route("TBW102");
                e.superUser().heartbeat(e.master(), e.group(), "TBW102");
            } catch (Refused | Failed | RemotingException x) {
                System.err.println("warm-up: " + x); // the checks will tell
            } finally {
                e.close();
            }
        }
    }

    /** Runs one check against its deadline; the reason of the failure, or null. */
    private static String one(Registry.Check c, Env e, int seconds) throws InterruptedException {
        String[] bad = {"?"};
        Thread t = new Thread(() -> {
            try {
                c.body.run(e);
                bad[0] = null;
            } catch (Failed x) {
                bad[0] = x.getMessage();
            } catch (Throwable x) {
                bad[0] = x + " at" + where(x.getStackTrace());
            }
        }, "check-" + c.name);
        t.setDaemon(true);
        t.start();
        t.join(seconds * 1000L);
        String result = bad[0];
        if (t.isAlive()) {
            result = "deadline of " + seconds + " s passed, at" + where(t.getStackTrace());
            t.interrupt();
        }
        Thread closer = new Thread(e::close, "close-" + c.name);
        closer.setDaemon(true);
        closer.start();
        synchronized (CLOSERS) {
            CLOSERS.add(closer);
        }
        return result == null ? null : result.replaceAll("\\s+", " ");
    }

    private static String where(StackTraceElement[] trace) {
        StringBuilder b = new StringBuilder();
        for (StackTraceElement s : trace) {
            if (s.getClassName().startsWith("acceptance.") && !s.getClassName().startsWith("acceptance.Peers")) {
                b.append(' ').append(s.getFileName()).append(':').append(s.getLineNumber());
            }
        }
        return b.toString();
    }

    private static String quote(String s) {
        return s == null ? "null" : '"' + s.replace("\\", "\\\\").replace("\"", "\\\"").replaceAll("\\p{Cntrl}", " ") + '"';
    }
}
