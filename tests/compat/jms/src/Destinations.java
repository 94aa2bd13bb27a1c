import jakarta.jms.*;
import java.util.*;

/** Destinations in a cluster with autoCreateTopics. */
public class Destinations extends Checks {
    public void producersCreateDestinationsInAllBrokerGroups() throws Exception {
        JMSContext here = open(C), there = open(D);
        var topics = Map.of("plain", "plain", "orders.eu", "orders%eu", "jms/queue/orders", "jms%2Fqueue%2Forders", "a|b c:订", "a|b%20c%3A%E8%AE%A2");
        for (var one : topics.entrySet()) {
            var destination = here.createQueue(one.getKey());
            here.createProducer().send(destination, "first");
            equal("2", ask("automatic groups " + one.getValue()));
            JMSConsumer consumer = there.createConsumer(there.createQueue(one.getValue()));
            equal(destination, next(consumer).getJMSDestination());
            receives(consumer);
        }
        refused("InvalidDestination.*MQTT client", () -> here.createProducer().send(here.createQueue("MQTT"), "x"));
    }

    public void consumersCreateDestinationsInAllBrokerGroups() throws Exception {
        JMSContext here = open(C + "?jms.clientID=early"), there = open(D);
        var consumers = Map.of(
            "newQueue", here.createConsumer(here.createQueue("newQueue")),
            "newTopic", here.createConsumer(here.createTopic("newTopic")),
            "newDurable", here.createDurableConsumer(here.createTopic("newDurable"), "durable"),
            "newShared", here.createSharedConsumer(here.createTopic("newShared"), "shared"));
        for (var one : consumers.entrySet()) {
            equal("2", ask("automatic groups " + one.getKey()));
            there.createProducer().send(there.createTopic(one.getKey()), "first");
            receives(one.getValue(), "first");
        }
    }

    public void aTopicThatExistsInOneBrokerGroupIsLeftAsItIs() throws Exception {
        ask("automatic topic single 1 6");
        JMSContext jms = open(C);
        jms.createProducer().send(jms.createQueue("single"), "x");
        receives(jms.createConsumer(jms.createQueue("single")), "x");
        equal("1", ask("automatic groups single"));
    }
}
