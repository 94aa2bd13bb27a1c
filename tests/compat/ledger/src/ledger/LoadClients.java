package ledger;

import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * One synchronous producer and one push consumer, as a cheap load. The producer records where each message is stored, so the
 * cluster must never use a place twice. The consumer starts at the first offset, so the topic needs no probes.
 */
final class LoadClients {
    /** tests/e2e expects these names and numbers. */
    static final Topic TOPIC = new Topic("load", "NORMAL");
    static final int THREADS = 4;
    private static final String GROUP = "G_load";
    private static final String PADDING = " ".repeat(256);
    private static final int CONSUMER_THREADS = 2;

    final ConsumerGroup group = new ConsumerGroup(GROUP, TOPIC).withoutFailures();
    final DefaultMQPushConsumer consumer;
    final Sender sender;

    /** Starts the clients. The producer does not send yet. */
    LoadClients(Addresses addresses) throws MQClientException {
        consumer = new RemotingConsumers(addresses).concurrent(group);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(CONSUMER_THREADS);
        consumer.setConsumeThreadMax(CONSUMER_THREADS);
        consumer.start();

        DefaultMQProducer producer = RemotingProducers.start("P_load", addresses);
        sender = Sender.placed("sync", TOPIC, message -> send(producer, message));
    }

    private static Sender.Stored send(DefaultMQProducer producer, Sender.Outgoing message) throws Exception {
        byte[] body = (message.id() + PADDING).getBytes(StandardCharsets.UTF_8);
        SendResult result = producer.send(new Message(TOPIC.title(), body));
        RemotingProducers.requireOk(result);

        MessageQueue queue = result.getMessageQueue();
        return new Sender.Stored(Journal.place(queue.getBrokerName(), queue.getQueueId(), result.getQueueOffset()));
    }
}
