package ledger;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.common.filter.ExpressionType;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** The consumers of the remoting client. By default, a listener gets one message per call. */
record RemotingConsumers(Addresses addresses) {
    private static final long HEARTBEAT_PAUSE_NS = 10_000_000;
    private static final long MEMBERS_PAUSE_NS = 200_000_000;
    private static final MessageSelector EVERYTHING = MessageSelector.byTag("*");

    static String id(Message message) {
        return id(message.getBody());
    }

    /** A space and any padding may follow the ID in the body. */
    static String id(byte[] body) {
        int length = 0;
        while (length < body.length && body[length] != ' ') {
            length++;
        }
        return new String(body, 0, length, StandardCharsets.UTF_8);
    }

    Tasks.Task push(ConsumerGroup group) throws MQClientException {
        return push(group, EVERYTHING);
    }

    Tasks.Task push(ConsumerGroup group, MessageSelector filter) throws MQClientException {
        DefaultMQPushConsumer consumer = concurrent(group);
        consumer.subscribe(group.topic.title(), filter);
        consumer.start();
        if (!ExpressionType.isTagType(filter.getExpressionType())) {
            announce(consumer);
        }
        if (filter != EVERYTHING) {
            awaitFirstHeartbeat(consumer, group.topic.title());
        }
        return consumer::shutdown;
    }

    /**
     * With an SQL filter, start() can skip its heartbeat, because checking the filter has triggered one to a single broker. The
     * other brokers would not know for a second that the consumer runs.
     */
    @SuppressWarnings("deprecation")
    private static void announce(DefaultMQPushConsumer consumer) {
        while (!consumer.getDefaultMQPushConsumerImpl().getmQClientFactory().sendHeartbeatToAllBrokerWithLock()) {
            LockSupport.parkNanos(HEARTBEAT_PAUSE_NS);
        }
    }

    /** On a busy machine, start() can return without a heartbeat. No broker knows the filter until the next one, within 30 s. */
    @SuppressWarnings("deprecation")
    static void awaitFirstHeartbeat(DefaultMQPushConsumer consumer, String topic) {
        MQClientInstance client = consumer.getDefaultMQPushConsumerImpl().getmQClientFactory();
        while (!isListed(client, topic, consumer.getConsumerGroup())) {
            LockSupport.parkNanos(MEMBERS_PAUSE_NS);
        }
    }

    private static boolean isListed(MQClientInstance client, String topic, String group) {
        try {
            List<String> members = client.findConsumerIdList(topic, group);
            return members != null && members.contains(client.getClientId());
        } catch (IllegalStateException routeLookupFailed) {
            return false;
        }
    }

    /** Returns a push consumer that is not started yet. */
    DefaultMQPushConsumer concurrent(ConsumerGroup group) throws MQClientException {
        DefaultMQPushConsumer consumer = pushConsumer(group);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            process(group, messages.get(0), context.getMessageQueue())
                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        return consumer;
    }

    Tasks.Task orderly(ConsumerGroup group) throws MQClientException {
        return orderly(group, EVERYTHING);
    }

    Tasks.Task orderly(ConsumerGroup group, MessageSelector filter) throws MQClientException {
        DefaultMQPushConsumer consumer = pushConsumer(group);
        consumer.subscribe(group.topic.title(), filter);
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) ->
            process(group, messages.get(0), context.getMessageQueue())
                ? ConsumeOrderlyStatus.SUCCESS
                : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);

        consumer.start();
        if (filter != EVERYTHING) {
            awaitFirstHeartbeat(consumer, group.topic.title());
        }
        return consumer::shutdown;
    }

    Tasks.Task litePull(ConsumerGroup group) throws MQClientException {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group.name, Login.APPLICATION.remoting());
        consumer.setNamesrvAddr(addresses.remoting());
        consumer.subscribe(group.topic.title(), "*");
        consumer.start();

        Tasks.Task stopPolling =
            Tasks.repeat(group.name, () -> consumer.poll().forEach(message -> group.accept(id(message), place(message))));
        return () -> {
            stopPolling.run();
            consumer.shutdown();
        };
    }

    private DefaultMQPushConsumer pushConsumer(ConsumerGroup group) throws MQClientException {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group.name, Login.APPLICATION.remoting());
        consumer.setNamesrvAddr(addresses.remoting());
        consumer.setMaxReconsumeTimes(ConsumerGroup.RETRIES);
        consumer.subscribe(group.topic.title(), "*");
        return consumer;
    }

    private static boolean process(ConsumerGroup group, MessageExt message, MessageQueue source) {
        group.awaitLag(source.getBrokerName(), message.getStoreTimestamp());
        boolean isRetry = !source.getTopic().equals(group.topic.title());
        return group.process(id(message), isRetry ? ConsumerGroup.NO_PLACE : place(message));
    }

    private static String place(MessageExt message) {
        return Journal.place(message.getBrokerName(), message.getQueueId(), message.getQueueOffset());
    }
}
