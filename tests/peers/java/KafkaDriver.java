import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

record KafkaDriver(String address, String topic) implements Driver {
    @Override
    public Client consume(String group, long[] offsets, Consumer<byte[]> listener) {
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", address, "group.id", group),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                partitions.forEach(partition -> consumer.seek(partition, offsets[partition.partition()]));
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
        });
        var poller = new Thread(() -> {
            try {
                while (true) {
                    consumer.poll(Duration.ofSeconds(1)).forEach(record -> listener.accept(record.value()));
                }
            } catch (WakeupException closing) {
                consumer.close();
            }
        });
        poller.start();
        return () -> {
            consumer.wakeup();
            poller.join();
        };
    }

    @Override
    public Producer producer() {
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", address),
                new ByteArraySerializer(), new ByteArraySerializer());
        return new Producer() {
            @Override
            public void send(byte[] body, Consumer<Throwable> done) {
                producer.send(new ProducerRecord<>(topic, body), (metadata, error) -> done.accept(error));
            }

            @Override
            public void close() {
                producer.close();
            }
        };
    }
}
