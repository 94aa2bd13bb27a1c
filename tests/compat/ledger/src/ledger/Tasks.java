package ledger;

import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;

/** The application's own threads. An unexpected exception ends the process, because a dead thread would look like a fault of the cluster. */
final class Tasks {
    private static final long RETRY_PAUSE_MS = 500;

    interface Task {
        void run() throws Exception;
    }

    private Tasks() { }

    static void runOrExit(Task task) {
        try {
            task.run();
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    static Thread spawn(String name, Task task) {
        Thread thread = new Thread(() -> runOrExit(task), name);
        thread.start();
        return thread;
    }

    /** Repeats a step on a new thread. The returned task stops it, and waits for the current step. */
    static Task repeat(String name, Task step) {
        AtomicBoolean isStopped = new AtomicBoolean();
        Thread thread = spawn(name, () -> {
            while (!isStopped.get()) {
                step.run();
            }
        });

        return () -> {
            isStopped.set(true);
            thread.join();
        };
    }

    /** Repeats a call that fails while the cluster is unavailable. The test has the deadline. */
    static <T> T retry(String subject, Callable<T> call) throws InterruptedException {
        while (true) {
            try {
                return call.call();
            } catch (Exception e) {
                Journal.error(subject, e);
                Thread.sleep(RETRY_PAUSE_MS);
            }
        }
    }
}
