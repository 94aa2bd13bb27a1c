import java.util.function.Consumer;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.RPCHook;

record RocketMQDriver(String address, String topic) implements Driver {
    /** The push consumer cannot seek, so rocketmq.py has committed the offsets for the group. */
    @Override
    public Client consume(String group, long[] offsets, Consumer<byte[]> listener) throws Exception {
        var consumer = new DefaultMQPushConsumer(group, credentials());
        consumer.setNamesrvAddr(address);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> listener.accept(message.getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        try {
            consumer.start();
        } catch (Exception error) {
            // It may be running already, and would read every later message.
            consumer.shutdown();
            throw error;
        }
        return consumer::shutdown;
    }

    @Override
    public Producer producer() throws Exception {
        var producer = new DefaultMQProducer("latency", credentials());
        producer.setNamesrvAddr(address);
        producer.start();
        return new Producer() {
            @Override
            public void send(byte[] body, Consumer<Throwable> done) throws Exception {
                producer.send(new Message(topic, body), new Callback(done));
            }

            @Override
            public void close() {
                producer.shutdown();
            }
        };
    }

    /** Returns null if the cluster has no access control. */
    private static RPCHook credentials() {
        String user = System.getProperty("peers.user");
        return user == null ? null : new AclClientRPCHook(new SessionCredentials(user, System.getProperty("peers.password")));
    }

    private record Callback(Consumer<Throwable> done) implements SendCallback {
        /** The client also reports a flush or replication timeout as a success. */
        @Override
        public void onSuccess(SendResult result) {
            SendStatus status = result.getSendStatus();
            done.accept(status == SendStatus.SEND_OK ? null : new IllegalStateException(status.name()));
        }

        @Override
        public void onException(Throwable error) {
            done.accept(error);
        }
    }
}
