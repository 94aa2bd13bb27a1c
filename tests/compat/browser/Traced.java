import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * An application on topic `refunds` whose clients have tracing enabled. It runs until its standard input closes.
 *
 * <p>The consumer group `ledger` consumes every message, and `mailer` throws on every message. The producer sends the
 * messages `committed`, `abandoned`, `unchecked`, `timer` and `delayed`, which are their keys, and then one message
 * every 500 ms.
 */
public final class Traced {
    private static final String TOPIC = "refunds";

    public static void main(String[] arguments) throws Exception {
        consume(arguments[0], "ledger", (messages, context) -> ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
        consume(arguments[0], "mailer", (messages, context) -> {
            context.setDelayLevelWhenNextConsume(1);
            throw new IllegalStateException("the mail server is down");
        });
        TransactionMQProducer producer = new TransactionMQProducer("cashier", null, true, null);
        producer.setNamesrvAddr(arguments[0]);
        producer.setSendMsgTimeout(60_000);
        producer.setTransactionListener(new CommitsByKey());
        producer.start();
        producer.sendMessageInTransaction(message("committed"), null);
        producer.sendMessageInTransaction(message("abandoned"), null);
        Message unchecked = message("unchecked");
        unchecked.putUserProperty("CHECK_IMMUNITY_TIME_IN_SECONDS", "7200");
        producer.sendMessageInTransaction(unchecked, null);
        Message timer = message("timer");
        timer.setDelayTimeSec(7200);
        producer.send(timer);
        Message delayed = message("delayed");
        delayed.setDelayTimeLevel(18);
        producer.send(delayed);
        Thread watcher = new Thread(Traced::exitWithInput);
        watcher.start();
        while (watcher.isAlive()) {
            producer.send(message("steady"));
            Thread.sleep(500);
        }
    }

    private static void consume(String nameServer, String group, MessageListenerConcurrently listener) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, true, null);
        consumer.setNamesrvAddr(nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setMaxReconsumeTimes(1);
        // The retry topic appears with the first heartbeat, and is consumed after the next update of the routes.
        consumer.setPollNameServerInterval(1000);
        consumer.subscribe(TOPIC, "*");
        consumer.registerMessageListener(listener);
        consumer.start();
    }

    private static Message message(String key) {
        return new Message(TOPIC, "refund", key, "{\"amount\":\"19.90\"}".getBytes(StandardCharsets.UTF_8));
    }

    private static void exitWithInput() {
        try {
            System.in.readAllBytes();
        } catch (java.io.IOException closed) {
            closed.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }

    private static final class CommitsByKey implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
            return message.getKeys().equals("committed") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.UNKNOW;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return executeLocalTransaction(message, null);
        }
    }
}
