package incident;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.function.Predicate;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Apache's clients. Each consumer prints "GROUP KEY ok" or "GROUP KEY failed" for every attempt. */
record Clients(String nameServers, String proxy) {
    /** On an overloaded machine, the default of 3 s would fail a start, or store a message twice. */
    private static final int TIMEOUT_MS = 60_000;

    /** One step of a consumer's own loop. */
    private interface Poll {
        void run() throws Exception;
    }

    static Message message(String topic, String tag, String key) {
        return new Message(topic, tag, key, key.getBytes(StandardCharsets.UTF_8));
    }

    /** The first requests of a JVM can lose their connection while it loads classes, which would fail a consumer's start. */
    void warmUp() throws Exception {
        TransactionMQProducer producer = producer();
        while (true) {
            try {
                producer.fetchPublishMessageQueues("payments");
                producer.shutdown();
                return;
            } catch (MQClientException error) {
                System.err.println(error);
                Main.pause(Duration.ofSeconds(1));
            }
        }
    }

    /** The argument of a transactional send is its result. Status checks leave a transaction open. */
    TransactionMQProducer producer() throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("checkout");
        connect(producer);
        producer.setSendMsgTimeout(TIMEOUT_MS);
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message message, Object result) {
                return (LocalTransactionState) result;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return LocalTransactionState.UNKNOW;
            }
        });
        producer.start();
        return producer;
    }

    /** Returns a consumer that is not started yet. */
    DefaultMQPushConsumer concurrent(String group, String topic, MessageSelector filter, Predicate<String> succeeds) throws Exception {
        DefaultMQPushConsumer consumer = push(group, topic, filter);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            attempt(group, messages.get(0).getKeys(), succeeds) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        return consumer;
    }

    /** Returns a consumer that is not started yet. */
    DefaultMQPushConsumer orderly(String group, String topic, MessageSelector filter, Predicate<String> succeeds) throws Exception {
        DefaultMQPushConsumer consumer = push(group, topic, filter);
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) ->
            attempt(group, messages.get(0).getKeys(), succeeds) ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        return consumer;
    }

    void startLitePull(String group, String topic, String tag) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group);
        connect(consumer);
        consumer.subscribe(topic, tag);
        consumer.start();
        repeat(() -> consumer.poll().forEach(message -> attempt(group, message.getKeys(), key -> true)));
    }

    void startGrpcPush(String group, String topic, String tag, Predicate<String> succeeds) throws Exception {
        ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(grpc())
            .setConsumerGroup(group)
            .setSubscriptionExpressions(Map.of(topic, new FilterExpression(tag)))
            .setMessageListener(message -> attempt(group, key(message), succeeds) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
            .build();
    }

    void startGrpcSimple(String group, String topic, String tag, Predicate<String> succeeds) throws Exception {
        SimpleConsumer consumer = ClientServiceProvider.loadService().newSimpleConsumerBuilder()
            .setClientConfiguration(grpc())
            .setConsumerGroup(group)
            .setSubscriptionExpressions(Map.of(topic, new FilterExpression(tag)))
            .setAwaitDuration(Duration.ofSeconds(5))
            .build();
        repeat(() -> {
            for (MessageView message : consumer.receive(32, Duration.ofSeconds(10))) {
                if (attempt(group, key(message), succeeds)) {
                    consumer.ack(message);
                }
            }
        });
    }

    private DefaultMQPushConsumer push(String group, String topic, MessageSelector filter) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
        connect(consumer);
        consumer.subscribe(topic, filter);
        return consumer;
    }

    private void connect(ClientConfig client) {
        client.setNamesrvAddr(nameServers);
        client.setMqClientApiTimeout(TIMEOUT_MS);
    }

    private ClientConfiguration grpc() {
        return ClientConfiguration.newBuilder().setEndpoints(proxy).setRequestTimeout(Duration.ofSeconds(30)).build();
    }

    private static String key(MessageView message) {
        return message.getKeys().iterator().next();
    }

    private static boolean attempt(String group, String key, Predicate<String> succeeds) {
        boolean isConsumed = succeeds.test(key);
        System.out.println(group + " " + key + (isConsumed ? " ok" : " failed"));
        return isConsumed;
    }

    private static void repeat(Poll poll) {
        new Thread(() -> {
            while (true) {
                try {
                    poll.run();
                } catch (Exception error) {
                    System.err.println(error);
                    Main.pause(Duration.ofSeconds(1));
                }
            }
        }).start();
    }
}
