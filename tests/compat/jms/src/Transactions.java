import jakarta.jms.*;
import java.util.*;

/** Commits that send to several destinations. Outages has the commit that fails halfway. */
public class Transactions extends Checks {
    public void aTransactionSendsToSeveralDestinationsAndWithDelays() throws Exception {
        ask("topic Billing");
        ask("topic Audit");
        send("order");
        JMSContext jms = open(A, Session.SESSION_TRANSACTED), other = open(B);
        Destination billing = jms.createQueue("Billing"), audit = jms.createTopic("Audit");
        JMSConsumer orders = jms.createConsumer(queue), billed = other.createConsumer(billing), audited = other.createConsumer(audit);
        String large = "x".repeat(3 << 20);
        Step work = () -> {
            receives(orders, "order");
            jms.createProducer().setDeliveryDelay(3_600_000).send(billing, "in an hour");
            jms.createProducer().send(billing, "1").send(audit, "2").send(billing, large).send(audit, large).send(billing, "3");
            jms.createProducer().setDeliveryDelay(1000).send(audit, "soon");
        };
        work.run();
        jms.rollback();
        work.run();
        receives(billed);
        receives(audited);
        jms.commit();
        receives(billed, "1", large, "3");
        receives(audited, "2", large, "soon");
        awaitAcknowledged();
    }

    public void aTransactionThatCannotBeStoredCompletelyStoresNothing() throws Exception {
        ask("topic First");
        ask("topic Closed");
        send("kept");
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        Destination first = jms.createQueue("First"), closed = jms.createQueue("Closed");
        // The gateway's cached route says that the topic is writable.
        jms.createProducer().send(closed, "x");
        jms.commit();
        ask("read-only Closed");
        JMSConsumer consumer = jms.createConsumer(queue);
        List<Map.Entry<String, Step>> cases = List.of(
            Map.entry("Closed is read-only", () -> jms.createProducer().send(closed, "x")),
            Map.entry("gantry topic create 'Missing'", () -> jms.createProducer().send(jms.createQueue("Missing"), "x")),
            Map.entry("wildcards", () -> jms.createProducer().send(jms.createQueue("a.*"), "x")),
            Map.entry("timerMaxDelaySec", () -> jms.createProducer().setDeliveryDelay(41 * 86_400_000L).send(queue, "x")),
            Map.entry("maxMessageSize", () -> jms.createProducer().send(queue, new byte[4 << 20])),
            Map.entry("commit more often", () -> jms.createProducer().send(queue, new byte[2 << 20]).send(queue, new byte[2 << 20])));
        for (var one : cases) {
            receives(consumer, "kept");
            jms.createProducer().send(first, "x");
            one.getValue().run();
            refused("TransactionRolledBack.*" + one.getKey(), jms::commit);
        }
        // Here the broker rejects the first batch.
        receives(consumer, "kept");
        jms.createProducer().setDeliveryDelay(41 * 86_400_000L).send(queue, "x").setDeliveryDelay(0).send(first, "x");
        refused("TransactionRolledBack.*timerMaxDelaySec", jms::commit);
        receives(consumer, "kept");
        receives(open(B).createConsumer(first));
    }

    public void aTransactionWithoutOnePermissionStoresNothing() throws Exception {
        ask("user teller Topic:" + name);
        var factory = factory(System.getProperty("secure"));
        factory.setSslContext(Refusals.trusting(System.getProperty("authority")));
        try (JMSContext jms = factory.createContext("teller", "teller-password", Session.SESSION_TRANSACTED)) {
            jms.createProducer().send(queue, "x").send(jms.createQueue("Forbidden"), "x");
            refused("TransactionRolledBack.*Forbidden", jms::commit);
        }
        receives(open(B).createConsumer(queue));
    }
}
