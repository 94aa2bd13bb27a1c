import jakarta.jms.*;
import java.util.*;
import org.apache.qpid.jms.JmsQueue;
import org.springframework.jms.core.JmsTemplate;

/** Temporary destinations and request-reply. */
public class Replies extends Checks {
    public void aTemplateGetsItsReplyFromAnotherGateway() throws Exception {
        respond(open(B));
        JmsTemplate template = new JmsTemplate(factory(A));
        template.setReceiveTimeout(PATIENCE_MS);
        for (String text : numbers(5)) {
            equal("re " + text, template.sendAndReceive(name, session -> session.createTextMessage(text)).getBody(String.class));
        }
    }

    public void aTemporaryQueueKeepsMessagesUntilAConsumerTakesThem() throws Exception {
        JMSContext jms = open(A, Session.SESSION_TRANSACTED);
        TemporaryQueue temporary = jms.createTemporaryQueue(), other = jms.createTemporaryQueue();
        JMSProducer producer = open(B).createProducer().setProperty("TAGS", "own");
        producer.send(other, "other");
        numbers(40).forEach(text -> producer.send(temporary, text));
        try (JMSConsumer consumer = jms.createConsumer(temporary)) {
            equal("own", next(consumer).getStringProperty("TAGS"));
            jms.rollback();
            equal(numbers(10), texts(consumer, 10));
            jms.commit();
        }
        receives(jms.createConsumer(temporary), numbers(40).subList(10, 40).toArray(String[]::new));
        receives(jms.createConsumer(other), "other");
        jms.commit();
    }

    public void selectorsOnATemporaryQueueLeaveTheOtherMessages() throws Exception {
        JMSContext jms = open(A);
        TemporaryQueue temporary = jms.createTemporaryQueue();
        JMSProducer producer = open(B).createProducer();
        for (String id : List.of("a", "b", "c")) producer.setJMSCorrelationID(id).send(temporary, id);
        for (String id : List.of("c", "a")) {
            try (JMSConsumer consumer = jms.createConsumer(temporary, "JMSCorrelationID = '" + id + "'")) {
                receives(consumer, id);
            }
        }
        receives(jms.createConsumer(temporary), "b");
    }

    public void eachSubscriberOfATemporaryTopicGetsItsMessages() throws Exception {
        JMSContext jms = open(A);
        TemporaryTopic temporary = jms.createTemporaryTopic();
        JMSConsumer all = jms.createConsumer(temporary), some = jms.createConsumer(temporary, "n = 2");
        JMSContext sender = open(B, Session.SESSION_TRANSACTED);
        sender.createProducer().send(temporary, "one").send(queue, "elsewhere").setProperty("n", 2).send(temporary, "two");
        sender.commit();
        receives(all, "one", "two");
        receives(some, "two");
        refused("no durable or shared", () -> jms.createSharedConsumer(temporary, name));
    }

    public void aReplyNeedsNoPermissionAndOnlyItsRequesterReadsIt() throws Exception {
        ask("user asker Topic:" + name);
        ask("user responder Topic:* Group:*");
        var factory = factory(System.getProperty("secure"));
        factory.setSslContext(Refusals.trusting(System.getProperty("authority")));
        try (JMSContext asker = factory.createContext("asker", "asker-password");
                JMSContext responder = factory.createContext("responder", "responder-password")) {
            TemporaryQueue replyTo = asker.createTemporaryQueue();
            asker.createProducer().setJMSReplyTo(replyTo).send(queue, "question");
            responder.createProducer().send(next(responder.createConsumer(queue)).getJMSReplyTo(), "secret");
            refused("only its creator", () -> responder.createConsumer(new JmsQueue(replyTo.getQueueName())));
            refused("Security", () -> responder.createConsumer(responder.createTopic("GANTRY_JMS_REPLY_TOPIC")));
            asker.createProducer().send(replyTo, "own");
            JMSConsumer replies = asker.createConsumer(replyTo);
            equal(Set.of("secret", "own"), Set.copyOf(texts(replies, 2)));
        }
    }

    private void respond(JMSContext jms) {
        jms.createConsumer(queue).setMessageListener(request -> {
            try {
                jms.createProducer().send(request.getJMSReplyTo(), "re " + request.getBody(String.class));
            } catch (JMSException unreadable) {
                throw new AssertionError(unreadable);
            }
        });
    }
}
