import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageExt;
import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** What messages carry, also between protocols. */
public class Messages extends Checks {
    public void allTypesOfBodyArriveAsTheyWereSent() throws Exception {
        JMSContext jms = open(A);
        JMSConsumer consumer = open(B + "?amqp.maxFrameSize=4096").createConsumer(queue);
        for (Object body : List.of(TEXT, "", bytes(3 << 20), Map.of("n", 1L, "s", TEXT), new UUID(1, 2))) {
            if (body instanceof String text) jms.createProducer().send(queue, text);
            else if (body instanceof byte[] bytes) jms.createProducer().send(queue, bytes);
            else if (body instanceof UUID object) jms.createProducer().send(queue, object);
            else jms.createProducer().send(queue, Map.<String, Object>of("n", 1L, "s", TEXT));
            equal(body, next(consumer).getBody(Object.class));
        }
        for (Message empty : List.of(jms.createMessage(), jms.createTextMessage(), jms.createBytesMessage(), jms.createObjectMessage())) {
            jms.createProducer().send(queue, empty);
            Message got = next(consumer);
            equal(Arrays.asList(empty.getClass(), null), Arrays.asList(got.getClass(), got.getBody(Object.class)));
        }
        StreamMessage stream = jms.createStreamMessage();
        stream.writeChar('ß');
        stream.writeFloat(1.5f);
        jms.createProducer().send(queue, stream);
        stream = (StreamMessage) next(consumer);
        equal(List.of('ß', 1.5f), List.of(stream.readObject(), stream.readObject()));
    }

    public void headersAndTypedPropertiesSurvive() throws Exception {
        JMSContext jms = open(A);
        Message sent = jms.createMessage();
        // DELAY would be a delay level of two hours to a broker, and TIMER_DEL_UNIQKEY the cancellation of a timer.
        Map<String, Object> properties = new HashMap<>(Map.of("z", true, "b", (byte) -1, "h", (short) 2, "DELAY", 18, "l", Long.MIN_VALUE,
            "f", 0.1f, "d", 0.1, "s", TEXT, "empty", "", "JMSXGroupID", "g"));
        properties.put("TIMER_DEL_UNIQKEY", "id");
        for (var property : properties.entrySet()) sent.setObjectProperty(property.getKey(), property.getValue());
        jms.createProducer().setJMSCorrelationID("c").setJMSType("t").setJMSReplyTo(topic).setPriority(9).setTimeToLive(3_600_000).send(queue, sent);
        Message got = next(jms.createConsumer(queue));
        for (var property : properties.entrySet()) equal(property.getValue(), got.getObjectProperty(property.getKey()));
        equal(headers(sent), headers(got));
    }

    public void delayedMessagesWaitAndExpiredOnesAreDropped() throws Exception {
        JMSContext jms = open(A + "?jms.localMessageExpiry=false");
        JMSConsumer consumer = jms.createConsumer(queue);
        jms.createProducer().setDeliveryDelay(3_600_000).send(queue, "much later");
        jms.createProducer().setDeliveryDelay(100).setTimeToLive(50).send(queue, "expired");
        jms.createProducer().setDeliveryDelay(1000).send(queue, "later");
        Message got = next(consumer);
        equal(List.of("later#1", true), List.of(withCount(got), System.currentTimeMillis() >= got.getJMSDeliveryTime()));
        receives(consumer);
        awaitAcknowledged();
    }

    @SuppressWarnings("deprecation")
    public void threeProtocolsReadEachOthersTextAndBytes() throws Exception {
        // Large enough for RocketMQ's client to compress it.
        byte[] bytes = bytes(10_000), text = TEXT.getBytes(UTF_8);
        JMSContext jms = open(A);
        JMSConsumer consumer = jms.createConsumer(queue), selecting = jms.createConsumer(topic, "amount > 7 AND TAGS = 'paid'");
        var mqtt = new MqttClient(System.getProperty("mqtt"), "three", new MemoryPersistence());
        var published = new LinkedBlockingQueue<byte[]>();
        mqtt.connect();
        mqtt.subscribe(name + "/#", 1, (to, message) -> published.add(message.getPayload()));
        var producer = new DefaultMQProducer("three");
        producer.setNamesrvAddr(System.getProperty("names"));
        producer.setMqClientApiTimeout((int) PATIENCE_MS);
        producer.start();
        var marked = new org.apache.rocketmq.common.message.Message(name, "paid", text);
        marked.putUserProperty("contentType", "text/plain");
        marked.putUserProperty("amount", "7.5");

        record Case(Step send, Object inJms, byte[] elsewhere) {}
        List<Case> cases = List.of(
            new Case(() -> jms.createProducer().setProperty("amount", 5).setProperty("TAGS", "paid").send(queue, TEXT), TEXT, text),
            new Case(() -> jms.createProducer().send(queue, bytes), bytes, bytes),
            new Case(() -> mqtt.publish(name + "/a", text, 1, false), text, text),
            new Case(() -> mqtt.publish(name + "/b", bytes, 1, false), bytes, bytes),
            new Case(() -> producer.send(marked, PATIENCE_MS), TEXT, text),
            new Case(() -> producer.send(new org.apache.rocketmq.common.message.Message(name, bytes), PATIENCE_MS), bytes, bytes));
        for (Case one : cases) {
            one.send.run();
            equal(one.inJms, next(consumer).getBody(Object.class));
            equal(one.elsewhere, published.poll(PATIENCE_MS, TimeUnit.MILLISECONDS));
        }
        equal(7.5, next(selecting).getDoubleProperty("amount"));

        var puller = new DefaultMQPullConsumer("three");
        puller.setNamesrvAddr(producer.getNamesrvAddr());
        puller.setMqClientApiTimeout((int) PATIENCE_MS);
        puller.start();
        List<String> pulled = new ArrayList<>();
        for (var place : puller.fetchSubscribeMessageQueues(name)) {
            for (var one : Objects.requireNonNullElse(puller.pull(place, "*", 0, 32, PATIENCE_MS).getMsgFoundList(), List.<MessageExt>of())) {
                pulled.add(Arrays.equals(bytes, one.getBody()) ? "bytes" : new String(one.getBody(), UTF_8) + one.getTags() + one.getProperty("amount"));
            }
        }
        // The messages come from three producers and several queues, so they have no order.
        equal(List.of("bytes", "bytes", "bytes", TEXT + "nullnull", TEXT + "paid5", TEXT + "paid7.5"), pulled.stream().sorted().toList());
        mqtt.disconnect();
    }

    private static List<Object> headers(Message of) throws JMSException {
        return List.of(of.getJMSMessageID(), of.getJMSCorrelationID(), of.getJMSType(), of.getJMSReplyTo(), of.getJMSDestination(),
            of.getJMSPriority(), of.getJMSTimestamp(), of.getJMSExpiration(), of.getJMSDeliveryMode());
    }

    private static byte[] bytes(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }
}
