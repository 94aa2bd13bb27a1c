package shop;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.util.ByteBufferBackedInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.apache.rocketmq.client.annotation.RocketMQMessageListener;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.apache.rocketmq.client.core.RocketMQListener;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.stereotype.Component;
import shop.Scenario.Order;

/** An application with rocketmq-v5-client-spring-boot-starter. */
@SpringBootApplication
public class Application {
    public static void main(String[] arguments) {
        Scenario.run(Application.class, arguments,
            (context, order) -> context.getBean(RocketMQClientTemplate.class).syncSendNormalMessage("grpc:" + order.state(), order));
    }

    @Component
    @RocketMQMessageListener(topic = "grpc", consumerGroup = "grpc", tag = "paid", requestTimeout = 30)
    public static class Listener implements RocketMQListener {
        private final ObjectMapper json = new ObjectMapper();

        @Override
        public ConsumeResult consume(MessageView message) {
            try {
                Scenario.RECEIVED.add(json.readValue(new ByteBufferBackedInputStream(message.getBody()), Order.class));
                return ConsumeResult.SUCCESS;
            } catch (IOException x) {
                throw new UncheckedIOException(x);
            }
        }
    }
}
