package acceptance;

import java.io.PrintStream;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs the checks. Called by the `run` script. */
public final class Main {
    private static final int DEADLINE_SECONDS = 150;
    private static final int STUB_DEADLINE_SECONDS = 14;
    private static final List<Thread> CLOSERS = Collections.synchronizedList(new ArrayList<>());

    private final PrintStream out;
    private final Target target;
    private final Writer json;
    private final AtomicInteger passed = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();

    private Main(PrintStream out, Target target, Writer json) {
        this.out = out;
        this.target = target;
        this.json = json;
    }

    public static void main(String[] a) throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err);
        Registry r = new Registry();
        Sending.register(r);
        Consuming.register(r);
        Protocol.register(r);
        Crossing.register(r);
        String only = arg(a, "--only", null);
        if (only != null || flag(a, "--extended")) {
            Extended.register(r);
        }
        if ("signed".equals(only)) {
            r.add(only, Extended::signed);
        }
        String restart = arg(a, "--restart", null);
        List<Registry.Check> todo = new ArrayList<>();
        for (Registry.Check c : r.all) {
            boolean named = only != null && Arrays.asList(only.split(",")).contains(c.name);
            if (only == null ? restart != null || !c.name.equals(Crossing.RESTART) || flag(a, "--list") || flag(a, "--self-test") : named) {
                todo.add(c);
            }
        }
        if (only != null && todo.size() != only.split(",").length) {
            throw new IllegalArgumentException("--only " + only + " names a check that does not exist; see --list");
        }
        if (flag(a, "--list")) {
            todo.forEach(c -> out.println(c.name));
            return;
        }
        String mood = flag(a, "--self-test") ? arg(a, "--self-test", null) : null;
        Target target = mood == null
            ? new Target(arg(a, "--endpoints", null), arg(a, "--namesrv", null), arg(a, "--cluster", null), restart, null)
            : Stub.start(mood);
        String file = arg(a, "--json", null);
        Writer json = file == null ? null : Files.newBufferedWriter(Paths.get(file), StandardCharsets.UTF_8);
        boolean good = new Main(out, target, json).run(todo, Integer.parseInt(arg(a, "--width", mood == null ? "12" : "30")));
        Runtime.getRuntime().halt(good ? 0 : 1);
    }

    private static String arg(String[] a, String name, String otherwise) {
        int i = Arrays.asList(a).indexOf(name);
        return i >= 0 && i + 1 < a.length ? a[i + 1] : otherwise;
    }

    private static boolean flag(String[] a, String name) {
        return Arrays.asList(a).contains(name);
    }

    private boolean run(List<Registry.Check> todo, int width) throws Exception {
        ExecutorService pool = Executors.newFixedThreadPool(width);
        List<Callable<Object>> together = new ArrayList<>();
        List<Callable<Object>> alone = new ArrayList<>();
        for (Registry.Check c : todo) {
            (c.alone && !target.stub() ? alone : together).add(Executors.callable(() -> report(c)));
        }
        pool.invokeAll(together);
        for (Callable<Object> c : alone) {
            c.call();
        }
        if (json != null) {
            json.close();
        }
        out.println(passed + " passed, " + failed + " failed");
        out.flush();
        long end = System.currentTimeMillis() + 5000; // a courtesy to the server: consumers that end orderly
        for (Thread t : new ArrayList<>(CLOSERS)) {
            t.join(Math.max(1, end - System.currentTimeMillis()));
        }
        return passed.get() + failed.get() > 0 && (target.stub() ? passed : failed).get() == 0;
    }

    private void report(Registry.Check c) {
        long start = System.nanoTime();
        String bad = judge(c, target.stub() ? STUB_DEADLINE_SECONDS : c.alone ? 2 * DEADLINE_SECONDS : DEADLINE_SECONDS);
        double seconds = (System.nanoTime() - start) / 1e9;
        (bad == null ? passed : failed).incrementAndGet();
        synchronized (out) {
            out.printf(Locale.ROOT, "%-4s %s%s%s (%.1f s)%n", bad == null ? "ok" : "FAIL", target.stub() ? "stub-" + target.mood + " " : "",
                c.name, bad == null ? "" : ": " + bad, seconds);
            if (json != null) {
                try {
                    json.write(String.format(Locale.ROOT, "{\"name\":\"%s\",\"ok\":%b,\"seconds\":%.3f,\"reason\":%s}%n", c.name, bad == null,
                        seconds, bad == null ? "null" : "\"" + bad.replaceAll("[\\p{Cntrl}]", " ").replace("\\", "\\\\").replace("\"", "\\\"") + "\""));
                    json.flush();
                } catch (java.io.IOException x) {
                    throw new java.io.UncheckedIOException(x);
                }
            }
        }
    }

    /** Runs one check against its deadline; the reason of the failure, or null. */
    private String judge(Registry.Check c, int seconds) {
        Env e = new Env(target, c.name);
        String[] bad = {null};
        Thread t = new Thread(() -> {
            try {
                c.body.run(e);
            } catch (Failed x) {
                bad[0] = x.getMessage();
            } catch (Throwable x) {
                bad[0] = Env.cut(Env.reason(x)) + place(x.getStackTrace());
            }
        }, "check-" + c.name);
        t.setDaemon(true);
        t.start();
        try {
            t.join(seconds * 1000L);
        } catch (InterruptedException x) {
            Thread.currentThread().interrupt();
        }
        String result = t.isAlive() ? "deadline of " + seconds + " s passed" + place(t.getStackTrace()) : bad[0];
        t.interrupt();
        Thread closer = new Thread(e::close, "close-" + c.name);
        closer.setDaemon(true);
        closer.start();
        CLOSERS.add(closer);
        return result == null ? null : result.replaceAll("[\\p{Cntrl}]", " ");
    }

    private static String place(StackTraceElement[] stack) {
        StringBuilder b = new StringBuilder();
        for (StackTraceElement s : stack) {
            if (s.getClassName().startsWith("acceptance.") && s.getFileName() != null && !s.getFileName().equals("Env.java")) {
                b.append(b.length() == 0 ? " at " : ", ").append(s.getFileName()).append(':').append(s.getLineNumber());
            }
        }
        return b.toString();
    }
}
