package acceptance;

import acceptance.Registry.Check;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Selects, runs and reports the checks of the `Suite` that it is compiled with. */
public final class Main {
    private static final int DEADLINE_SECONDS = 300;
    private static final int STUB_DEADLINE_SECONDS = 14;
    private static final int STUB_WIDTH = 30;
    private static final long CLOSE_MS = 4000;
    /** The clients print to System.out, which therefore leads to standard error. */
    private static final PrintStream OUT = System.out;

    private final List<Thread> closers = new CopyOnWriteArrayList<>();
    private final Options options;
    private final Suite suite;
    private final PrintStream json;
    private int passed;
    private int failed;

    private Main(Options options) throws Exception {
        this.options = options;
        suite = new Suite(options);
        OutputStream file = options.has("--json") ? new FileOutputStream(options.get("--json", null), true) : OutputStream.nullOutputStream();
        json = new PrintStream(file, true, StandardCharsets.UTF_8);
    }

    public static void main(String[] arguments) {
        System.setOut(System.err);
        boolean good = false;
        try {
            Options options = new Options(arguments);
            List<Check> checks = select(options);
            if (options.has("--list")) {
                checks.forEach(c -> OUT.println(c.id()));
                good = true;
            } else {
                good = new Main(options).run(checks);
            }
        } catch (Failed x) {
            System.err.println(x.getMessage());
        } catch (Throwable x) {
            x.printStackTrace();
        }
        OUT.flush();
        // The threads and shutdown hooks of the clients would keep the process alive.
        Runtime.getRuntime().halt(good ? 0 : 1);
    }

    /** Returns the selected checks, in the order in which their groups were named. */
    private static List<Check> select(Options options) throws Failed {
        Registry registry = new Registry();
        Suite.register(registry, options);
        List<Check> checks = new ArrayList<>();
        for (String named : options.has("--group") ? options.list("--group") : List.of("all")) {
            List<String> groups = Suite.groups(named);
            Env.ok(!groups.isEmpty(), "--group: there is no group '" + named + "'; see README.md");
            groups.forEach(group -> registry.all.stream().filter(c -> c.group.equals(group)).forEach(checks::add));
        }
        for (String name : options.list("--only")) {
            Env.ok(checks.stream().anyMatch(c -> c.matches(name)), "--only: no selected check is named '" + name + "'; see --list");
        }
        checks.removeIf(c -> options.has("--only") && options.list("--only").stream().noneMatch(c::matches));
        checks.removeIf(c -> options.list("--except").stream().anyMatch(c::matches));
        return checks;
    }

    private boolean run(List<Check> checks) throws Exception {
        boolean stub = options.stub() != null;
        for (String group : checks.stream().map(c -> c.group).distinct().toList()) {
            List<Callable<Object>> together = new ArrayList<>();
            List<Callable<Object>> alone = new ArrayList<>();
            for (Check c : checks.stream().filter(c -> c.group.equals(group)).toList()) {
                for (String client : suite.clients(c)) {
                    (c.alone && !stub ? alone : together).add(Executors.callable(() -> run(c, client)));
                }
            }
            ExecutorService pool = Executors.newFixedThreadPool(Integer.parseInt(options.get("--width", "" + (stub ? STUB_WIDTH : Suite.width(group)))));
            for (Future<Object> result : pool.invokeAll(together)) {
                result.get();
            }
            pool.shutdown();
            for (Callable<Object> job : alone) {
                job.call();
            }
        }
        Env.ok(passed + failed > 0, "the options select no check; see --list");
        OUT.println(passed + " passed, " + failed + " failed");
        long end = System.currentTimeMillis() + CLOSE_MS;
        for (Thread closer : closers) {
            closer.join(Math.max(1, end - System.currentTimeMillis()));
        }
        return (stub ? passed : failed) == 0;
    }

    private void run(Check c, String client) {
        int limit = options.stub() == null ? DEADLINE_SECONDS : STUB_DEADLINE_SECONDS;
        long start = System.nanoTime();
        Env env = suite.env(c, client);
        FutureTask<Object> task = new FutureTask<>(() -> {
            c.body.run(env);
            return null;
        });
        Thread thread = daemon("check-" + c.name, task);
        String failure = null;
        try {
            task.get(limit, TimeUnit.SECONDS);
        } catch (ExecutionException x) {
            failure = describe(x.getCause());
        } catch (TimeoutException | InterruptedException x) {
            failure = "deadline of " + limit + " s passed" + place(thread.getStackTrace());
            thread.interrupt();
        }
        closers.add(daemon("close-" + c.name, env::close));
        report(c, client, failure, Suite.note(env), (System.nanoTime() - start) / 1e9);
    }

    private synchronized void report(Check c, String client, String failure, String note, double seconds) {
        boolean ok = failure == null;
        passed += ok ? 1 : 0;
        failed += ok ? 0 : 1;
        String label = client + (options.stub() == null ? "" : " stub-" + options.stub()) + " " + c.id();
        String remark = ok ? note : failure;
        OUT.printf(Locale.ROOT, "%-4s %s%s (%.1f s)%n", ok ? "ok" : "FAIL", label.strip(), remark.isEmpty() ? "" : ": " + oneLine(remark), seconds);
        json.printf(Locale.ROOT, "{\"client\":\"%s\",\"group\":\"%s\",\"name\":\"%s\",\"ok\":%b,\"seconds\":%.3f,\"reason\":%s,\"note\":%s}%n",
            client, c.group, c.name, ok, seconds, ok ? "null" : quote(failure), quote(note));
    }

    static Thread daemon(String name, Runnable body) {
        Thread thread = new Thread(body, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private static String describe(Throwable x) {
        if (x instanceof Failed) {
            return x.getMessage();
        }
        String text = x.toString();
        for (Throwable cause = x.getCause(); cause != null && text.length() < 600; cause = cause.getCause()) {
            text += " < " + cause;
        }
        return String.format("%.600s", text) + place(x.getStackTrace());
    }

    private static String place(StackTraceElement[] stack) {
        List<String> lines = new ArrayList<>();
        for (StackTraceElement s : stack) {
            if (s.getClassName().startsWith("acceptance.") && !s.getClassName().equals("acceptance.Main")) {
                lines.add(s.getFileName() + ":" + s.getLineNumber());
            }
        }
        return " at " + String.join(", ", lines);
    }

    private static String oneLine(String text) {
        return text.replaceAll("\\p{Cntrl}+", " ");
    }

    private static String quote(String text) {
        return '"' + oneLine(text).replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }
}
