package ledger;

import java.time.Duration;
import java.util.List;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** The producers of the gRPC SDK. */
final class GrpcProducers {
    private static final ClientServiceProvider SDK = ClientServiceProvider.loadService();
    /** The SDK's default. */
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(3);

    private GrpcProducers() { }

    static List<Sender> create(Addresses addresses) throws InterruptedException {
        Producer producer = start(addresses);

        return List.of(
            plain("grpc", producer),
            fifo("grpc-fifo", Topic.ORDERED, producer),
            Sender.sync("grpc-transactional", Sender.Kind.TRANSACTION, message -> sendInTransaction(producer, message)));
    }

    static Producer start(Addresses addresses) throws InterruptedException {
        return Tasks.retry("setup", () -> SDK.newProducerBuilder()
            .setClientConfiguration(addresses.grpc())
            .setTopics(Topic.PLAIN.title(), Topic.ORDERED.title())
            .setTransactionChecker(GrpcProducers::check)
            .build());
    }

    static Sender plain(String name, Producer producer) {
        return Sender.sync(name, Sender.Kind.PLAIN, message -> producer.send(builder(Topic.PLAIN, message).build()));
    }

    static Sender fifo(String name, Topic topic, Producer producer) {
        return Sender.sync(name, Sender.Kind.ORDERED, topic,
            message -> producer.send(builder(topic, message).setMessageGroup(message.key()).build()));
    }

    private static MessageBuilder builder(Topic topic, Sender.Outgoing message) {
        return SDK.newMessageBuilder().setTopic(topic.title()).setBody(message.body());
    }

    private static void sendInTransaction(Producer producer, Sender.Outgoing message) throws ClientException {
        try {
            Transaction transaction = producer.beginTransaction();
            long started = System.nanoTime();
            producer.send(builder(Topic.PLAIN, message).build(), transaction);

            // The SDK has sent the half message again, which is rare, and the case in which a rollback can miss a copy.
            if (System.nanoTime() - started >= REQUEST_TIMEOUT.toNanos()) {
                Transactions.abandon(message.id());
                resolve(transaction, message.id(), Transactions.State.ROLLED_BACK);
                return;
            }

            Transactions.State state = Transactions.execute(message);
            if (!Transactions.isLeftToCheck(message)) {
                resolve(transaction, message.id(), state);
            }
        } finally {
            Transactions.abandon(message.id());
        }
    }

    /** A failure leaves the transaction to the check, so the send still counts as acknowledged. */
    private static void resolve(Transaction transaction, String id, Transactions.State state) {
        try {
            if (state == Transactions.State.COMMITTED) {
                transaction.commit();
            } else {
                transaction.rollback();
                Transactions.onRollbackConfirmed(id);
            }
        } catch (ClientException | RuntimeException e) {
            Journal.error("resolve " + id, e);
        }
    }

    private static TransactionResolution check(MessageView half) {
        return switch (Transactions.check(GrpcConsumers.id(half))) {
            case OPEN -> TransactionResolution.UNKNOWN;
            case COMMITTED -> TransactionResolution.COMMIT;
            case ROLLED_BACK -> TransactionResolution.ROLLBACK;
        };
    }
}
