package ledger;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Phaser;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Sends numbered messages through one producer, and records each result. */
final class Sender {
    private static final long RETRY_PAUSE_MS = 200;
    /** tests/src/application_ledger/ordered.rs expects this number. */
    static final int KEYS = 8;

    enum Kind { PLAIN, ORDERED, TRANSACTION }

    /** A message to send. Its body is its ID, and only an ordered one uses its key. */
    record Outgoing(String id, int number, String key) {
        byte[] body() {
            return id.getBytes(StandardCharsets.UTF_8);
        }
    }

    /** Where the cluster has stored a message. */
    record Stored(String place) { }

    /** The cluster has stored a message, but has not flushed or replicated it as required. */
    static final class NotDurable extends IOException {
        private static final long serialVersionUID = 1;

        NotDurable(String status) {
            super(status);
        }
    }

    interface PlacedCall {
        Stored send(Outgoing message) throws Exception;
    }

    interface Call {
        /** Returns once the cluster has acknowledged the message, and throws otherwise. */
        void send(Outgoing message) throws Exception;
    }

    interface AsyncCall {
        CompletableFuture<?> send(Outgoing message) throws Exception;
    }

    private final String name;
    private final Kind kind;
    private final AsyncCall call;
    /** Its parties are the sends without a result, and the caller of awaitResults. */
    private final Phaser pending = new Phaser(1);
    private final List<Thread> threads = new ArrayList<>();
    private volatile boolean isStopped;
    private long intervalMs;
    private int burst;

    private Sender(String name, Kind kind, Topic topic, AsyncCall call) {
        this.name = name;
        this.kind = kind;
        this.call = call;
        Journal.write("producer", name, topic.title());
    }

    static Sender sync(String name, Kind kind, Call call) {
        return sync(name, kind, kind == Kind.ORDERED ? Topic.ORDERED : Topic.PLAIN, call);
    }

    static Sender sync(String name, Kind kind, Topic topic, Call call) {
        return new Sender(name, kind, topic, message -> {
            call.send(message);
            return CompletableFuture.completedFuture(null);
        });
    }

    static Sender placed(String name, Topic topic, PlacedCall call) {
        return new Sender(name, Kind.PLAIN, topic, message -> CompletableFuture.completedFuture(call.send(message)));
    }

    static Sender async(String name, AsyncCall call) {
        return new Sender(name, Kind.PLAIN, Topic.PLAIN, call);
    }

    /** Starts to send. An ordered producer sends {@code burst} messages of one key without a pause. */
    void start(long intervalMs, int burst) {
        this.intervalMs = intervalMs;
        this.burst = burst;
        threads.add(Tasks.spawn(name, () -> {
            for (int number = 0; !isStopped; number++) {
                send(new Outgoing(name + "/" + number, number, name + "-" + number / burst % KEYS));
            }
        }));
    }

    /** Starts to send with a thread for each key, so that a key that waits delays no other. The interval is that of one key. */
    void startEachKey(long intervalMs) {
        this.intervalMs = intervalMs;
        this.burst = 1;
        for (int index = 0; index < KEYS; index++) {
            int first = index;
            String key = name + "-" + index;
            threads.add(Tasks.spawn(key, () -> {
                for (int number = first; !isStopped; number += KEYS) {
                    send(new Outgoing(name + "/" + number, number, key));
                }
            }));
        }
    }

    /** Starts to send plain messages at a fixed rate, from threads that take turns. A slow send is not made up for. */
    void startSteady(long intervalMs, int threadCount) {
        long intervalNs = TimeUnit.MILLISECONDS.toNanos(intervalMs);
        for (int index = 0; index < threadCount; index++) {
            int first = index;
            threads.add(Tasks.spawn(name + "-" + index, () -> {
                long dueNs = System.nanoTime() + first * intervalNs;
                for (int number = first; !isStopped; number += threadCount) {
                    TimeUnit.NANOSECONDS.sleep(dueNs - System.nanoTime());
                    sendOnce(new Outgoing(name + "/" + number, number, name));
                    dueNs = Math.max(dueNs + threadCount * intervalNs, System.nanoTime());
                }
            }));
        }
    }

    void stop() {
        isStopped = true;
    }

    void awaitResults() throws InterruptedException {
        for (Thread thread : threads) {
            thread.join();
        }
        pending.arriveAndAwaitAdvance();
    }

    private void send(Outgoing message) throws InterruptedException {
        if (kind == Kind.ORDERED) {
            sendOrdered(message);
            return;
        }

        sendOnce(message);
        pause(1);
    }

    /** Sends one message without repeating it. A synchronous producer returns when the result is recorded. */
    void sendOnce(Outgoing message) {
        Journal.write("send", name, message.id(), kind == Kind.TRANSACTION ? "transaction" : "plain");
        attempt(message);
    }

    /** The application must repeat an ordered send that fails before it sends the next. */
    private void sendOrdered(Outgoing message) throws InterruptedException {
        Journal.write("send", name, message.id(), "ordered", message.key());
        while (!attempt(message).join() && !isStopped) {
            Thread.sleep(RETRY_PAUSE_MS);
        }

        if (message.number() % burst == burst - 1) {
            pause(burst);
        }
    }

    /** The pause varies, so that the producers do not all send at the same moment. */
    private void pause(int messages) throws InterruptedException {
        Thread.sleep(messages * (intervalMs / 2 + ThreadLocalRandom.current().nextLong(intervalMs)));
    }

    private CompletableFuture<Boolean> attempt(Outgoing message) {
        pending.register();
        CompletableFuture<?> result;
        try {
            result = call.send(message);
        } catch (Exception e) {
            result = CompletableFuture.failedFuture(e);
        }

        return result.handle((receipt, error) -> {
            recordResult(message.id(), receipt, error);
            pending.arriveAndDeregister();
            return error == null;
        });
    }

    private void recordResult(String id, Object receipt, Throwable error) {
        if (error instanceof NotDurable) {
            Journal.write("unsent", name, id, error.getMessage());
        } else if (error != null) {
            Journal.write("unsent", name, id);
            Journal.error(name + " " + id, error);
        } else if (receipt instanceof Stored stored) {
            Journal.write("sent", name, id, stored.place());
        } else {
            Journal.write("sent", name, id);
        }
    }
}
