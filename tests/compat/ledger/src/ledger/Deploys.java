package ledger;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * An application whose instances come and go, as in rolling deploys. Version "narrow" handles payments, and version "wide"
 * refunds too. The test lets the producers send refunds only while a wide instance runs, so every message must arrive.
 */
final class Deploys {
    private static final String MAIL_TOPIC = "LedgerMail";
    private static final long MAIL_INTERVAL_MS = 1_000;
    private static volatile boolean sendsRefunds;

    private final Addresses addresses;
    private final ConsumerGroup byTag = new ConsumerGroup("deploy-tag", Topic.PLAIN).withoutFailures();
    private final ConsumerGroup bySql = new ConsumerGroup("deploy-sql", Topic.PLAIN).withoutFailures();
    private final ConsumerGroup orderly = new ConsumerGroup("deploy-orderly", Topic.ORDERED).withoutFailures();
    private final ConsumerGroup grpc = new ConsumerGroup("deploy-grpc", Topic.PLAIN).withoutFailures();
    /** By name, the tasks that stop the consumers of an instance. */
    private final Map<String, List<Tasks.Task>> instances = new HashMap<>();

    Deploys(Addresses addresses) {
        this.addresses = addresses;
    }

    static void sendRefunds(boolean isOn) {
        sendsRefunds = isOn;
    }

    /** Makes a message a payment or a refund. */
    static Message label(Message message) {
        boolean isRefund = sendsRefunds && ThreadLocalRandom.current().nextInt(4) == 0;
        message.setTags(isRefund ? "refunded" : "paid");
        message.putUserProperty("amount", isRefund ? "75" : "150.50");
        return message;
    }

    /** Starts an instance. If its clock is off, its consumer by tag runs in a process of its own. */
    void start(String name, String version, int clockOffsetS) throws Exception {
        boolean isWide = version.equals("wide");
        String tags = isWide ? "paid || refunded" : "paid";
        RemotingConsumers remoting = new RemotingConsumers(addresses);

        List<Tasks.Task> stops = new ArrayList<>();
        stops.add(clockOffsetS == 0
            ? remoting.push(byTag, MessageSelector.byTag(tags))
            : Tasks.retry(byTag.name, () -> SkewedConsumer.start(addresses, byTag, tags, clockOffsetS)));
        stops.add(remoting.push(bySql, MessageSelector.bySql(isWide ? "amount > 50" : "amount > 100")));
        stops.add(remoting.orderly(orderly, MessageSelector.byTag(tags)));
        stops.add(Tasks.retry(grpc.name, () -> new GrpcConsumers(addresses).push(grpc, new FilterExpression(tags))));
        instances.put(name, stops);
    }

    void stop(String name) throws InterruptedException {
        for (Thread thread : instances.remove(name).stream().map(task -> Tasks.spawn("stop " + name, task)).toList()) {
            thread.join();
        }
    }

    /** Runs mqadmin updateTopic, as a set-up script would. */
    void updateTopic(String cluster, String topic, String readQueues, String writeQueues) {
        String[] arguments = {"updateTopic", "-n", addresses.nameServers(), "-c", cluster, "-t", topic, "-r", readQueues, "-w", writeQueues};
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
        MQAdminStartup.main0(arguments, Login.ADMINISTRATOR.remoting());
        System.setOut(System.err);

        // It only prints an error. The last line of a success has the new settings.
        if (!output.toString(StandardCharsets.UTF_8).contains("writeQueueNums=" + writeQueues)) {
            throw new IllegalStateException("mqadmin updateTopic has failed: " + output.toString(StandardCharsets.UTF_8));
        }
    }

    /** Starts two applications with one producer group, and returns the sender of the one that the record follows. */
    Sender shareProducerGroup() throws MQClientException {
        TransactionMQProducer mail = RemotingProducers.transactional("shared", addresses, new MailListener());
        Tasks.repeat("mail", () -> {
            Tasks.retry("mail", () -> mail.sendMessageInTransaction(new Message(MAIL_TOPIC, new byte[1]), null));
            Thread.sleep(MAIL_INTERVAL_MS);
        });
        return RemotingProducers.transactions("payments", "shared", addresses);
    }

    /** Like most listeners, it rolls back what its own database does not have. */
    private static final class MailListener implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message half, Object argument) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt half) {
            return LocalTransactionState.ROLLBACK_MESSAGE;
        }
    }
}
