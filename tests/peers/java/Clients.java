import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Runs the clients for consuming.py, which sends one command per line and gets a list of numbers for each.
 * The process serves all rounds, so that its code is compiled only once. Arguments: the driver's class, address and topic.
 */
final class Clients {
    private final Driver driver;
    private volatile AtomicLong received;
    private Driver.Client consumer;
    private volatile Schedule schedule;

    private Clients(Driver driver) {
        this.driver = driver;
    }

    public static void main(String[] args) throws Exception {
        // Some clients log to standard output.
        var responses = System.out;
        System.setOut(System.err);
        var constructor = Class.forName(args[0]).getDeclaredConstructor(String.class, String.class);
        var clients = new Clients((Driver) constructor.newInstance(args[1], args[2]));
        var commands = new BufferedReader(new InputStreamReader(System.in));
        try {
            for (String line; (line = commands.readLine()) != null; ) {
                String[] words = line.split(" ");
                long[] numbers = Arrays.stream(words).skip(1).mapToLong(Long::parseLong).toArray();
                responses.println(Arrays.toString(clients.execute(words[0], numbers)));
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
        // The clients' threads would keep the process alive.
        System.exit(1);
    }

    private long[] execute(String command, long[] numbers) throws Exception {
        switch (command) {
            case "consume" -> consume("group" + numbers[0], Arrays.copyOfRange(numbers, 1, numbers.length));
            case "send" -> {
                schedule = new Schedule(driver.producer(), (int) numbers[0], (int) numbers[1], (int) numbers[2]);
                schedule.start();
            }
            case "count" -> {
                return new long[] {received.get(), schedule == null ? 0 : schedule.due()};
            }
            case "summary" -> {
                return schedule.summary((int) numbers[0], (int) numbers[1]);
            }
            case "close" -> close();
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return new long[0];
    }

    private void consume(String group, long[] offsets) throws Exception {
        // A new counter, because a closed consumer may still deliver what it has buffered.
        var count = received = new AtomicLong();
        consumer = driver.consume(group, offsets, body -> {
            var current = schedule;
            if (current != null && count == received) {
                current.onMessage(body);
            }
            count.incrementAndGet();
        });
    }

    private void close() throws Exception {
        // The consumer first: Kafka's would wait for its last fetch if no more messages came.
        consumer.close();
        if (schedule != null) {
            schedule.close();
            schedule = null;
        }
    }
}
