import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.junit.jupiter.api.Test;
import org.testcontainers.junit.jupiter.Container;
import org.testcontainers.junit.jupiter.Testcontainers;

@Testcontainers
class OrdersTest {
    @Container
    static final GantryContainer GANTRY = new GantryContainer("gantry-dev:1.0.0");

    @Test
    void consumerReceivesAnOrder() throws Exception {
        GANTRY.gantry("topic", "create", "orders");

        DefaultMQProducer producer = new DefaultMQProducer("checkout");
        producer.setNamesrvAddr(GANTRY.nameServer());
        producer.start();
        try {
            producer.send(new Message("orders", "order 1".getBytes(UTF_8)));
        } finally {
            producer.shutdown();
        }

        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("billing");
        consumer.setNamesrvAddr(GANTRY.nameServer());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("orders", "*");
        consumer.start();
        try {
            List<MessageExt> messages = consumer.poll(30_000);
            assertEquals(List.of("order 1"), messages.stream().map(m -> new String(m.getBody(), UTF_8)).toList());
        } finally {
            consumer.shutdown();
        }
    }
}
