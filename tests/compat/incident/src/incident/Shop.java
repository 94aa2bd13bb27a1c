package incident;

import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/** The incident of docs/operate/on-call.md. */
final class Shop {
    private static final MessageSelector ALL = MessageSelector.byTag("*");
    /** More than the 1,000 messages at which a consumer's buffer is full, so that it stops pulling. */
    private static final int ORDERS = 1_200;

    private Shop() { }

    static void open(Clients clients) throws Exception {
        TransactionMQProducer producer = clients.producer();
        MessageQueue orders = new MessageQueue("orders", "shop-broker-0", 0);
        MessageQueue payments = new MessageQueue("payments", "shop-broker-0", 0);
        producer.send(IntStream.range(0, ORDERS).mapToObj(n -> Clients.message("orders", "paid", "order-" + n)).toList(), orders);
        producer.send(Clients.message("payments", "paid", "payment-7"), payments);
        producer.sendMessageInTransaction(Clients.message("payments", "paid", "payment-8"), LocalTransactionState.ROLLBACK_MESSAGE);

        DefaultMQPushConsumer before = start(clients.concurrent("audit", "legacy", ALL, key -> true));

        start(clients.orderly("billing", "orders", ALL, key -> !key.equals("order-17")));
        start(clients.concurrent("shipping", "orders", ALL, key -> !key.equals("order-42") || Main.pause(Duration.ofDays(1))));
        start(clients.orderly("reports", "orders", ALL, key -> Main.pause(Duration.ofSeconds(1))));

        DefaultMQPushConsumer failing = clients.concurrent("fraud-check", "payments", ALL, key -> Main.isFixed);
        failing.setMaxReconsumeTimes(1);
        DefaultMQPushConsumer broadcasting = clients.concurrent("cache", "orders", ALL, key -> true);
        broadcasting.setMessageModel(MessageModel.BROADCASTING);

        before.shutdown();
        for (DefaultMQPushConsumer consumer : List.of(failing, broadcasting, clients.concurrent("audit", "payments", ALL, key -> true))) {
            start(consumer);
        }
        producer.send(Clients.message("legacy", "paid", "old-1"));
    }

    private static DefaultMQPushConsumer start(DefaultMQPushConsumer consumer) throws Exception {
        consumer.setInstanceName(consumer.getConsumerGroup() + "-0");
        consumer.setClientIP("10.0.0.7");
        consumer.start();
        return consumer;
    }
}
