import java.util.function.Consumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

record RocketMQDriver(String address, String topic) implements Driver {
    /** The push consumer cannot seek, so rocketmq.py has committed the offsets for the group. */
    @Override
    public Client consume(String group, long[] offsets, Consumer<byte[]> listener) throws Exception {
        var consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(address);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> listener.accept(message.getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        return consumer::shutdown;
    }

    @Override
    public Producer producer() throws Exception {
        var producer = new DefaultMQProducer("latency");
        producer.setNamesrvAddr(address);
        producer.start();
        var callback = new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {}

            @Override
            public void onException(Throwable error) {
                System.err.println(error);
            }
        };
        return new Producer() {
            @Override
            public void send(byte[] body) throws Exception {
                producer.send(new Message(topic, body), callback);
            }

            @Override
            public void close() {
                producer.shutdown();
            }
        };
    }
}
