import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.connector.rocketmq.sink.RocketMQSink;
import org.apache.flink.connector.rocketmq.source.RocketMQSource;
import org.apache.flink.connector.rocketmq.source.enumerator.offset.OffsetsSelector;
import org.apache.flink.connector.rocketmq.source.reader.MessageView;
import org.apache.flink.connector.rocketmq.source.reader.deserializer.RocketMQDeserializationSchema;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Runs a Flink job that numbers the messages of one topic and writes them to another. The job fails once and is restored from a
 * checkpoint. Its count is in the checkpoint, so a message that the source skips or repeats changes the last number. See ./flink.
 */
public final class FlinkJob {
    private static final int PER_PHASE = 500;
    private static final long PATIENCE_MS = 180_000;
    private static final String POISON = "second-" + (PER_PHASE - 1);

    // The job runs in this process, so it can report through static fields.
    private static final AtomicInteger CHECKPOINTED = new AtomicInteger();
    private static final AtomicInteger RESTORED = new AtomicInteger(-1);
    private static final AtomicBoolean HAS_FAILED = new AtomicBoolean();

    private FlinkJob() {
    }

    public static void main(String[] arguments) {
        try {
            check(arguments[0], arguments[1]);
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.out.println("FAILED: " + e);
            Runtime.getRuntime().halt(1);
        }
        // Flink and the clients have threads that would keep the process alive.
        Runtime.getRuntime().halt(0);
    }

    private static void check(String namesrv, String adminNamesrv) throws Exception {
        String name = "flink-" + System.currentTimeMillis();
        String input = name + "-in";
        String output = name + "-out";
        createTopics(adminNamesrv, input, output);

        DefaultMQProducer producer = new DefaultMQProducer(name + "-producer");
        producer.setNamesrvAddr(namesrv);
        producer.start();
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(name + "-reader");
        consumer.setNamesrvAddr(namesrv);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(output, "*");
        consumer.start();

        List<String> sent = send(producer, input, "first");
        JobClient job = start(namesrv, name, input, output);
        until("a checkpoint covers the first messages", () -> CHECKPOINTED.get() >= PER_PHASE);
        sent.addAll(send(producer, input, "second"));
        until("the job fails and is restored from a checkpoint", () -> RESTORED.get() >= PER_PHASE);
        sent.addAll(send(producer, input, "third"));
        until("a checkpoint covers all messages", () -> CHECKPOINTED.get() >= sent.size());

        Map<String, Integer> copies = new HashMap<>();
        Set<Integer> numbers = new HashSet<>();
        until("the output topic has every message and every number", () -> {
            for (MessageExt message : consumer.poll(1000)) {
                String[] fields = new String(message.getBody(), StandardCharsets.UTF_8).split(" ");
                copies.merge(fields[0], 1, Integer::sum);
                numbers.add(Integer.valueOf(fields[1]));
            }
            return copies.keySet().equals(new HashSet<>(sent)) && numbers.size() >= sent.size();
        });
        require("the job has counted each message once", CHECKPOINTED.get() == sent.size() && numbers.size() == sent.size());
        require("no message from before the checkpoint is repeated", sent.subList(0, PER_PHASE).stream().allMatch(body -> copies.get(body) == 1));
        job.cancel().get();
    }

    private static void createTopics(String namesrv, String... topics) throws Exception {
        DefaultMQAdminExt admin = new DefaultMQAdminExt();
        admin.setNamesrvAddr(namesrv);
        admin.start();
        for (BrokerData group : admin.examineBrokerClusterInfo().getBrokerAddrTable().values()) {
            for (String topic : topics) {
                admin.createAndUpdateTopicConfig(group.getBrokerAddrs().get(0L), new TopicConfig(topic, 4, 4));
            }
        }
        admin.shutdown();
    }

    private static List<String> send(DefaultMQProducer producer, String topic, String phase) throws Exception {
        List<String> bodies = new ArrayList<>();
        for (int number = 0; number < PER_PHASE; number++) {
            String body = phase + "-" + number;
            SendResult result = producer.send(new Message(topic, body.getBytes(StandardCharsets.UTF_8)));
            if (result.getSendStatus() != SendStatus.SEND_OK) {
                throw new AssertionError("send " + body + ": " + result);
            }
            bodies.add(body);
        }
        return bodies;
    }

    private static JobClient start(String namesrv, String name, String input, String output) throws Exception {
        RocketMQSource<String> source = RocketMQSource.<String>builder().setEndpoints(namesrv).setGroupId(name).setTopics(input)
            .setMinOffsets(OffsetsSelector.earliest()).setDeserializer(new BodyAsText()).build();
        RocketMQSink<String> sink = RocketMQSink.<String>builder().setEndpoints(namesrv).setGroupId(name + "-sink")
            .setSerializer((text, context, time) -> new Message(output, text.getBytes(StandardCharsets.UTF_8))).build();

        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(2);
        flink.enableCheckpointing(3000);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "source").map(new Numbering()).setParallelism(1).sinkTo(sink);
        return flink.executeAsync(name);
    }

    private static void until(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        boolean holds = condition.call();
        while (!holds && System.currentTimeMillis() < deadline) {
            Thread.sleep(20);
            holds = condition.call();
        }
        require(what, holds);
    }

    private static void require(String what, boolean holds) {
        if (!holds) {
            throw new AssertionError(what + " (checkpointed " + CHECKPOINTED + ", restored " + RESTORED + ")");
        }
        System.out.println("ok: " + what);
    }

    /** Replaces the connector's setBodyOnlyDeserializer, which discards every message. */
    private static final class BodyAsText implements RocketMQDeserializationSchema<String> {
        private static final long serialVersionUID = 1;

        @Override
        public void deserialize(MessageView message, Collector<String> out) {
            out.collect(new String(message.getBody(), StandardCharsets.UTF_8));
        }

        @Override
        public TypeInformation<String> getProducedType() {
            return TypeInformation.of(String.class);
        }
    }

    /** Appends a running number to each message, and fails when it first sees the last message of the second phase. */
    private static final class Numbering extends RichMapFunction<String, String> implements CheckpointedFunction, CheckpointListener {
        private static final long serialVersionUID = 1;

        private final HashMap<Long, Integer> countByCheckpoint = new HashMap<>();
        private transient ListState<Integer> state;
        private int count;

        @Override
        public String map(String body) {
            if (body.equals(POISON) && !HAS_FAILED.getAndSet(true)) {
                throw new IllegalStateException("the planned failure");
            }
            return body + " " + ++count;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) throws Exception {
            state = context.getOperatorStateStore().getListState(new ListStateDescriptor<>("count", Integer.class));
            for (int restored : state.get()) {
                count = restored;
                RESTORED.set(restored);
            }
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) throws Exception {
            state.update(List.of(count));
            countByCheckpoint.put(context.getCheckpointId(), count);
        }

        @Override
        public void notifyCheckpointComplete(long id) {
            CHECKPOINTED.accumulateAndGet(countByCheckpoint.getOrDefault(id, 0), Math::max);
        }
    }
}
