import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** An application for consoles to look at, with trace: 20 orders, of which the last is never accepted, then ticks until it is stopped. */
public class Traffic {
    public static void main(String[] args) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("billing", true, null);
        consumer.setInstanceName("consumer");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setMaxReconsumeTimes(0);
        consumer.subscribe("orders", "*");
        consumer.subscribe("ticks", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            "key-19".equals(messages.get(0).getKeys()) ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
        consumer.start();

        DefaultMQProducer producer = new DefaultMQProducer("shop", true, null);
        producer.setInstanceName("producer");
        producer.setSendMsgTimeout(30000);
        producer.start();
        for (int i = 0; i < 20; i++) {
            producer.send(new Message("orders", "paid", "key-" + i, ("order " + i).getBytes(StandardCharsets.UTF_8)));
        }
        while (true) {
            producer.send(new Message("ticks", new byte[100]));
            Thread.sleep(500);
        }
    }
}
