import io.nats.client.Nats;
import io.nats.client.api.ConsumerConfiguration;
import io.nats.client.api.DeliverPolicy;
import java.util.function.Consumer;

record NatsDriver(String address, String stream) implements Driver {
    @Override
    public Client consume(String group, long[] offsets, Consumer<byte[]> listener) throws Exception {
        var connection = Nats.connect(address);
        var context = connection.getStreamContext(stream);
        var settings = ConsumerConfiguration.builder().durable(group)
                .deliverPolicy(DeliverPolicy.ByStartSequence).startSequence(offsets[0] + 1).build();
        var consumer = context.createOrUpdateConsumer(settings).consume(message -> {
            listener.accept(message.getData());
            message.ack();
        });
        return () -> {
            consumer.close();
            // The server would otherwise update this consumer on every later send.
            context.deleteConsumer(group);
            connection.close();
        };
    }

    @Override
    public Producer producer() throws Exception {
        var connection = Nats.connect(address);
        var jetStream = connection.jetStream();
        return new Producer() {
            @Override
            public void send(byte[] body, Consumer<Throwable> done) {
                jetStream.publishAsync(stream, body).whenComplete((ack, error) -> done.accept(error));
            }

            @Override
            public void close() throws InterruptedException {
                connection.close();
            }
        };
    }
}
