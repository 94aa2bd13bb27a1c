import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;

/** Order after failures, and message groups. */
public class Order extends Checks {
    private static final String NO_PREFETCH = "?jms.prefetchPolicy.all=0";
    /** How long a gateway waits for the response to a pop. */
    private static final long POP_TIMEOUT_MS = 10_000;

    public void aRollbackKeepsTheOrder() throws Exception {
        send(numbers(6));
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        JMSConsumer consumer = jms.createConsumer(queue);
        for (int count : List.of(1, 3)) {
            equal(numbers(count), texts(consumer, count));
            jms.rollback();
        }
        equal("00000#3", withCount(next(consumer)));
        receives(consumer, numbers(6).subList(1, 6).toArray(String[]::new));
        jms.commit();
        awaitAcknowledged();
    }

    public void aRollbackKeepsTheOrderOfASlowConsumer() throws Exception {
        send(numbers(6));
        JMSContext jms = open(A + NO_PREFETCH, Session.SESSION_TRANSACTED);
        JMSConsumer consumer = jms.createConsumer(queue);
        texts(consumer, 3);
        jms.rollback();
        // Longer than the gateway keeps other messages that no consumer takes.
        Thread.sleep(2000);
        receives(consumer, numbers(6).toArray(String[]::new));
    }

    /** The gateway keeps a copy of only the first megabyte that it has delivered. */
    public void aRollbackKeepsTheOrderOfLargeMessages() throws Exception {
        List<String> texts = numbers(8).stream().map(text -> text.repeat(80_000)).toList();
        send(texts);
        JMSContext jms = open(B, Session.SESSION_TRANSACTED);
        JMSConsumer consumer = jms.createConsumer(queue);
        texts(consumer, 6);
        jms.rollback();
        equal(texts, texts(consumer, 8));
        jms.commit();
        awaitAcknowledged();
    }

    public void aRecoverKeepsTheOrder() throws Exception {
        send(numbers(6));
        JMSContext jms = open(A, Session.CLIENT_ACKNOWLEDGE);
        JMSConsumer consumer = jms.createConsumer(queue);
        texts(consumer, 2);
        jms.recover();
        receives(consumer, numbers(6).toArray(String[]::new));
    }

    public void failuresAtOneGatewayCountAtTheNext() throws Exception {
        send("failing");
        try (JMSContext jms = open(A + NO_PREFETCH, Session.SESSION_TRANSACTED)) {
            JMSConsumer consumer = jms.createConsumer(queue);
            for (int i = 0; i < 3; i++, jms.rollback()) next(consumer);
        }
        equal("failing#4", withCount(next(open(B).createConsumer(queue))));
    }

    public void aGroupStaysWithTheConsumerThatHasItsUnacknowledgedMessage() throws Exception {
        sendGroup(numbers(20));
        JMSContext jms = open(A + NO_PREFETCH, Session.CLIENT_ACKNOWLEDGE);
        JMSConsumer owner = jms.createConsumer(queue);
        equal(numbers(1), texts(owner, 1));
        JMSConsumer near = open(A + NO_PREFETCH).createConsumer(queue), far = open(B + NO_PREFETCH).createConsumer(queue);
        receives(near);
        receives(far);
        equal(numbers(10).subList(1, 10), texts(owner, 9));
        jms.acknowledge();
        next(owner);
        jms.close();
        equal(numbers(20).subList(10, 20), texts(far, 10));
        awaitAcknowledged();
    }

