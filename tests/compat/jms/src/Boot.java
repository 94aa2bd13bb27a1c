import org.springframework.boot.SpringApplication;
import org.springframework.jms.core.JmsTemplate;

/** Runs shop.Application against a cluster that has none of its destinations. */
public class Boot extends Checks {
    public void aSpringBootApplicationWorksWithDefaultSettings() throws Exception {
        try (var application = SpringApplication.run(shop.Application.class, "--url=" + C)) {
            JmsTemplate jms = application.getBean(JmsTemplate.class);
            var other = open(D);
            var audit = other.createConsumer(other.createQueue("shop.audit"));
            var invoices = other.createConsumer(other.createQueue("shop.invoices"));
            numbers(12).forEach(order -> jms.convertAndSend("shop.orders", order));
            equal(numbers(12), texts(audit, 12));
            equal(numbers(12).stream().map(order -> "invoice " + order).toList(), texts(invoices, 12));

            jms.convertAndSend("shop.orders", "fails once");
            receives(audit, "fails once");
            receives(invoices, "invoice fails once");

            equal("tea costs 5", jms.sendAndReceive("shop.prices", session -> session.createTextMessage("tea")).getBody(String.class));

            jms.convertAndSend("mailbox", TEXT);
            equal(TEXT, jms.receiveAndConvert("mailbox"));
        }
    }
}
