package ledger;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A consumer group with at most one running consumer, and what the application does with a message. */
final class ConsumerGroup {
    /** Low enough to reach dead letters in seconds, and high enough that faults do not use up the attempts of a message. */
    static final int RETRIES = 4;
    /** Stands for the place of a message that came from a retry topic or through the proxy. */
    static final String NO_PLACE = "-";
    private static final int ALWAYS_FAILS_ONE_IN = 23;
    private static final int FAILS_ONCE_ONE_IN = 7;
    private static final long LAG_MS = 3_000;

    interface Sdk {
        /** Starts a consumer, and returns the task that closes it. */
        Tasks.Task start(ConsumerGroup group) throws Exception;
    }

    final String name;
    final Topic topic;
    private final List<Sdk> sdks;
    private final Set<String> probes = ConcurrentHashMap.newKeySet();
    private final Set<String> failedOnce = ConcurrentHashMap.newKeySet();
    private volatile boolean failsSome = true;
    private volatile boolean isOrderly;
    private volatile List<String> laggingBrokers = List.of();
    /** Owns the fields below. Closing a consumer can take half a minute, which must not delay other commands. */
    private final ExecutorService lifecycle = Executors.newSingleThreadExecutor();
    private int switches;
    private Tasks.Task close;

    /** Without an SDK, the caller runs the consumer. */
    ConsumerGroup(String name, Topic topic, Sdk... sdks) {
        this.name = name;
        this.topic = topic;
        this.isOrderly = topic == Topic.ORDERED;
        this.sdks = List.of(sdks);
        Journal.write("consumer", name, topic.title());
    }

    /** Makes the application process every message successfully. */
    ConsumerGroup withoutFailures() {
        failsSome = false;
        return this;
    }

    /** Makes the group orderly, whatever the type of its topic. */
    ConsumerGroup orderly() {
        isOrderly = true;
        return this;
    }

    boolean isOrderly() {
        return isOrderly;
    }

    /** Makes a remoting push consumer lag on these broker groups only. With the same lag on all, no message would overtake another. */
    void lagOn(List<String> brokers) {
        laggingBrokers = brokers;
    }

    void awaitLag(String broker, long storeTimeMs) {
        if (laggingBrokers.contains(broker)) {
            Tasks.runOrExit(() -> Thread.sleep(Math.max(0, storeTimeMs + LAG_MS - System.currentTimeMillis())));
        }
    }

    void goOnline() {
        enqueue(this::start);
    }

    void goOffline() {
        enqueue(this::stop);
    }

    void switchSdk() {
        enqueue(() -> {
            stop();
            switches++;
            start();
        });
    }

    /** Returns the time between the attempts of a gRPC consumer. It is shorter where a retry blocks a queue. */
    Duration retryDelay() {
        return Duration.ofSeconds(isOrderly ? 1 : 2);
    }

    /** Returns the time between two receives of a simple consumer. It lets a message that fails have others behind it in its batch. */
    Duration receivePause() {
        return Duration.ofMillis(failsSome ? 200 : 40);
    }

    boolean hasReceived(String probe) {
        return probes.contains(probe);
    }

    /** Processes a message, and returns whether that succeeded. */
    boolean process(String id, String place) {
        if (id.startsWith(Setup.PROBE) || !failsSome || !fails(id)) {
            accept(id, place);
            return true;
        }

        Journal.write("failed", name, id, place);
        return false;
    }

    /** Processes a message for a consumer that cannot report a failure. */
    void accept(String id, String place) {
        if (id.startsWith(Setup.PROBE)) {
            probes.add(id);
        } else {
            Journal.write("consumed", name, id, place);
        }
    }

    void onAcknowledged(String id) {
        if (!id.startsWith(Setup.PROBE)) {
            Journal.write("acked", name, id);
        }
    }

    private boolean fails(String id) {
        int hash = id.hashCode();
        return hash % ALWAYS_FAILS_ONE_IN == 0 || hash % FAILS_ONCE_ONE_IN == 0 && failedOnce.add(id);
    }

    private void enqueue(Tasks.Task task) {
        lifecycle.execute(() -> Tasks.runOrExit(task));
    }

    private void start() throws InterruptedException {
        if (close == null && !sdks.isEmpty()) {
            Journal.write("online", name);
            close = Tasks.retry(name, () -> sdks.get(switches % sdks.size()).start(this));
        }
    }

    private void stop() throws Exception {
        if (close != null) {
            Journal.write("offline", name);
            close.run();
            close = null;
        }
    }
}
