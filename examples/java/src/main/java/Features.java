import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageExt;

/** One method for each messaging feature. The features share the topic Orders, and each has its own tag and consumer group. */
public class Features {
    private static final String NAME_SERVER = Cluster.NAME_SERVER;

    public static void main(String[] arguments) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("features", Cluster.credentials());
        producer.setNamesrvAddr(NAME_SERVER);
        producer.start();
        delayed(producer);
        ordered(producer);
        filtered(producer);
        popped(producer);
        prioritized(producer);
        requested(producer);
        transactional();
        traced();
    }

    static void delayed(DefaultMQProducer producer) throws Exception {
        start(consumer("delayed"), Features::print);
        Message message = message("delayed", "after 1 s");
        message.setDelayTimeLevel(1);
        producer.send(message);

        message = message("delayed", "after 1 h");
        message.setDeliverTimeMs(System.currentTimeMillis() + 3_600_000);
        SendResult sent = producer.send(message);
        producer.recallMessage("Orders", sent.getRecallHandle());
        System.out.println("delayed: recalled");

        message = message("delayed", "after 2 h");
        message.setDeliverTimeMs(System.currentTimeMillis() + 7_200_000);
        sent = producer.send(message);
        Message cancellation = new Message("Orders", "cancel".getBytes(UTF_8));
        cancellation.setDeliverTimeMs(message.getDeliverTimeMs());
        MessageAccessor.putProperty(cancellation, "TIMER_DEL_UNIQKEY", sent.getMsgId());
        producer.send(cancellation, sent.getMessageQueue());
        System.out.println("delayed: cancelled");
    }

    static void ordered(DefaultMQProducer producer) throws Exception {
        List<String> steps = new ArrayList<>();
        DefaultMQPushConsumer consumer = consumer("ordered");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(message -> apply(steps, message));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();

        String orderId = "17";
        for (String step : List.of("created", "paid", "shipped")) {
            Message message = message("ordered", step);
            producer.send(message, new SelectMessageQueueByHash(), orderId);
        }
    }

    static void filtered(DefaultMQProducer producer) throws Exception {
        DefaultMQPushConsumer consumer = consumer("filtered");
        consumer.subscribe("Orders", MessageSelector.bySql("region IN ('EU', 'UK') AND amount > 100"));
        start(consumer, Features::print);
        for (String region : List.of("US", "EU")) {
            Message message = message("filtered", region);
            message.putUserProperty("region", region);
            message.putUserProperty("amount", "250");
            producer.send(message);
        }
    }

    static void popped(DefaultMQProducer producer) throws Exception {
        DefaultMQPushConsumer consumer = consumer("popped");
        consumer.setClientRebalance(false);
        consumer.setPopInvisibleTime(60_000);
        start(consumer, message -> System.out.println("popped: has a receipt handle: " + (message.getProperty("POP_CK") != null)));
        producer.send(message("popped", "shared queue"));
    }

    static void prioritized(DefaultMQProducer producer) throws Exception {
        Message message = new Message("Jobs", "urgent".getBytes(UTF_8));
        message.setPriority(3);
        System.out.println("prioritized: queue " + producer.send(message).getMessageQueue().getQueueId());
    }

    static void requested(DefaultMQProducer producer) throws Exception {
        start(consumer("requested"), request -> {
            producer.send(MessageUtil.createReplyMessage(request, "42".getBytes(UTF_8)));
        });
        Message request = message("requested", "price?");
        Message reply = producer.request(request, 30_000);
        System.out.println("requested: " + new String(reply.getBody(), UTF_8));
    }

    static void transactional() throws Exception {
        start(consumer("transactional"), Features::print);
        // Stands for a table that the local transaction writes.
        Set<String> database = ConcurrentHashMap.newKeySet();
        Message order = message("transactional", "committed");
        order.setKeys("17");

        TransactionMQProducer producer = new TransactionMQProducer("checkout", Cluster.credentials());
        producer.setNamesrvAddr(NAME_SERVER);
        producer.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
                database.add(message.getKeys());
                return LocalTransactionState.COMMIT_MESSAGE;
            }

            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return database.contains(message.getKeys())
                    ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.UNKNOW;
            }
        });
        producer.start();
        producer.sendMessageInTransaction(order, null);
    }

    static void traced() throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("traced", Cluster.credentials(), true, null);
        DefaultMQPushConsumer consumer =
            new DefaultMQPushConsumer("traced", Cluster.credentials(), new AllocateMessageQueueAveragely(), true, null);
        consumer.setNamesrvAddr(NAME_SERVER);
        consumer.subscribe("Orders", "traced");
        start(consumer, Features::print);
        producer.setNamesrvAddr(NAME_SERVER);
        producer.start();
        producer.send(message("traced", "sent and consumed"));
    }

    private interface Handler {
        void handle(MessageExt message) throws Exception;
    }

    private static Message message(String feature, String body) {
        return new Message("Orders", feature, body.getBytes(UTF_8));
    }

    private static DefaultMQPushConsumer consumer(String feature) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(feature, Cluster.credentials());
        consumer.setNamesrvAddr(NAME_SERVER);
        consumer.subscribe("Orders", feature);
        return consumer;
    }

    private static void start(DefaultMQPushConsumer consumer, Handler handler) throws Exception {
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            try {
                handler.handle(messages.get(0));
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            } catch (Exception failure) {
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            }
        });
        consumer.start();
    }

    private static void print(MessageExt message) {
        System.out.println(message.getTags() + ": " + new String(message.getBody(), UTF_8));
    }

    private static void apply(List<String> steps, MessageExt message) {
        steps.add(new String(message.getBody(), UTF_8));
        if (steps.size() == 3) {
            System.out.println("ordered: " + String.join(", ", steps));
        }
    }
}
