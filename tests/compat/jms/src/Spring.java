import jakarta.jms.*;
import java.util.*;
import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.listener.DefaultMessageListenerContainer;
import org.springframework.jms.listener.SessionAwareMessageListener;

/** JmsTemplate and the listener container. */
public class Spring extends Checks {
    /** Each send opens a connection with another generated client ID. */
    public void aPlainTemplateKeepsItsOrderAcrossGateways() throws Exception {
        List<JmsTemplate> templates = List.of(new JmsTemplate(factory(A)), new JmsTemplate(factory(B)));
        for (int i = 0; i < 12; i++) templates.get(i / 3 % 2).convertAndSend(name, numbers(12).get(i));
        equal(numbers(12), texts(open(A).createConsumer(queue), 12));
    }

    /** Each receive opens a connection, asks for 1,000 messages and takes one. */
    public void aPlainTemplateReceivesInOrderAndCausesNoRedeliveries() throws Exception {
        JmsTemplate template = new JmsTemplate(factory(A));
        template.setReceiveTimeout(PATIENCE_MS);
        numbers(25).forEach(text -> template.convertAndSend(name, text));
        List<String> got = new ArrayList<>();
        while (got.size() < 25) got.add(withCount(template.receive(name)));
        equal(numbers(25).stream().map(text -> text + "#1").toList(), got);
        awaitAcknowledged();
    }

    public void aTemplateWithACachedConnectionKeepsItsOrder() throws Exception {
        // Without prefetch, no message goes back to the broker and loses its place.
        var factory = new CachingConnectionFactory(factory(A + "?jms.prefetchPolicy.all=0"));
        JmsTemplate template = new JmsTemplate(factory);
        template.setReceiveTimeout(PATIENCE_MS);
        numbers(25).forEach(text -> template.convertAndSend(name, text));
        for (String text : numbers(25)) equal(text + "#1", withCount(template.receive(name)));
        factory.destroy();
        awaitAcknowledged();
    }

    public void aListenerContainerRetriesAndRepliesInTransactions() throws Exception {
        ask("topic Replies");
        var factory = new CachingConnectionFactory(factory(B));
        var container = new DefaultMessageListenerContainer();
        container.setConnectionFactory(factory);
        container.setDestinationName(name);
        container.setConcurrency("3-3");
        container.setSessionTransacted(true);
        container.setErrorHandler(expected -> {});
        container.setMessageListener((SessionAwareMessageListener<TextMessage>) (request, session) -> {
            session.createProducer(request.getJMSReplyTo()).send(session.createTextMessage(request.getText()));
            if (request.getText().endsWith("3") && !request.getJMSRedelivered()) throw new ArithmeticException();
        });
        container.afterPropertiesSet();
        container.start();
        JMSContext jms = open(A);
        Topic replyTo = jms.createTopic("Replies");
        JMSConsumer replies = jms.createConsumer(replyTo);
        numbers(30).forEach(text -> jms.createProducer().setJMSReplyTo(replyTo).send(queue, text));
        // Three listeners reply concurrently, so the replies have no order.
        equal(numbers(30), texts(replies, 30).stream().sorted().toList());
        container.shutdown();
        factory.destroy();
        receives(replies);
        awaitAcknowledged();
    }
}
