package ledger;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;

/** The consumers of the gRPC SDK. They are FIFO consumers if their group is orderly. */
record GrpcConsumers(Addresses addresses) {
    private static final ClientServiceProvider SDK = ClientServiceProvider.loadService();
    // A simple consumer has no defaults for these three.
    private static final Duration AWAIT = Duration.ofSeconds(5);
    private static final Duration INVISIBLE = Duration.ofSeconds(15);
    private static final int BATCH = 32;

    static String id(MessageView message) {
        byte[] body = new byte[message.getBody().remaining()];
        message.getBody().get(body);
        return RemotingConsumers.id(body);
    }

    Tasks.Task push(ConsumerGroup group) throws ClientException {
        return push(group, FilterExpression.SUB_ALL);
    }

    Tasks.Task push(ConsumerGroup group, FilterExpression filter) throws ClientException {
        PushConsumer consumer = SDK.newPushConsumerBuilder()
            .setClientConfiguration(addresses.grpc())
            .setConsumerGroup(group.name)
            .setSubscriptionExpressions(Map.of(group.topic.title(), filter))
            .setMessageListener(message -> group.process(id(message), ConsumerGroup.NO_PLACE) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
            .build();
        return consumer::close;
    }

    Tasks.Task simple(ConsumerGroup group) throws ClientException {
        SimpleConsumer consumer = SDK.newSimpleConsumerBuilder()
            .setClientConfiguration(addresses.grpc())
            .setConsumerGroup(group.name)
            .setSubscriptionExpressions(Map.of(group.topic.title(), FilterExpression.SUB_ALL))
            .setAwaitDuration(AWAIT)
            .build();

        Tasks.Task stopReceiving = Tasks.repeat(group.name, () -> {
            List<MessageView> messages = Tasks.retry(group.name, () -> consumer.receive(BATCH, INVISIBLE));
            respond(consumer, group, process(group, messages));
            Thread.sleep(group.receivePause().toMillis());
        });
        return () -> {
            stopReceiving.run();
            consumer.close();
        };
    }

    private record Result(MessageView message, boolean isConsumed) { }

    /** Leaves the messages behind a failed one of the same message group untouched, as their order requires. */
    private static List<Result> process(ConsumerGroup group, List<MessageView> messages) {
        Set<String> blockedKeys = new HashSet<>();
        List<Result> results = new ArrayList<>();
        for (MessageView message : messages) {
            boolean isBlocked = message.getMessageGroup().filter(blockedKeys::contains).isPresent();
            boolean isConsumed = !isBlocked && group.process(id(message), ConsumerGroup.NO_PLACE);
            if (!isConsumed) {
                message.getMessageGroup().ifPresent(blockedKeys::add);
            }
            results.add(new Result(message, isConsumed));
        }
        return results;
    }

    /** Waits for all responses. A delivery that follows an acknowledgement in the record was therefore requested after it. */
    private static void respond(SimpleConsumer consumer, ConsumerGroup group, List<Result> results) {
        List<CompletableFuture<Void>> calls = new ArrayList<>();
        for (Result result : results) {
            String id = id(result.message());
            CompletableFuture<Void> call = result.isConsumed()
                ? consumer.ackAsync(result.message()).thenRun(() -> group.onAcknowledged(id))
                : consumer.changeInvisibleDurationAsync(result.message(), group.retryDelay());

            calls.add(call.exceptionally(error -> {
                Journal.error(group.name + " " + id, error);
                return null;
            }));
        }
        calls.forEach(CompletableFuture::join);
    }
}