    public void groupsKeepTheirOrderAmongListenersAtTwoGatewaysThatRollBack() throws Exception {
        Map<String, List<String>> committed = new ConcurrentHashMap<>();
        var count = new AtomicInteger();
        for (String url : List.of(A, A, B, B)) {
            JMSContext jms = open(url, Session.SESSION_TRANSACTED);
            jms.createConsumer(queue).setMessageListener(message -> {
                try {
                    String text = message.getBody(String.class);
                    if (text.endsWith("7") && !message.getJMSRedelivered()) {
                        jms.rollback();
                        return;
                    }
                    committed.computeIfAbsent(message.getStringProperty("JMSXGroupID"), group -> new CopyOnWriteArrayList<>()).add(text);
                    jms.commit();
                    count.incrementAndGet();
                } catch (JMSException unreadable) {
                    throw new AssertionError(unreadable);
                }
            });
        }
        List<JMSProducer> producers = List.of(open(A).createProducer(), open(B).createProducer());
        List<String> groups = List.of("a", "b", "c", "d", TEXT), texts = numbers(20);
        for (int i = 0; i < texts.size(); i++) {
            for (String group : groups) producers.get(i % 2).setProperty("JMSXGroupID", group).send(queue, texts.get(i));
        }
        until("all commits", () -> count.get() >= groups.size() * texts.size());
        for (String group : groups) equal(texts, committed.get(group));
        awaitAcknowledged();
    }

    public void aGroupContinuesAfterItsDeadLetter() throws Exception {
        sendGroup(List.of("poison", "next"));
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        JMSConsumer consumer = jms.createConsumer(queue);
        for (int attempt = 1; attempt <= 19; attempt++, jms.rollback()) equal("poison#" + attempt, withCount(next(consumer)));
        receives(consumer, "next");
        receives(open(B).createConsumer(jms.createQueue("%DLQ%jms-queue-" + name)), "poison");
    }

    public void aClientIdAndAGroupOutliveTheirGateway() throws Exception {
        sendGroup(numbers(6));
        // Their gateway is gone when the check ends, so these contexts are not closed.
        String doomed = System.getProperty("doomed") + "?jms.prefetchPolicy.all=2&jms.clientID=";
        JMSContext killed = factory(doomed + "killed").createContext(Session.CLIENT_ACKNOWLEDGE);
        equal(numbers(3), texts(killed.createConsumer(queue), 3));
        refused("InvalidClientID", () -> open(B + "?jms.clientID=killed"));
        ask("kill doomed");
        receives(openWhenFree(B + "?jms.clientID=killed").createConsumer(queue), numbers(6).toArray(String[]::new));

        factory(doomed + "frozen").createContext().start();
        ask("freeze doomed");
        openWhenFree(A + "?jms.clientID=frozen");
        ask("kill doomed");
    }

    /** The broker serves the pop after the gateway has stopped waiting for it, so that message stays invisible. */
    public void aGroupContinuesInOrderAfterALostPopResponse() throws Exception {
        JMSContext jms = open(System.getProperty("patient") + NO_PREFETCH, Session.CLIENT_ACKNOWLEDGE);
        Destination stalled = jms.createQueue("Stalled");
        numbers(3).forEach(text -> jms.createProducer().setProperty("JMSXGroupID", "order 1").send(stalled, text));
        JMSConsumer consumer = jms.createConsumer(stalled);
        equal(numbers(1), texts(consumer, 1));
        var rest = new FutureTask<>(() -> texts(consumer, 2));
        ask("stalling freeze 0");
        try {
            new Thread(rest).start();
            Thread.sleep(POP_TIMEOUT_MS + 2000);
        } finally {
            ask("stalling recover 0");
        }
        equal(numbers(3).subList(1, 3), rest.get());
    }

    private JMSContext openWhenFree(String url) throws Exception {
        List<JMSContext> opened = new ArrayList<>();
        until("the client ID to be free", () -> {
            try {
                return opened.add(open(url));
            } catch (InvalidClientIDRuntimeException inUse) {
                return false;
            }
        });
        return opened.get(0);
    }

    private void sendGroup(List<String> texts) {
        JMSProducer producer = open(A).createProducer().setProperty("JMSXGroupID", "order 1");
        texts.forEach(text -> producer.send(queue, text));
    }
}
