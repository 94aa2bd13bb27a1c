package shop;

import jakarta.jms.ConnectionFactory;
import org.apache.qpid.jms.JmsConnectionFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.support.JmsHeaders;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.messaging.handler.annotation.SendTo;
import org.springframework.stereotype.Component;

/** A Spring Boot application that sets nothing but the URL. Boot configures the template and transacted listeners. */
@SpringBootApplication
public class Application {
    @Bean
    ConnectionFactory connectionFactory(@Value("${url}") String url) {
        return new JmsConnectionFactory(url);
    }

    @Component
    record Listeners(JmsTemplate jms) {
        @JmsListener(destination = "shop.orders")
        void onOrder(String order, @Header(JmsHeaders.REDELIVERED) boolean isRedelivered) {
            jms.convertAndSend("jms/queue/billing", order);
            jms.convertAndSend("shop.audit", order);
            if (order.equals("fails once") && !isRedelivered) throw new IllegalStateException("an expected failure");
        }

        @JmsListener(destination = "jms/queue/billing")
        @SendTo("shop.invoices")
        String onBilling(String order) {
            return "invoice " + order;
        }

        @JmsListener(destination = "shop.prices")
        String onPriceRequest(String article) {
            return article + " costs 5";
        }
    }
}
