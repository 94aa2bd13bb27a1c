package ledger;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;

/** The producers of the remoting client. */
final class RemotingProducers {
    private static final int DELAY_LEVEL = 2;

    private RemotingProducers() { }

    static List<Sender> create(Addresses addresses) throws MQClientException {
        DefaultMQProducer producer = start("ledger", addresses);
        return List.of(
            sync("sync", producer),
            async("async", producer),
            ordered("ordered", Topic.ORDERED, producer),
            Sender.sync("delayed", Sender.Kind.PLAIN, message -> sendDelayed(producer, message)),
            transactions("transactional", "ledger-transactions", addresses));
    }

    static DefaultMQProducer start(String group, Addresses addresses) throws MQClientException {
        DefaultMQProducer producer = new DefaultMQProducer(group, Login.APPLICATION.remoting());
        producer.setNamesrvAddr(addresses.remoting());
        producer.start();
        return producer;
    }

    static Sender sync(String name, DefaultMQProducer producer) {
        return Sender.sync(name, Sender.Kind.PLAIN, message -> requireOk(producer.send(plain(message))));
    }

    static Sender async(String name, DefaultMQProducer producer) {
        return Sender.async(name, message -> sendAsync(producer, message));
    }

    static Sender ordered(String name, Topic topic, DefaultMQProducer producer) {
        return Sender.sync(name, Sender.Kind.ORDERED, topic, message -> sendOrdered(producer, topic, message));
    }

    private static Message plain(Sender.Outgoing message) {
        return new Message(Topic.PLAIN.title(), message.body());
    }

    /** The client throws no exception for a message that is stored but not durable. */
    static void requireOk(SendResult result) throws IOException {
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new Sender.NotDurable(result.getSendStatus().toString());
        }
    }

    private static CompletableFuture<Void> sendAsync(DefaultMQProducer producer, Sender.Outgoing message) throws Exception {
        CompletableFuture<Void> done = new CompletableFuture<>();
        producer.send(plain(message), new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                try {
                    requireOk(result);
                    done.complete(null);
                } catch (IOException e) {
                    onException(e);
                }
            }

            @Override
            public void onException(Throwable error) {
                done.completeExceptionally(error);
            }
        });
        return done;
    }

    private static void sendOrdered(DefaultMQProducer producer, Topic topic, Sender.Outgoing message) throws Exception {
        Message ordered = new Message(topic.title(), message.body());
        // gRPC consumers get this property as the message group, within which they keep the order.
        MessageAccessor.putProperty(ordered, MessageConst.PROPERTY_SHARDING_KEY, message.key());
        requireOk(producer.send(ordered, new SelectMessageQueueByHash(), message.key()));
    }

    private static void sendDelayed(DefaultMQProducer producer, Sender.Outgoing message) throws Exception {
        Message delayed = plain(message);
        delayed.setDelayTimeLevel(DELAY_LEVEL);
        requireOk(producer.send(delayed));
    }

    static TransactionMQProducer transactional(String group, Addresses addresses, TransactionListener listener) throws MQClientException {
        TransactionMQProducer producer = new TransactionMQProducer(group, Login.APPLICATION.remoting());
        producer.setNamesrvAddr(addresses.remoting());
        producer.setTransactionListener(listener);
        producer.start();
        return producer;
    }

    static Sender transactions(String name, String group, Addresses addresses) throws MQClientException {
        TransactionMQProducer producer = transactional(group, addresses, new Listener());
        return Sender.sync(name, Sender.Kind.TRANSACTION, message -> sendInTransaction(producer, message));
    }

    private static void sendInTransaction(TransactionMQProducer producer, Sender.Outgoing message) throws Exception {
        try {
            requireOk(producer.sendMessageInTransaction(Deploys.label(plain(message)), message));
        } finally {
            Transactions.abandon(message.id());
        }
    }

    private static final class Listener implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message half, Object argument) {
            Sender.Outgoing message = (Sender.Outgoing) argument;
            Transactions.State state = Transactions.execute(message);
            return Transactions.isLeftToCheck(message) ? LocalTransactionState.UNKNOW : resolution(state);
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt half) {
            return resolution(Transactions.check(RemotingConsumers.id(half)));
        }

        private static LocalTransactionState resolution(Transactions.State state) {
            return switch (state) {
                case OPEN -> LocalTransactionState.UNKNOW;
                case COMMITTED -> LocalTransactionState.COMMIT_MESSAGE;
                case ROLLED_BACK -> LocalTransactionState.ROLLBACK_MESSAGE;
            };
        }
    }
}
