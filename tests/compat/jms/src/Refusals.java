import jakarta.jms.*;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.*;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The list of refusals in docs/develop/jms.md, and rights. */
public class Refusals extends Checks {
    public void whatIsNotSupportedIsRefusedAndCostsNoMessage() throws Exception {
        send("kept");
        JMSContext jms = open(A + "?jms.validateSelector=false");
        refused("selectors on queues", () -> jms.createConsumer(queue, "n = 1"));
        refused("queue browsers", () -> jms.createBrowser(queue).getEnumeration());
        refused("noLocal", () -> jms.createConsumer(topic, null, true));
        refused("invalid at byte 6", () -> jms.createConsumer(topic, "n = 1 n"));
        refused("InvalidDestination.*wildcards", () -> jms.createConsumer(jms.createTopic("a.*")));
        refused("InvalidDestination.*surrounding spaces", () -> jms.createConsumer(jms.createQueue(name + " ")));
        refused("InvalidDestination.*shorter", () -> jms.createConsumer(jms.createQueue("a/".repeat(40))));
        String remedy = "InvalidDestination.*autoCreateTopics, or run: gantry topic create 'Missing%eu%2F1'";
        refused(remedy, () -> jms.createConsumer(jms.createQueue("Missing.eu/1")));
        refused(remedy, () -> jms.createProducer().send(jms.createQueue("Missing.eu/1"), "x"));
        refused("InvalidDestination.*gantry group create 'typo'", () -> jms.createConsumer(jms.createQueue("%DLQ%typo")));
        refused("brokers' own use", () -> jms.createConsumer(jms.createQueue("SCHEDULE_TOPIC_XXXX")));
        refused("maxMessageSize", () -> jms.createProducer().send(queue, new byte[4 << 20]));
        refused("properties of a message", () -> jms.createProducer().setProperty("p", "x".repeat(14_000)).send(queue, "x"));
        refused("timer", () -> jms.createProducer().setDeliveryDelay(41 * 86_400_000L).send(queue, "x"));
        receives(jms.createConsumer(queue), "kept");
    }

    public void usersNeedTlsTheirPasswordAndRights() throws Exception {
        ask("user shop Topic:" + name + " Group:jms-queue-*");
        var factory = factory(System.getProperty("secure"));
        factory.setSslContext(trusting(System.getProperty("authority")));
        refused("Security", factory::createContext);
        refused("Security", () -> factory.createContext("shop", "wrong"));
        String plain = System.getProperty("insecure");
        refused("Security", () -> factory(plain).createContext("shop", "shop-password"));
        refused("Security", () -> factory(plain + "?amqp.saslLayer=false").createContext().start());
        JMSContext jms = factory.createContext("shop", "shop-password");
        refused("Security", () -> jms.createProducer().send(jms.createQueue("Other"), "x"));
        refused("Security", () -> jms.createConsumer(jms.createQueue("Other")));
        refused("Security", () -> jms.createSharedDurableConsumer(topic, "s"));
        refused("Security", () -> jms.unsubscribe("s"));
        JMSConsumer consumer = jms.createConsumer(queue);
        jms.createProducer().send(queue, TEXT.repeat(20_000));
        receives(consumer, TEXT.repeat(20_000));
        ask("revoke shop");
        refused("(unauthorized|closed)", () -> until("the consumer to be closed", () -> consumer.receive(PATIENCE_MS) != null));
    }

    static SSLContext trusting(String file) throws Exception {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null);
        store.setCertificateEntry("authority", CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(file)));
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }
}
