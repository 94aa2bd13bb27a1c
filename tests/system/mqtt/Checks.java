import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.mqtt3.Mqtt3Client;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.eclipse.paho.mqttv5.client.MqttAsyncClient;
import org.eclipse.paho.mqttv5.common.MqttMessage;
import org.eclipse.paho.mqttv5.common.MqttSubscription;
import org.eclipse.paho.mqttv5.common.packet.MqttProperties;
import org.eclipse.paho.mqttv5.common.packet.UserProperty;

/** Paho for MQTT 3.1.1, Paho for MQTT 5 over WebSocket and RocketMQ's client each send, and all three receive. */
public final class Checks {
    private static final String NAME = "t/java/küche";
    private static final BlockingQueue<byte[]> AT_V3 = new LinkedBlockingQueue<>();
    private static final BlockingQueue<MqttMessage> AT_V5 = new LinkedBlockingQueue<>();
    private static final BlockingQueue<Message> AT_ROCKETMQ = new LinkedBlockingQueue<>();

    public static void main(String[] arguments) {
        try {
            run("tcp://127.0.0.1:" + arguments[0], "ws://127.0.0.1:" + arguments[1], arguments[2]);
            System.out.println("ok: Paho for Java and RocketMQ's client");
            publishWithoutWaiting(Integer.parseInt(arguments[0]));
            System.out.println("ok: HiveMQ's client");
            System.exit(0);
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    private static void run(String gateway, String otherGateway, String nameServer) throws Exception {
        var v3 = new org.eclipse.paho.client.mqttv3.MqttClient(gateway, "v3");
        v3.connect();
        v3.subscribe("t/java/+", (name, message) -> AT_V3.add(message.getPayload()));

        var v5 = new MqttAsyncClient(otherGateway, "v5");
        v5.connect().waitForCompletion();
        var numbered = new MqttProperties();
        numbered.setSubscriptionIdentifiers(List.of(0)); // Paho 1.2.5 throws on an empty list.
        v5.subscribe(new MqttSubscription("t/java/#"), null, null, (name, message) -> AT_V5.add(message), numbered).waitForCompletion();

        var producer = new DefaultMQProducer("checks");
        producer.setNamesrvAddr(nameServer);
        producer.setSendMsgTimeout(60_000);
        producer.setMqClientApiTimeout(60_000);
        producer.start();
        var consumer = new DefaultMQPushConsumer("checks");
        consumer.setNamesrvAddr(nameServer);
        consumer.setMqClientApiTimeout(60_000);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("t", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.stream().filter(message -> NAME.equals(message.getProperty("originMqttTopic"))).forEach(AT_ROCKETMQ::add);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();

        byte[] large = new byte[20_000]; // RocketMQ's client compresses it.
        new Random(1).nextBytes(large);
        for (byte[] payload : List.of("größe 温度".getBytes(StandardCharsets.UTF_8), large)) {
            v3.publish(NAME, payload, 1, false);
            expect(payload, null, null);

            var properties = new MqttProperties();
            properties.setUserProperties(List.of(new UserProperty("TAGS", "warm"), new UserProperty("unit", "°C")));
            v5.publish(NAME, new MqttMessage(payload, 2, false, properties)).waitForCompletion();
            expect(payload, "warm", "°C");

            // A broker would take this property for the cancellation of a timer, and not store the message.
            properties = new MqttProperties();
            properties.setUserProperties(List.of(new UserProperty("TIMER_DEL_UNIQKEY", "id"), new UserProperty("unit", "°F")));
            v5.publish(NAME, new MqttMessage(payload, 1, false, properties)).waitForCompletion();
            expect(payload, null, "°F");

            var message = new Message("t", "cold", payload);
            message.putUserProperty("originMqttTopic", NAME);
            message.putUserProperty("unit", "K");
            producer.send(message);
            expect(payload, "cold", "K");
        }
        v3.unsubscribe("t/java/+");
    }

    /** With MQTT 3.1.1, HiveMQ's client has as many QoS 2 messages in flight as there are packet identifiers. */
    private static void publishWithoutWaiting(int port) throws Exception {
        var client = Mqtt3Client.builder().serverHost("127.0.0.1").serverPort(port).buildAsync();
        client.connect().get(120, TimeUnit.SECONDS);

        var results = new CompletableFuture<?>[10_000];
        for (int i = 0; i < results.length; i++) {
            results[i] = client.publishWith().topic("burst").qos(MqttQos.EXACTLY_ONCE).payload(new byte[1]).send();
        }
        CompletableFuture.allOf(results).get(120, TimeUnit.SECONDS);
        client.disconnect().get(120, TimeUnit.SECONDS);
    }

    private static void expect(byte[] payload, String tag, String unit) throws InterruptedException {
        Object[] sent = {payload, tag, unit};
        same("Paho 3", payload, next(AT_V3));
        MqttMessage mqtt = next(AT_V5);
        same("Paho 5", sent, new Object[] {mqtt.getPayload(), property(mqtt, "TAGS"), property(mqtt, "unit")});
        Message stored = next(AT_ROCKETMQ);
        same("RocketMQ", sent, new Object[] {stored.getBody(), stored.getTags(), stored.getUserProperty("unit")});
    }

    private static String property(MqttMessage message, String name) {
        var all = message.getProperties().getUserProperties().stream();
        return all.filter(property -> property.getKey().equals(name)).map(UserProperty::getValue).findAny().orElse(null);
    }

    private static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(queue.poll(120, TimeUnit.SECONDS), "no message");
    }

    private static void same(String who, Object sent, Object received) {
        if (!Objects.deepEquals(sent, received)) {
            throw new AssertionError(who + " received something else");
        }
    }
}
