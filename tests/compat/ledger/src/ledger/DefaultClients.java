package ledger;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * The clients of a developer who reads no checklist. A send that throws no exception counts as acknowledged, whatever its
 * status, and a key only selects the queue. They create nothing, so they need no administrator.
 * tests/src/application_ledger/defaults.rs expects their names.
 */
final class DefaultClients {
    private static final int LARGE_BYTES = 1 << 20;

    final List<ConsumerGroup> groups;
    final Sender sync;
    final Sender async;
    final Sender keyed;
    final Sender large;
    private final Addresses addresses;
    private final DefaultMQProducer producer;
    private MessageQueue largeQueue;
    private int largeCount;

    /** Starts the producers' client, which does not send yet. */
    DefaultClients(Addresses addresses) throws MQClientException {
        this.addresses = addresses;
        RemotingConsumers consumers = new RemotingConsumers(addresses);
        groups = List.of(
            new ConsumerGroup("push", Topic.PLAIN, consumers::push).withoutFailures(),
            new ConsumerGroup("orderly", Topic.ORDERED, consumers::orderly).withoutFailures(),
            new ConsumerGroup("offline-push", Topic.PLAIN, consumers::push).withoutFailures(),
            new ConsumerGroup("offline-orderly", Topic.ORDERED, consumers::orderly).withoutFailures());

        producer = RemotingProducers.start("defaults", addresses);
        sync = Sender.placed("sync", Topic.PLAIN, message -> stored(producer.send(plain(message.body()))));
        async = Sender.async("async", this::sendAsync);
        // The keys are named after the producer. With this name they use both broker groups, and a third would get five of them.
        keyed = Sender.sync("with-key", Sender.Kind.ORDERED, this::sendWithKey);
        large = Sender.placed("large", Topic.PLAIN, message -> stored(producer.send(plain(pad(message.id())), largeQueue)));
    }

    /** Sends one large message to a broker group, and returns when its result is recorded. */
    void sendLarge(String brokerName) {
        largeQueue = new MessageQueue(Topic.PLAIN.title(), brokerName, 0);
        large.sendOnce(new Sender.Outgoing("large/" + largeCount, largeCount, "large"));
        largeCount++;
    }

    /** Tries to send and to pull without credentials, and records both results. */
    void tryWithoutCredentials(String brokerName) throws MQClientException {
        DefaultMQProducer writer = new DefaultMQProducer("anonymous");
        writer.setNamesrvAddr(addresses.remoting());
        writer.start();
        recordAttempt("send", () -> writer.send(plain((Setup.PROBE + "anonymous").getBytes(StandardCharsets.UTF_8))));
        writer.shutdown();

        // A push consumer would only log its error.
        DefaultMQPullConsumer reader = new DefaultMQPullConsumer("anonymous");
        reader.setNamesrvAddr(addresses.remoting());
        reader.start();
        recordAttempt("pull", () -> reader.pull(new MessageQueue(Topic.PLAIN.title(), brokerName, 0), "*", 0, 1));
        reader.shutdown();
    }

    private static void recordAttempt(String action, Tasks.Task attempt) {
        StringBuilder result = new StringBuilder();
        try {
            attempt.run();
            result.append("succeeded");
        } catch (Exception e) {
            result.append("failed:");
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                result.append(' ').append(cause);
            }
        }
        Journal.write("note", "anonymous", action, result.toString());
    }

    private CompletableFuture<Void> sendAsync(Sender.Outgoing message) throws Exception {
        CompletableFuture<Void> done = new CompletableFuture<>();
        producer.send(plain(message.body()), new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                done.complete(null);
            }

            @Override
            public void onException(Throwable error) {
                done.completeExceptionally(error);
            }
        });
        return done;
    }

    private void sendWithKey(Sender.Outgoing message) throws Exception {
        producer.send(Deploys.label(new Message(Topic.ORDERED.title(), message.body())), new SelectMessageQueueByHash(), message.key());
    }

    private static Message plain(byte[] body) {
        return Deploys.label(new Message(Topic.PLAIN.title(), body));
    }

    /** The client compresses a large body, so the padding is random. */
    private static byte[] pad(String id) {
        byte[] body = new byte[LARGE_BYTES];
        ThreadLocalRandom.current().nextBytes(body);

        byte[] start = (id + " ").getBytes(StandardCharsets.UTF_8);
        System.arraycopy(start, 0, body, 0, start.length);
        return body;
    }

    private static Sender.Stored stored(SendResult result) {
        MessageQueue queue = result.getMessageQueue();
        return new Sender.Stored(Journal.place(queue.getBrokerName(), queue.getQueueId(), result.getQueueOffset()));
    }
}
