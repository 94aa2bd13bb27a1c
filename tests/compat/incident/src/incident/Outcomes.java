package incident;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/** Every kind of message with every outcome, for every kind of consumer. A message's key is "KIND-OUTCOME". */
final class Outcomes {
    private static final String TOPIC = "payments";
    private static final MessageSelector PAID = MessageSelector.byTag("paid");
    /** Its group has another filter too, so the messages wait until it has left. */
    private static DefaultMQPushConsumer canary;

    private Outcomes() { }

    static void consume(Clients clients) throws Exception {
        DefaultMQPushConsumer offline = clients.concurrent("offline", TOPIC, PAID, key -> true);
        offline.start();

        DefaultMQPushConsumer popping = clients.concurrent("pop", TOPIC, PAID, listener());
        popping.setClientRebalance(false);
        DefaultMQPushConsumer broadcasting = clients.concurrent("broadcast", TOPIC, PAID, key -> true);
        broadcasting.setMessageModel(MessageModel.BROADCASTING);
        canary = clients.concurrent("disagreeing", TOPIC, MessageSelector.byTag("created"), key -> true);

        for (DefaultMQPushConsumer consumer : List.of(
            popping,
            broadcasting,
            clients.concurrent("push", TOPIC, PAID, listener()),
            clients.orderly("orderly", TOPIC, PAID, listener()),
            clients.concurrent("sql", TOPIC, MessageSelector.bySql("region = 'EU'"), listener()),
            clients.concurrent("disagreeing", TOPIC, PAID, key -> true),
            canary
        )) {
            // The default of 16 retries takes hours.
            consumer.setMaxReconsumeTimes(1);
            consumer.start();
        }

        clients.startLitePull("lite-pull", TOPIC, "paid");
        clients.startGrpcPush("grpc-push", TOPIC, "paid", listener());
        clients.startGrpcSimple("grpc-simple", TOPIC, "paid", listener());
        offline.shutdown();
    }

    static void send(Clients clients) throws Exception {
        TransactionMQProducer producer = clients.producer();
        for (String outcome : List.of("good", "unwanted", "flaky", "bad")) {
            producer.send(message("plain-" + outcome));
            producer.sendMessageInTransaction(message("transaction-" + outcome), LocalTransactionState.COMMIT_MESSAGE);
            producer.send(timer("timer-" + outcome, 2));
            producer.send(delayed("delayed-" + outcome, 1));
        }

        producer.sendMessageInTransaction(message("transaction-open"), LocalTransactionState.UNKNOW);
        producer.sendMessageInTransaction(message("transaction-rolled_back"), LocalTransactionState.ROLLBACK_MESSAGE);
        producer.send(timer("timer-pending", 7_200));
        producer.send(delayed("delayed-pending", 18));
        producer.recallMessage(TOPIC, producer.send(timer("timer-recalled", 20)).getRecallHandle());
        canary.shutdown();
    }

    /** Fails once on a flaky message, and on a bad one until the fix. */
    private static Predicate<String> listener() {
        Set<String> tried = ConcurrentHashMap.newKeySet();
        return key -> key.endsWith("-bad") ? Main.isFixed : !(key.endsWith("-flaky") && tried.add(key));
    }

    private static Message message(String key) {
        boolean isWanted = !key.endsWith("-unwanted");
        Message message = Clients.message(TOPIC, isWanted ? "paid" : "created", key);
        message.putUserProperty("region", isWanted ? "EU" : "US");
        return message;
    }

    private static Message timer(String key, int seconds) {
        Message message = message(key);
        message.setDelayTimeSec(seconds);
        return message;
    }

    private static Message delayed(String key, int level) {
        Message message = message(key);
        message.setDelayTimeLevel(level);
        return message;
    }
}
