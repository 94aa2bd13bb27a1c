package shop;

import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.stereotype.Component;

@SpringBootApplication
public class Application {
    public record Order(int id) { }

    public static void main(String[] arguments) {
        SpringApplication.run(Application.class, arguments);
    }

    @Bean
    ApplicationRunner send(RocketMQTemplate template) {
        // The destination is TOPIC:TAG. The payload is sent as JSON.
        return arguments -> System.out.println(template.syncSend("Orders:paid", new Order(1)).getSendStatus());
    }

    @Component
    @RocketMQMessageListener(topic = "Orders", consumerGroup = "billing", selectorExpression = "paid",
        tlsEnable = "${rocketmq.producer.tls-enable:false}")
    static class Billing implements RocketMQListener<Order> {
        @Override
        public void onMessage(Order order) {
            System.out.println("received " + order);
        }
    }
}
