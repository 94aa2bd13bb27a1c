import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;

/** One of two broker groups is frozen or killed. */
public class Outages extends Checks {
    private static final int PRODUCERS = 8;
    /** A late broker group is read from five seconds before a subscription's start. */
    private static final long CLOCK_SKEW_MS = 5000;
    private final ExecutorService threads = Executors.newCachedThreadPool();

    public void clientsContinueWhileABrokerGroupIsFrozen() throws Exception {
        continueWithout("freeze", 1);
    }

    public void clientsContinueWhileABrokerGroupIsKilled() throws Exception {
        continueWithout("kill", 0);
    }

    /** Qpid JMS with a failover URL would report a closed connection as a rollback. */
    public void aCommitThatFailsAfterItsFirstBatchIsNotReportedAsARollback() throws Exception {
        until("the second destination to close after the commit has checked it", () -> {
            String suffix = "" + System.nanoTime();
            for (String place : List.of("work%s 1", "first%s 0", "second%s 1")) ask("automatic topic " + place.formatted(suffix) + " 6");
            JMSContext jms = open("failover:(" + C + ")", Session.SESSION_TRANSACTED), other = open(D);
            Destination work = jms.createQueue("work" + suffix), first = jms.createQueue("first" + suffix), second = jms.createQueue("second" + suffix);
            jms.createProducer().send(work, "order").send(first, "earlier");
            jms.commit();
            JMSConsumer orders = jms.createConsumer(work);
            receives(orders, "order");
            jms.createProducer().send(first, "x").send(second, "x");
            Future<?> commit;
            ask("automatic freeze 0");
            try {
                commit = threads.submit(jms::commit);
                Thread.sleep(1000);
                ask("automatic topic second" + suffix + " 1 4");
            } finally {
                ask("automatic recover 0");
            }
            try {
                commit.get();
                throw new AssertionError("the commit succeeded");
            } catch (ExecutionException failure) {
                boolean isRolledBack = failure.getCause() instanceof TransactionRolledBackRuntimeException;
                equal(isRolledBack ? "1" : "2", ask("automatic stored first" + suffix + " 0"));
                if (isRolledBack) return false;
                equal(true, failure.getCause().getMessage().contains("in doubt: 1 of 2 batches were stored"));
            }
            // The session's next transaction is lost with the coordinator. After that, the work is repeated.
            refused("TransactionRolledBack", jms::commit);
            equal("order", next(orders).getBody(String.class));
            jms.createProducer().send(first, "again");
            jms.commit();
            receives(other.createConsumer(first), "earlier", "x", "again");
            return true;
        });
    }

