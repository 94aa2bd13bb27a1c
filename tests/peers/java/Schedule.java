import java.nio.ByteBuffer;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

/** Sends numbered messages at a fixed rate, and times each from when it was due, so that a stall counts for all it delays. */
final class Schedule implements Driver.Client {
    private static final long ARRIVAL_TIMEOUT_NS = 10_000_000_000L;
    private static final int PROBE = -1;

    private final Driver.Producer producer;
    private final int rate;
    /** In nanoseconds, by message number; 0 until the message arrives. */
    private final AtomicLongArray deliveries;
    /** The same for its acknowledgement. */
    private final AtomicLongArray acks;
    private final Semaphore window;
    private final long start;
    private final Thread sender;
    private volatile boolean closed;

    Schedule(Driver.Producer producer, int rate, int messages, int bodyBytes, int maxInFlight) {
        this.producer = producer;
        this.rate = rate;
        deliveries = new AtomicLongArray(messages);
        acks = new AtomicLongArray(messages);
        window = new Semaphore(maxInFlight);
        start = System.nanoTime();
        sender = new Thread(() -> send(bodyBytes));
    }

    /** Sends a message that no schedule times. */
    static void probe(Driver.Producer producer, int bodyBytes) throws Exception {
        producer.send(body(PROBE, bodyBytes), error -> {
            if (error != null) {
                System.err.println(error);
            }
        });
    }

    void start() {
        sender.start();
    }

    /** Returns how many messages were due by now, whether or not they were sent. */
    long due() {
        return (System.nanoTime() - start) * rate / 1_000_000_000L;
    }

    void onMessage(byte[] body) {
        int number = ByteBuffer.wrap(body).getInt();
        if (number != PROBE) {
            deliveries.compareAndSet(number, 0, System.nanoTime() - dueAt(number));
        }
    }

    long[] deliveries(int from, int to) throws InterruptedException {
        return summary(deliveries, from, to);
    }

    long[] acks(int from, int to) throws InterruptedException {
        return summary(acks, from, to);
    }

    /** Waits for the messages of a range. Returns p50, p99 and p99.9 in nanoseconds, and how many did not arrive. */
    private long[] summary(AtomicLongArray latencies, int from, int to) throws InterruptedException {
        long missing = 0;
        for (int number = from; number < to; number++) {
            while (latencies.get(number) == 0 && System.nanoTime() - dueAt(to) < ARRIVAL_TIMEOUT_NS) {
                Thread.sleep(10);
            }
            // Leaving a missing message out would improve the percentiles.
            if (latencies.compareAndSet(number, 0, System.nanoTime() - dueAt(number))) {
                missing++;
            }
        }
        long[] sorted = IntStream.range(from, to).mapToLong(latencies::get).sorted().toArray();
        return new long[] {percentile(sorted, 0.5), percentile(sorted, 0.99), percentile(sorted, 0.999), missing};
    }

    @Override
    public void close() throws Exception {
        closed = true;
        sender.join();
    }

    private void send(int bodyBytes) {
        for (int number = 0; number < deliveries.length() && !closed; number++) {
            while (dueAt(number) - System.nanoTime() > 0) {
                LockSupport.parkNanos(dueAt(number) - System.nanoTime());
            }
            while (!window.tryAcquire()) {
                if (closed) {
                    return;
                }
                LockSupport.parkNanos(1_000_000);
            }
            sendOne(number, bodyBytes);
        }
    }

    private void sendOne(int number, int bodyBytes) {
        try {
            producer.send(body(number, bodyBytes), error -> onResponse(number, error));
        } catch (Exception error) {
            onResponse(number, error);
        }
    }

    private void onResponse(int number, Throwable error) {
        window.release();
        if (error == null) {
            acks.compareAndSet(number, 0, System.nanoTime() - dueAt(number));
        } else if (!closed) {
            System.err.println(error);
        }
    }

    private static byte[] body(int number, int bytes) {
        return ByteBuffer.allocate(bytes).putInt(number).array();
    }

    private long dueAt(int number) {
        return start + number * 1_000_000_000L / rate;
    }

    private static long percentile(long[] sorted, double share) {
        return sorted[(int) Math.ceil(share * sorted.length) - 1];
    }
}
