import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Runs the clients for consuming.py, which sends one command per line and gets a list of numbers for each, or null if it failed.
 * The process serves all rounds, so that its code is compiled only once. Arguments: the driver's class, address and topic.
 */
final class Clients {
    private Driver driver;
    private volatile AtomicLong received;
    private Driver.Client consumer;
    private Driver.Producer producer;
    private volatile Schedule schedule;

    private Clients(Driver driver) {
        this.driver = driver;
    }

    public static void main(String[] args) throws Exception {
        // Some clients log to standard output.
        var responses = System.out;
        System.setOut(System.err);
        var clients = new Clients(driver(Class.forName(args[0]), args[1], args[2]));
        var commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            try {
                responses.println(Arrays.toString(clients.execute(line.split(" "))));
            } catch (Exception error) {
                error.printStackTrace();
                responses.println("null");
            }
        }
        // The clients' threads would keep the process alive.
        System.exit(1);
    }

    private static Driver driver(Class<?> type, String address, String topic) throws ReflectiveOperationException {
        return (Driver) type.getDeclaredConstructor(String.class, String.class).newInstance(address, topic);
    }

    private long[] execute(String[] words) throws Exception {
        String command = words[0];
        if (command.equals("switch")) {
            close();
            driver = driver(driver.getClass(), words[1], words[2]);
            return new long[0];
        }

        long[] numbers = Arrays.stream(words).skip(1).mapToLong(Long::parseLong).toArray();
        switch (command) {
            case "consume" -> consume("group" + numbers[0], Arrays.copyOfRange(numbers, 1, numbers.length));
            case "probe" -> {
                Schedule.probe(producer(), (int) numbers[0]);
                return new long[] {received.get()};
            }
            case "send" -> {
                schedule = new Schedule(producer(), (int) numbers[0], (int) numbers[1], (int) numbers[2], (int) numbers[3]);
                schedule.start();
            }
            case "count" -> {
                return new long[] {received.get(), schedule == null ? 0 : schedule.due()};
            }
            case "deliveries" -> {
                return schedule.deliveries((int) numbers[0], (int) numbers[1]);
            }
            case "acks" -> {
                return schedule.acks((int) numbers[0], (int) numbers[1]);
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

    private Driver.Producer producer() throws Exception {
        if (producer == null) {
            producer = driver.producer();
        }
        return producer;
    }

    private void close() throws Exception {
        // The consumer first: Kafka's would wait for its last fetch if no more messages came.
        for (Driver.Client client : new Driver.Client[] {consumer, schedule, producer}) {
            if (client != null) {
                client.close();
            }
        }
        consumer = null;
        schedule = null;
        producer = null;
    }
}
