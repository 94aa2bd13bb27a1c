package shop;

import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionState;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Component;
import shop.Scenario.Order;

/** An application with rocketmq-spring-boot-starter. One order is a transaction that only the broker's check commits. */
@SpringBootApplication
public class Application {
    public static void main(String[] arguments) {
        Scenario.run(Application.class, arguments, (context, order) -> {
            RocketMQTemplate template = context.getBean(RocketMQTemplate.class);
            String destination = "remoting:" + order.state();
            if (order.id() == 1) {
                template.sendMessageInTransaction(destination, MessageBuilder.withPayload(order).build(), null);
            } else {
                template.convertAndSend(destination, order);
            }
        });
    }

    @Component
    @RocketMQMessageListener(topic = "remoting", consumerGroup = "remoting", selectorExpression = "paid", tlsEnable = "${tls.enable:false}")
    public static class Listener implements RocketMQListener<Order> {
        @Override
        public void onMessage(Order order) {
            Scenario.RECEIVED.add(order);
        }
    }

    @RocketMQTransactionListener
    @SuppressWarnings("rawtypes") // as in the interface
    public static class Transactions implements RocketMQLocalTransactionListener {
        @Override
        public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object argument) {
            return RocketMQLocalTransactionState.UNKNOWN;
        }

        @Override
        public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
            return RocketMQLocalTransactionState.COMMIT;
        }
    }
}
