package acceptance;

import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.common.message.MessageQueue;

/** The group `proxy`: how a client reads the errors of the proxy's remoting port. It needs `--proxy`. */
final class BehindProxy {
    /** What an offset store returns when it will ask again. After -1, a consumer would start at the end of the queue. */
    private static final long UNKNOWN_OFFSET = -2;

    private BehindProxy() {
    }

    static void register(Registry r) {
        r.add("proxy", "offset-without-master", BehindProxy::offsetWithoutMaster);
    }

    static void offsetWithoutMaster(Env e) throws Exception {
        String topic = e.topic(1);
        DefaultMQPushConsumer consumer = e.push(e.group(), topic, "*", new Sink());
        Env.awaitHeld(topic, 1, 40000, consumer);

        // The client has this table after a route that is older than the loss of a broker group.
        Field field = MQClientInstance.class.getDeclaredField("brokerAddrTable");
        field.setAccessible(true);
        @SuppressWarnings("unchecked")
        Map<String, HashMap<Long, String>> brokers =
            (Map<String, HashMap<Long, String>>) field.get(consumer.getDefaultMQPushConsumerImpl().getmQClientFactory());
        brokers.put("lost", new HashMap<>(Map.of(0L, e.namesrv)));
        Object connection = e.adm().consumers(consumer.getConsumerGroup()).get(0)[1];

        MessageQueue queue = new MessageQueue(topic, "lost", 0);
        long offset = consumer.getDefaultMQPushConsumerImpl().getOffsetStore().readOffset(queue, ReadOffsetType.READ_FROM_STORE);
        Env.eq(UNKNOWN_OFFSET, offset, "offset of a queue without a master");
        Env.eq(connection, e.adm().consumers(consumer.getConsumerGroup()).get(0)[1], "address of the consumer's connection");
    }
}
