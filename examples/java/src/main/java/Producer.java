import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

public class Producer {
    public static void main(String[] orderIds) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("shop", Cluster.credentials());
        producer.setNamesrvAddr(Cluster.NAME_SERVER);
        producer.start();
        try {
            for (String id : orderIds) {
                // Topic, tag, key, body.
                Message message = new Message("Orders", "paid", id, ("order " + id).getBytes(UTF_8));
                SendResult result = producer.send(message);
                System.out.println(result.getSendStatus() + " order " + id);
            }
        } finally {
            producer.shutdown();
        }
    }
}
