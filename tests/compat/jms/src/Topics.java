import jakarta.jms.*;
import java.util.*;

/** The four kinds of subscription, and selectors. */
public class Topics extends Checks {
    public void eachSubscriberGetsWhatIsSentFromNowOn() throws Exception {
        send("before");
        JMSContext transacted = open(B, Session.SESSION_TRANSACTED);
        open(A + "?jms.prefetchPolicy.all=1").createConsumer(topic); // never reads
        JMSConsumer one = open(A).createConsumer(topic), other = transacted.createConsumer(topic);
        send(numbers(50));
        equal(numbers(50), texts(one, 50));
        receives(one);
        equal("00000#1", withCount(next(other)));
        transacted.rollback();
        equal(List.of("00000#2", "00001#1"), List.of(withCount(next(other)), withCount(next(other))));
    }

    public void aDurableSubscriptionCollectsUntilItIsUnsubscribed() throws Exception {
        send("before");
        JMSContext here = open(A + "?jms.clientID=shop.1&jms.prefetchPolicy.all=0");
        here.createDurableConsumer(topic, "größe").close();
        here.close();
        JMSContext there = open(B + "?jms.clientID=shop.1");
        send("while", "away");
        try (JMSConsumer consumer = there.createDurableConsumer(topic, "größe")) {
            receives(consumer, "while", "away");
        }
        send("dropped");
        there.unsubscribe("größe");
        there.close();
        JMSContext again = open(A + "?jms.clientID=shop.1");
        refused("InvalidDestination.*does not exist", () -> again.unsubscribe("größe"));
        receives(again.createDurableConsumer(topic, "größe"));
    }

    public void anotherSelectorReplacesADurableSubscription() throws Exception {
        JMSContext jms = open(A + "?jms.clientID=changing");
        jms.createDurableConsumer(topic, "s").close();
        jms.createProducer().setProperty("n", 2).send(topic, "old");
        JMSConsumer consumer = jms.createDurableConsumer(topic, "s", "n > 1", false);
        jms.createProducer().send(topic, "skipped").setProperty("n", 2).send(topic, "new");
        receives(consumer, "new");
        until("skipped messages to leave the backlog", () -> ask("backlog jms-durable-changing%%s " + name).equals("0"));
    }

    public void aSubscriptionInUseIsNeitherChangedNorDeleted() throws Exception {
        JMSConsumer consumer = open(A + "?jms.prefetchPolicy.all=0").createSharedDurableConsumer(topic, name);
        send("one", "two");
        for (String url : List.of(A, B)) {
            refused("in use", () -> open(url).createSharedDurableConsumer(topic, name, "n = 1"));
            refused("in use", () -> open(url).unsubscribe(name));
        }
        equal(List.of("one"), texts(consumer, 1));
        receives(open(B).createSharedDurableConsumer(topic, name), "two");
    }

    public void anUnsharedSubscriptionHasOneConsumer() throws Exception {
        JMSContext jms = open(A + "?jms.clientID=single");
        JMSConsumer consumer = jms.createDurableConsumer(topic, "s");
        refused("InvalidClientID", () -> open(A + "?jms.clientID=single"));
        refused("InvalidClientID", () -> open(B + "?jms.clientID=single"));
        // A client that does not ask for a unique ID reaches the subscription's own check; see `exclusive` in rhea/checks.js.
        consumer.close();
        refused("unsubscribe first", () -> jms.createSharedDurableConsumer(topic, "s"));
    }

    public void aSharedSubscriptionEndsWithItsLastConsumer() throws Exception {
        JMSConsumer one = open(A + "?jms.prefetchPolicy.all=0").createSharedConsumer(topic, name);
        send("one", "two", "left");
        JMSConsumer other = open(B + "?jms.prefetchPolicy.all=0").createSharedConsumer(topic, name);
        equal(List.of("one"), texts(one, 1));
        one.close();
        equal(List.of("two"), texts(other, 1));
        other.close();
        until("the group to be deleted", () -> ask("group jms-shared-" + name).equals("false"));
        receives(open(B).createSharedConsumer(topic, name));
    }

    public void selectorsSeeTypesAndHeaders() throws Exception {
        JMSContext jms = open(A);
        JMSConsumer typed = jms.createConsumer(topic, "amount * 2 > 10 AND region LIKE 'E_%'");
        JMSConsumer headers = jms.createConsumer(topic, "JMSCorrelationID = 'c' AND JMSType = 't' AND JMSPriority = 7 AND JMSDeliveryMode = 'PERSISTENT'");
        JMSProducer producer = jms.createProducer().setProperty("region", "EU");
        producer.setProperty("amount", 7.5).send(topic, "double").setProperty("amount", "8").send(topic, "string");
        producer.setProperty("amount", (byte) -8).setJMSCorrelationID("c").setJMSType("t").setPriority(7).send(topic, "headers");
        receives(typed, "double");
        receives(headers, "headers");
    }
}
