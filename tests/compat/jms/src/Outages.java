import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;

/** One of two broker groups is frozen or killed. */
public class Outages extends Checks {
    private static final int PRODUCERS = 8;
    /** A late broker group is read from five seconds before a subscription's start. */
    private static final long CLOCK_SKEW_MS = 5000;
    /** Longer than gateway C keeps a route. */
    private static final long ROUTE_TIME_MS = 1500;
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final List<JMSContext> producers = new ArrayList<>();
    /** The texts whose sends have returned, in the order of each producer. */
    private final List<String> sent = new CopyOnWriteArrayList<>();

    public void clientsContinueInOrderWhileABrokerGroupIsFrozen() throws Exception {
        continueWithout("freeze", 1);
    }

    public void clientsContinueInOrderWhileABrokerGroupIsKilled() throws Exception {
        continueWithout("kill", 0);
    }

    public void connectionsKeepTheirQueuesInAnOutageBeforeTheTopicHasItsList() throws Exception {
        String unused = name + "-unused";
        for (String place : List.of(name + " 0", name + " 1", unused + " 0", unused + " 1")) ask("automatic topic " + place + " 6");
        for (String topic : List.of(name, unused)) until("its route", () -> ask("automatic groups " + topic).equals("2"));
        for (int i = 0; i < PRODUCERS; i++) producers.add(open(C + "?jms.clientID=producer-" + i));
        Runnable sendToUnused = () -> producers.forEach(jms -> jms.createProducer().send(jms.createQueue(unused), "x"));

        List<Future<?>> sending = new ArrayList<>();
        int continuing;
        ask("automatic suspend");
        try {
            sendEach(producers, "before", 1);
            continuing = Integer.parseInt(ask("automatic stored " + name + " 1"));
            equal(true, continuing < PRODUCERS);
            ask("automatic kill 0");
            until("the broker group to leave the route", () -> ask("automatic groups " + name).equals("1"));
            for (JMSContext jms : producers) sending.add(threads.submit(() -> sendEach(List.of(jms), "during", 1)));
            // A gateway that moves producers does so with its next route.
            Thread.sleep(ROUTE_TIME_MS);
        } finally {
            ask("automatic recover 0");
        }
        for (var one : sending) one.get();
        equal("" + 2 * continuing, ask("automatic stored " + name + " 1"));

        // The other topic gets its first messages during an outage, and its list afterwards.
        ask("automatic kill 0");
        try {
            until("the broker group to leave the route", () -> ask("automatic groups " + unused).equals("1"));
            sendToUnused.run();
        } finally {
            ask("automatic recover 0");
        }
        until("the topic to get its queue list", () -> ask("automatic listed " + unused).equals("true"));
        // The first of these sends makes the gateway fetch the route.
        for (int i = 0; i < 2; i++) {
            Thread.sleep(ROUTE_TIME_MS);
            sendToUnused.run();
        }
        equal("" + 3 * PRODUCERS, ask("automatic stored " + unused + " 1"));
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
        for (int i = 0; i < PRODUCERS; i++) producers.add(open((i % 2 == 0 ? C : D) + "?jms.clientID=producer-" + i));
        JMSContext here = open(C + "?jms.clientID=" + fault + "-here"), there = open(D + "?jms.clientID=" + fault + "-there");
        here.createDurableConsumer(topic, "old").close();
        there.createDurableConsumer(topic, "replaced", "JMSType = 'other'", false).close();
        sendUntilStoredIn(group, "before");
        long sentAt = System.currentTimeMillis();
        until("the topic to get its queue list", () -> ask("automatic listed " + name).equals("true"));

        var created = here.createQueue(fault + "-new");
        Set<String> refused = new HashSet<>();
        Set<String> during;
        Map<JMSConsumer, List<String>> received = new HashMap<>();
        Map<JMSConsumer, Set<String>> backlogs = new HashMap<>();
        ask("automatic " + fault + " " + group);
        try {
            List<JMSContext> continuing = sendOrWait(refused);
            Thread.sleep(Math.max(0, sentAt + CLOCK_SKEW_MS + 100 - System.currentTimeMillis()));
            Set<String> backlog = new HashSet<>(sent);
            backlogs.put(here.createConsumer(queue), backlog);
            backlogs.put(here.createDurableConsumer(topic, "old"), backlog);
            backlogs.put(here.createDurableConsumer(topic, "new"), Set.of());
            backlogs.put(there.createConsumer(topic), Set.of());
            backlogs.put(there.createSharedConsumer(topic, "shared"), Set.of());
            backlogs.put(there.createDurableConsumer(topic, "replaced"), Set.of());
            here.createSharedDurableConsumer(topic, "away").close();
            during = sendEach(continuing, "during", 10);
            for (var one : backlogs.entrySet()) {
                List<String> got = receiveAll(one.getKey(), during);
                one.setValue(without(one.getValue(), got));
                received.put(one.getKey(), got);
            }
            refused("InvalidClientID", () -> open(D + "?jms.clientID=" + fault + "-here"));
            JMSContext late = open(D + "?jms.clientID=" + fault + "-late");
            TemporaryQueue temporary = late.createTemporaryQueue();
            continuing.get(0).createProducer().send(temporary, "reply");
            equal(List.of("reply"), texts(late.createConsumer(temporary), 1));
            for (JMSContext jms : producers) jms.createProducer().send(created, "x");
            equal(Collections.nCopies(PRODUCERS, "x"), texts(there.createConsumer(created), PRODUCERS));
        } finally {
            ask("automatic recover " + group);
        }

        // The name servers omit a killed broker group, so there the subscription waits for its next consumer.
        if (fault.equals("freeze")) {
            until("the idle subscription to reach the broker group", () -> ask("automatic subscribed jms-durable-freeze-here%%away " + group).equals("true"));
        }
        Set<String> after = sendUntilStoredIn(group, "after");
        backlogs.put(here.createSharedDurableConsumer(topic, "away"), during);
        for (var one : backlogs.entrySet()) {
            Set<String> expected = new HashSet<>(one.getValue());
            expected.addAll(after);
            List<String> rest = receiveAll(one.getKey(), expected);
            // A message that was in flight to the frozen master is stored when it resumes.
            rest.removeAll(refused);
            equal(expected, Set.copyOf(rest));

            List<String> got = received.getOrDefault(one.getKey(), new ArrayList<>());
            got.addAll(rest);
            for (int i = 0; i < PRODUCERS; i++) equal(ofProducer(i, sent.stream().filter(got::contains).toList()), ofProducer(i, got));
        }
        equal(false, refused.isEmpty());

        // No producer leaves the broker group in which a topic was created.
        until("the new topic to get its queue list", () -> ask("automatic listed " + fault + "-new").equals("true"));
        for (JMSContext jms : producers) jms.createProducer().send(created, "y");
        equal("" + 2 * PRODUCERS, ask("automatic stored " + fault + "-new " + (1 - group)));
    }

