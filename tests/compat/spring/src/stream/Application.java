package shop;

import java.util.function.Consumer;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.context.annotation.Bean;
import org.springframework.messaging.support.MessageBuilder;
import shop.Scenario.Order;

/** An application with spring-cloud-starter-stream-rocketmq. */
@SpringBootApplication
public class Application {
    public static void main(String[] arguments) {
        Scenario.run(Application.class, arguments, (context, order) -> context.getBean(StreamBridge.class)
            .send("stream", MessageBuilder.withPayload(order).setHeader("TAGS", order.state()).build()));
    }

    @Bean
    public Consumer<Order> orders() {
        return Scenario.RECEIVED::add;
    }
}