    private void continueWithout(String fault, int group) throws Exception {
        List<JMSContext> producers = new ArrayList<>();
        for (int i = 0; i < PRODUCERS; i++) producers.add(open((i % 2 == 0 ? C : D) + "?jms.clientID=producer-" + i));
        JMSContext here = open(C + "?jms.clientID=" + fault + "-here"), there = open(D + "?jms.clientID=" + fault + "-there");
        here.createDurableConsumer(topic, "old").close();
        there.createDurableConsumer(topic, "replaced", "JMSType = 'other'", false).close();
        Set<String> before = sendUntilStoredIn(group, producers, "before"), moved, during;
        long sentAt = System.currentTimeMillis();

        Map<JMSConsumer, Set<String>> backlogs = new HashMap<>();
        ask("automatic " + fault + " " + group);
        try {
            moved = sendEach(producers, "moved", 3);
            Thread.sleep(Math.max(0, sentAt + CLOCK_SKEW_MS + 100 - System.currentTimeMillis()));
            Set<String> backlog = new HashSet<>(before);
            backlog.addAll(moved);
            backlogs.put(here.createConsumer(queue), backlog);
            backlogs.put(here.createDurableConsumer(topic, "old"), backlog);
            backlogs.put(here.createDurableConsumer(topic, "new"), Set.of());
            backlogs.put(there.createConsumer(topic), Set.of());
            backlogs.put(there.createSharedConsumer(topic, "shared"), Set.of());
            backlogs.put(there.createDurableConsumer(topic, "replaced"), Set.of());
            here.createSharedDurableConsumer(topic, "away").close();
            during = sendEach(producers, "during", 10);
            for (var one : backlogs.entrySet()) {
                List<String> got = receiveAll(one.getKey(), during);
                one.setValue(without(one.getValue(), got));
                for (int i = 0; i < PRODUCERS; i++) {
                    String prefix = "during " + i + " ";
                    equal(numbers(10).stream().map(prefix::concat).toList(), got.stream().filter(text -> text.startsWith(prefix)).toList());
                }
            }
            refused("InvalidClientID", () -> open(D + "?jms.clientID=" + fault + "-here"));
            JMSContext late = open(D + "?jms.clientID=" + fault + "-late");
            TemporaryQueue temporary = late.createTemporaryQueue();
            here.createProducer().send(temporary, "reply");
            equal(List.of("reply"), texts(late.createConsumer(temporary), 1));
            here.createProducer().send(here.createQueue(fault + "-new"), "x");
            equal(List.of("x"), texts(there.createConsumer(there.createQueue(fault + "-new")), 1));
        } finally {
            ask("automatic recover " + group);
        }

        until("the new topic to reach the broker group", () -> ask("automatic groups " + fault + "-new").equals("2"));
        // The name servers omit a killed broker group, so there the subscription waits for its next consumer.
        if (fault.equals("freeze")) {
            until("the idle subscription to reach the broker group", () -> ask("automatic subscribed jms-durable-freeze-here%%away " + group).equals("true"));
        }
        Set<String> after = sendUntilStoredIn(group, producers, "after");
        backlogs.put(here.createSharedDurableConsumer(topic, "away"), during);
        for (var one : backlogs.entrySet()) {
            Set<String> expected = new HashSet<>(one.getValue());
            expected.addAll(after);
            // A message that was in flight to the frozen master is stored again when it resumes.
            equal(Set.of(), without(without(Set.copyOf(receiveAll(one.getKey(), expected)), expected), moved));
        }
    }

    /** Sends from all producers until a broker group has stored one of the messages. */
    private Set<String> sendUntilStoredIn(int group, List<JMSContext> producers, String label) throws Exception {
        Set<String> sent = new HashSet<>();
        until("producers to use broker group " + group, () -> {
            String stored = ask("automatic stored " + name + " " + group);
            sent.addAll(sendEach(producers, label + sent.size(), 1));
            if (!stored.equals(ask("automatic stored " + name + " " + group))) return true;
            Thread.sleep(1000);
            return false;
        });
        return sent;
    }

    private Set<String> sendEach(List<JMSContext> producers, String label, int count) throws Exception {
        Set<String> sent = new HashSet<>();
        List<Future<?>> sending = new ArrayList<>();
        for (JMSContext jms : producers) {
            List<String> texts = numbers(count).stream().map(number -> label + " " + producers.indexOf(jms) + " " + number).toList();
            sending.add(threads.submit(() -> texts.forEach(text -> jms.createProducer().send(queue, text))));
            sent.addAll(texts);
        }
        for (var one : sending) one.get();
        return sent;
    }

    /** Receives until all of the expected messages have come. */
    private static List<String> receiveAll(JMSConsumer consumer, Set<String> expected) throws Exception {
        List<String> got = new ArrayList<>();
        for (var missing = new HashSet<>(expected); !missing.isEmpty(); missing.remove(got.get(got.size() - 1))) {
            got.add(next(consumer).getBody(String.class));
        }
        return got;
    }

    private static Set<String> without(Set<String> texts, Collection<String> removed) {
        Set<String> rest = new HashSet<>(texts);
        rest.removeAll(removed);
        return rest;
    }
}
