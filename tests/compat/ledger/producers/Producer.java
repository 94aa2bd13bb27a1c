import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;

/** Sends ordered messages with the client 4.9.8. ChildProducer.java describes the arguments, the input and the output. */
public final class Producer {
    private Producer() { }

    public static void main(String[] arguments) throws Exception {
        PrintStream results = System.out;
        System.setOut(System.err);

        DefaultMQProducer producer = new DefaultMQProducer("java-4");
        producer.setNamesrvAddr(arguments[0]);
        producer.start();

        Executor threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(line -> {
            String[] words = line.split(" ");
            Message message = new Message(arguments[1], words[0].getBytes(StandardCharsets.UTF_8));
            threads.execute(() -> results.println(words[0] + " " + send(producer, message, words[1])));
        });
        Runtime.getRuntime().halt(0);
    }

    private static String send(DefaultMQProducer producer, Message message, String key) {
        // gRPC consumers get this property as the message group, within which they keep the order.
        message.putUserProperty("__SHARDINGKEY", key);
        try {
            return producer.send(message, new SelectMessageQueueByHash(), key).getSendStatus().toString();
        } catch (Exception e) {
            return e.toString().replaceAll("\\s+", " ");
        }
    }
}
