import jakarta.jms.*;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.qpid.jms.JmsConnectionFactory;

/** Runs each public method of its subclasses as a check. jms.rs provides the servers, and does what lines with a "?" ask. */
public class Checks {
    static final long PATIENCE_MS = 120_000;
    static final String TEXT = "größe 订单 \uD83D\uDE00 \u0000\u0001\u0002";
    static final String A = System.getProperty("a"), B = System.getProperty("b");
    /** The gateways of the cluster with autoCreateTopics. They have default settings. */
    static final String C = System.getProperty("c"), D = System.getProperty("d");
    private static final Scanner ANSWERS = new Scanner(System.in);

    private final List<JMSContext> opened = new ArrayList<>();
    /** A topic of this check's own, and the same as destinations. */
    String name;
    jakarta.jms.Queue queue;
    Topic topic;

    interface Step {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        List<Callable<Boolean>> checks = new ArrayList<>();
        // These share the cluster in which Outages stops broker groups, so they run one after another.
        var serial = checksOf(List.of(Boot.class, Destinations.class, Outages.class));
        if (!serial.isEmpty()) checks.add(() -> {
            boolean passed = true;
            for (var check : serial) passed &= check.call();
            return passed;
        });
        checks.addAll(checksOf(List.of(Faults.class, Quotas.class, Topics.class, Queues.class, Order.class, Replies.class, Transactions.class, Spring.class, Messages.class, Refusals.class)));
        if (checks.isEmpty()) throw new IllegalArgumentException("JMS_ONLY=" + System.getenv("JMS_ONLY") + " matches no check; give a pattern for a whole method name");
        boolean passed = true;
        for (var result : Executors.newFixedThreadPool(8).invokeAll(checks, 10 + Long.getLong("kills"), TimeUnit.MINUTES)) {
            if (result.isCancelled()) System.out.println("FAILED: a check did not end before the deadline");
            passed &= !result.isCancelled() && result.get();
        }
        System.exit(passed ? 0 : 1);
    }

    private static List<Callable<Boolean>> checksOf(List<Class<? extends Checks>> kinds) {
        List<Callable<Boolean>> checks = new ArrayList<>();
        for (var kind : kinds) {
            for (Method check : kind.getDeclaredMethods()) {
                if (Modifier.isPublic(check.getModifiers()) && check.getName().matches(System.getenv().getOrDefault("JMS_ONLY", ".*"))) {
                    checks.add(() -> kind.getConstructor().newInstance().run(check));
                }
            }
        }
        return checks;
    }

    boolean run(Method check) {
        long begun = System.currentTimeMillis();
        try {
            use(check.getName());
            check.invoke(this);
            opened.forEach(JMSContext::close);
            System.out.println("ok " + check.getName() + ", " + (System.currentTimeMillis() - begun) + " ms");
            return true;
        } catch (Throwable failure) {
            System.out.println("FAILED " + check.getName());
            Objects.requireNonNullElse(failure.getCause(), failure).printStackTrace(System.out);
            return false;
        }
    }

    void use(String destination) {
        ask("topic " + destination.replace('.', '%'));
        name = destination;
        queue = new org.apache.qpid.jms.JmsQueue(name);
        topic = new org.apache.qpid.jms.JmsTopic(name);
    }

    static synchronized String ask(String request) {
        System.out.println("? " + request);
        if (!ANSWERS.hasNextLine()) Runtime.getRuntime().halt(2);
        return ANSWERS.nextLine();
    }

    static JmsConnectionFactory factory(String url) {
        var factory = new JmsConnectionFactory(url);
        factory.setConnectTimeout(PATIENCE_MS);
        return factory;
    }

    JMSContext open(String url) {
        return open(url, Session.AUTO_ACKNOWLEDGE);
    }

    JMSContext open(String url, int mode) {
        JMSContext context = factory(url).createContext(mode);
        opened.add(context);
        context.start();
        return context;
    }

    void send(List<String> texts) {
        JMSProducer producer = open(A).createProducer();
        texts.forEach(text -> producer.send(queue, text));
    }

    void send(String... texts) {
        send(List.of(texts));
    }

    static List<String> numbers(int count) {
        return IntStream.range(0, count).mapToObj(number -> String.format("%05d", number)).toList();
    }

    static Message next(JMSConsumer consumer) {
        return Objects.requireNonNull(consumer.receive(PATIENCE_MS), "no message came");
    }

    static List<String> texts(JMSConsumer consumer, int count) throws JMSException {
        List<String> texts = new ArrayList<>();
        while (texts.size() < count) texts.add(next(consumer).getBody(String.class));
        return texts;
    }

    /** These come and no more. receiveNoWait has the gateway ask the brokers. */
    static void receives(JMSConsumer consumer, String... texts) throws JMSException {
        equal(List.of(texts), texts(consumer, texts.length));
        equal(null, consumer.receiveNoWait());
    }

    static String withCount(Message message) throws JMSException {
        return message.getBody(String.class) + "#" + message.getIntProperty("JMSXDeliveryCount");
    }

    void awaitAcknowledged() throws Exception {
        until("the brokers to have all acknowledgements", () -> ask("backlog jms-queue-" + name + " " + name).equals("0"));
    }

    static void equal(Object expected, Object actual) {
        if (!Objects.deepEquals(expected, actual)) throw new AssertionError(String.format("expected %.500s, got %.500s", expected, actual));
    }

    static void until(String what, Callable<Boolean> condition) throws Exception {
        for (long end = System.currentTimeMillis() + PATIENCE_MS; !condition.call(); Thread.sleep(100)) {
            if (System.currentTimeMillis() > end) throw new AssertionError("waited in vain for " + what);
        }
    }

    /** The pattern is looked for in the exception's class and message. */
    static void refused(String pattern, Step step) throws Exception {
        try {
            step.run();
        } catch (JMSException | JMSRuntimeException refusal) {
            if (refusal.toString().matches("(?s).*" + pattern + ".*")) return;
            throw refusal;
        }
        throw new AssertionError("not refused: " + pattern);
    }
}
