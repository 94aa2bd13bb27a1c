package ledger;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;

/** A push consumer in a process whose clock is wrong. It prints each ID, and its parent records it at the true time. */
public final class SkewedConsumer {
    private static final String STARTED = "started";

    private SkewedConsumer() { }

    /** Starts the process with the library in LEDGER_FAKETIME, and returns the task that ends it. */
    static Tasks.Task start(Addresses addresses, ConsumerGroup group, String tags, int offsetS) throws IOException {
        List<String> command = new ArrayList<>(List.of("java"));
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), SkewedConsumer.class.getName()));
        command.addAll(List.of(addresses.remoting(), group.name, group.topic.title(), tags));

        ProcessBuilder builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().put("LD_PRELOAD", System.getenv("LEDGER_FAKETIME"));
        builder.environment().put("FAKETIME", String.format("%+d", offsetS));
        builder.environment().put("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        builder.environment().put("FAKETIME_FORCE_MONOTONIC_FIX", "0");
        Process process = builder.start();

        BufferedReader output = process.inputReader();
        for (String line = output.readLine(); !STARTED.equals(line); line = output.readLine()) {
            if (line == null) {
                throw new IOException("the consumer with the wrong clock has not started");
            }
            group.accept(line, ConsumerGroup.NO_PLACE);
        }

        Thread recorder = Tasks.spawn("skewed", () -> output.lines().forEach(id -> group.accept(id, ConsumerGroup.NO_PLACE)));
        return () -> {
            process.getOutputStream().close();
            recorder.join();
        };
    }

    /** Consumes until its input ends. Arguments: the name servers, the group, the topic and the tags. */
    public static void main(String[] arguments) throws Exception {
        PrintStream ids = System.out;
        System.setOut(System.err);

        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(arguments[1], Login.APPLICATION.remoting());
        consumer.setNamesrvAddr(arguments[0]);
        consumer.subscribe(arguments[2], arguments[3]);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> ids.println(RemotingConsumers.id(message)));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        RemotingConsumers.awaitFirstHeartbeat(consumer, arguments[2]);
        ids.println(STARTED);

        System.in.transferTo(OutputStream.nullOutputStream());
        consumer.shutdown();
        System.exit(0);
    }
}