    /** Sends one message from each producer. Returns those that succeed, and adds the texts of the others to the set. */
    private List<JMSContext> sendOrWait(Set<String> refused) throws Exception {
        List<Future<?>> sending = new ArrayList<>();
        for (JMSContext jms : producers) sending.add(threads.submit(() -> sendEach(List.of(jms), "first", 1)));

        List<JMSContext> continuing = new ArrayList<>();
        for (int i = 0; i < PRODUCERS; i++) {
            try {
                sending.get(i).get();
                continuing.add(producers.get(i));
            } catch (ExecutionException failure) {
                if (!(failure.getCause().getCause() instanceof JMSRuntimeException)) throw failure;
                refused.add("first " + i + " " + numbers(1).get(0));
            }
        }
        return continuing;
    }

    private static List<String> ofProducer(int number, List<String> texts) {
        return texts.stream().filter(text -> text.contains(" " + number + " ")).toList();
    }

    /** Sends from all producers until a broker group has stored one of the messages. */
    private Set<String> sendUntilStoredIn(int group, String label) throws Exception {
        Set<String> added = new HashSet<>();
        until("producers to use broker group " + group, () -> {
            String stored = ask("automatic stored " + name + " " + group);
            added.addAll(sendEach(producers, label + added.size(), 1));
            if (!stored.equals(ask("automatic stored " + name + " " + group))) return true;
            Thread.sleep(1000);
            return false;
        });
        return added;
    }

    private Set<String> sendEach(List<JMSContext> senders, String label, int count) throws Exception {
        List<String> added = new ArrayList<>();
        List<Future<?>> sending = new ArrayList<>();
        for (JMSContext jms : senders) {
            List<String> texts = numbers(count).stream().map(number -> label + " " + producers.indexOf(jms) + " " + number).toList();
            sending.add(threads.submit(() -> texts.forEach(text -> jms.createProducer().send(queue, text))));
            added.addAll(texts);
        }
        for (var one : sending) one.get();
        sent.addAll(added);
        return new HashSet<>(added);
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
