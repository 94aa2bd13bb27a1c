import jakarta.jms.JMSContext;
import jakarta.jms.Queue;
import org.apache.qpid.jms.JmsConnectionFactory;

/** The first example of docs/develop/jms.md. */
public class Example {
    public static void main(String[] arguments) {
        System.out.println(run("amqp://localhost:5672"));
    }

    static String run(String url) {
        try (JMSContext jms = new JmsConnectionFactory(url).createContext()) {
            Queue orders = jms.createQueue("Orders");
            jms.createProducer().send(orders, "hello");
            return jms.createConsumer(orders).receiveBody(String.class);
        }
    }
}
