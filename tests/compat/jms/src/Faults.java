import jakarta.jms.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;

/** Time and crashes. These gateways have an invisible time of three seconds. */
public class Faults extends Checks {
    public void noAcceptedMessageIsLostWhenGatewayOrMasterIsKilled() throws Exception {
        String url = "failover:(" + System.getProperty("victim") + ")?failover.maxReconnectDelay=200";
        Set<Integer> accepted = ConcurrentHashMap.newKeySet(), queued = ConcurrentHashMap.newKeySet(), subscribed = ConcurrentHashMap.newKeySet();
        JMSContext jms = open(url);
        Topic ledger = jms.createTopic("Ledger");
        open(url).createConsumer(jms.createQueue("Ledger")).setMessageListener(into(queued));
        open(url + "&jms.clientID=audit").createDurableConsumer(ledger, "s").setMessageListener(into(subscribed));
        var isOver = new AtomicBoolean();
        var sending = new FutureTask<>(() -> {
            for (int number = 0; !isOver.get(); number++, Thread.sleep(5)) {
                try {
                    jms.createProducer().setProperty("number", number).send(ledger, "x");
                    accepted.add(number);
                } catch (JMSRuntimeException refusal) {
                    System.out.println("not accepted: " + refusal);
                }
            }
            return null;
        });
        new Thread(sending).start();
        for (int kill = 0; kill <= Integer.getInteger("kills"); kill++) {
            if (kill > 0) until("the last victim to be back", () -> ask("ready").equals("true"));
            if (kill > 0) ask(kill % 2 == 0 ? "kill gateway" : "kill master");
            int before = accepted.size();
            until("sends to go on", () -> accepted.size() > before + 50);
        }
        isOver.set(true);
        sending.get();
        until("all accepted messages", () -> queued.containsAll(accepted) && subscribed.containsAll(accepted));
        System.out.println(accepted.size() + " messages accepted and received");
    }

    public void aMessageStaysHiddenForAsLongAsItsConsumerWorks() throws Exception {
        // A stalled machine can miss a renewal; a gateway that does not renew fails every time.
        until("a message to be held beyond its invisible time", () -> {
            use("Held" + System.nanoTime());
            send("slow");
            next(open(System.getProperty("hasty") + "?jms.prefetchPolicy.all=0", Session.CLIENT_ACKNOWLEDGE).createConsumer(queue));
            try (JMSConsumer other = open(B).createConsumer(queue)) {
                return other.receive(5000) == null;
            }
        });
        ask("stop hasty");
        equal("slow#2", withCount(next(open(B).createConsumer(queue))));
    }

    private static MessageListener into(Set<Integer> numbers) {
        return message -> {
            try {
                numbers.add(message.getIntProperty("number"));
            } catch (JMSException unreadable) {
                throw new AssertionError(unreadable);
            }
        };
    }
}
