import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;

/** Queues, acknowledgements and transactions. */
public class Queues extends Checks {
    private static final int INDIVIDUAL_ACKNOWLEDGE = 101;

    public void theFirstExampleWorks() {
        use("Orders");
        equal("hello", Example.run(A + "?jms.connectTimeout=" + PATIENCE_MS));
    }

    public void asynchronousSendsKeepTheirOrder() throws Exception {
        JMSProducer producer = open(A).createProducer().setDeliveryMode(DeliveryMode.NON_PERSISTENT);
        numbers(1500).forEach(text -> producer.send(queue, text));
        equal(numbers(1500), texts(open(B + "?jms.prefetchPolicy.all=2000").createConsumer(queue), 1500));
        awaitAcknowledged();
    }

    public void consumersAtTwoGatewaysGetEachMessageOnce() throws Exception {
        var got = new ConcurrentLinkedQueue<Message>();
        for (String url : List.of(A, A, B)) open(url).createConsumer(queue).setMessageListener(got::add);
        // The client IDs spread the producers over the queues of both broker groups.
        for (int i = 0; i < 10; i++) {
            JMSProducer producer = open(A + "?jms.clientID=spread-" + i).createProducer();
            numbers(100).subList(10 * i, 10 * i + 10).forEach(text -> producer.send(queue, text));
        }
        awaitAcknowledged();
        List<String> texts = new ArrayList<>();
        for (Message message : got) texts.add(message.getBody(String.class));
        // Three listeners add concurrently, so the list has no order.
        equal(numbers(100), texts.stream().sorted().toList());
    }

    public void receiveNoWaitFindsWhatWasJustSent() throws Exception {
        use("names.with.dots");
        JMSConsumer consumer = open(A + "?jms.prefetchPolicy.all=0", Session.CLIENT_ACKNOWLEDGE).createConsumer(queue);
        JMSProducer producer = open(B).createProducer();
        for (String text : numbers(20)) {
            equal(null, consumer.receiveNoWait());
            producer.send(queue, text);
            equal(text, consumer.receiveBodyNoWait(String.class));
        }
    }

    public void onlyWhatWasSeenAndNotAcknowledgedCountsAsRedelivered() throws Exception {
        send("acknowledged", "seen", "prefetched");
        try (Connection connection = factory(A).createConnection()) {
            MessageConsumer consumer = connection.createSession(Session.CLIENT_ACKNOWLEDGE).createConsumer(queue);
            connection.start();
            consumer.receive(PATIENCE_MS).acknowledge();
            consumer.receive(PATIENCE_MS);
        }
        JMSConsumer other = open(B).createConsumer(queue);
        equal(Set.of("seen#2", "prefetched#1"), Set.of(withCount(next(other)), withCount(next(other))));
        awaitAcknowledged();
        receives(other);
    }

    public void oneMessageCanBeAcknowledgedAheadOfAnother() throws Exception {
        send("first", "second");
        try (JMSContext jms = open(A, INDIVIDUAL_ACKNOWLEDGE)) {
            JMSConsumer consumer = jms.createConsumer(queue);
            next(consumer);
            next(consumer).acknowledge();
        }
        receives(open(A).createConsumer(queue), "first");
        awaitAcknowledged();
    }

    public void aMessageThatAlwaysFailsBecomesADeadLetter() throws Exception {
        send("poison");
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        JMSConsumer consumer = jms.createConsumer(queue);
        for (int attempt = 1; attempt <= 19; attempt++) {
            equal("poison#" + attempt, withCount(next(consumer)));
            jms.rollback();
        }
        JMSConsumer dead = deadLetters(jms);
        receives(dead, "poison");
        jms.rollback();
        receives(dead, "poison");
        receives(consumer);
        ask("resend jms-queue-" + name);
        equal("poison#1", withCount(next(consumer)));
    }

    public void theClientsRedeliveryLimitMakesADeadLetterAtOnce() throws Exception {
        send("poison");
        open(A + "?jms.redeliveryPolicy.maxRedeliveries=1").createConsumer(queue).setMessageListener(message -> {
            throw new ArithmeticException();
        });
        receives(deadLetters(open(B)), "poison");
        awaitAcknowledged();
    }

    public void aTransactionTakesEffectOnlyWithItsCommit() throws Exception {
        ask("topic Results");
        send("work");
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        Destination results = jms.createQueue("Results");
        JMSConsumer work = jms.createConsumer(queue), watcher = open(B).createConsumer(results);
        equal("work#1", withCount(next(work)));
        jms.createProducer().send(results, "rolled back");
        jms.rollback();
        equal("work#2", withCount(next(work)));
        jms.createProducer().send(results, "one").send(results, "").send(results, "three");
        receives(watcher);
        jms.commit();
        jms.createProducer().send(results, "abandoned");
        jms.close();
        receives(watcher, "one", "", "three");
        receives(open(A).createConsumer(queue));
    }

    private JMSConsumer deadLetters(JMSContext jms) {
        return jms.createConsumer(jms.createQueue("%DLQ%jms-queue-" + name));
    }
}
