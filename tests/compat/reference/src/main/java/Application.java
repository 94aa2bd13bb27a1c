import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;

/**
 * An application that knows nothing of the migration around it, for client 4.9 or 5.x. It sends plain, delayed, timer,
 * transactional and ordered messages, never twice, and keeps a ledger for each consumer group.
 * Arguments: name server, suffix of topics and groups, messages per second, route time in ms, whether a group pops.
 * The clients' timers are in proportion to the route time: at 60000 they are the defaults.
 * Each line of input is a command (see main) and is answered by the ledger, as a line of JSON.
 */
@SuppressWarnings("deprecation")
public class Application {
    static final int SENDERS = 8, KEYS = 7;
    /** What is special about a message, by its number modulo KINDS. */
    static final int KINDS = 25, DELAYED = 1, TIMER = 2, TRANSACTION = 3, RETRIED = 4;
    static String nameServer, suffix;
    static int routeMs;
    static final Stream plain = new Stream(), ordered = new Stream();
    static final Map<String, Group> groups = new TreeMap<>();
    static final Set<String> faults = ConcurrentHashMap.newKeySet();
    static final AtomicInteger toOld = new AtomicInteger(), toNew = new AtomicInteger(), repeats = new AtomicInteger();
    static volatile boolean stalled;

    static class Stream {
        final AtomicInteger next = new AtomicInteger();
        /** By number, where each message was stored. */
        final Map<Integer, String> acknowledged = new ConcurrentHashMap<>();
        final Semaphore running = new Semaphore(SENDERS, true);
    }

    static class Group {
        final String name;
        final Stream stream;
        final Set<Integer> seen = ConcurrentHashMap.newKeySet();
        /** What was acknowledged at the last mark and has not come yet. */
        final List<Integer> missing = new ArrayList<>();
        final Set<MessageQueue> assigned = ConcurrentHashMap.newKeySet();
        final Map<MessageQueue, Long> reassignedAt = new ConcurrentHashMap<>();

        Group(String name) {
            this.name = name;
            stream = name.equals("orderly") ? ordered : plain;
        }

        void mark() { missing.addAll(stream.acknowledged.keySet()); }

        /** Says where the first of them were stored, which tells the stage and the broker that lost them. */
        String describeMissing() {
            StringJoiner first = new StringJoiner(", ", name + "-" + suffix + " lacks " + missing.size() + " (", ")");
            missing.stream().sorted().limit(5).forEach(number -> first.add("number " + number + " in " + stream.acknowledged.get(number)));
            return first.toString();
        }

        void onMessage(MessageExt message, MessageQueue queue) {
            int number = number(message);
            if (stream == ordered && number >= KEYS && !seen.contains(number - KEYS)) fault("out of order: " + number);
            if (seen.add(number)) return;
            repeats.incrementAndGet();
            // These may come twice without a migration too: a slow check, a slow acknowledgement, a retry of a repeat.
            if (name.equals("pop") || number % KINDS == TRANSACTION || message.getReconsumeTimes() > 0) return;
            // A broadcasting consumer drops and takes up queues only when the new brokers leave and come back.
            boolean rebalanced = name.equals("broadcast") ? !isOld(queue) : System.currentTimeMillis() - reassignedAt.getOrDefault(queue, 0L) < 60_000;
            if (!rebalanced) fault(name + " got " + number + " twice without a rebalance of " + queue);
        }
    }

    public static void main(String[] a) throws Exception {
        nameServer = a[0];
        suffix = a[1];
        int rate = Integer.parseInt(a[2]);
        routeMs = Integer.parseInt(a[3]);
        System.setProperty("rocketmq.client.rebalance.waitInterval", "" + routeMs / 3);
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            if (thread.getName().equals("main")) Runtime.getRuntime().halt(1);
        });
        consume("push", "one");
        consume("push", "two");
        consume("orderly", "one");
        DefaultMQPushConsumer broadcast = consume("broadcast", "two"), nightly = consume("nightly", "three");
        if (Boolean.parseBoolean(a[4])) consume("pop", "one");
        TransactionMQProducer producer = producer();
        // The broadcasting consumer starts at the end of each queue, so sending waits for it.
        int queues = producer.fetchPublishMessageQueues("plain-" + suffix).size();
        while (broadcast.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable().size() < queues) Thread.sleep(20);
        for (int i = 0; i < SENDERS; i++) new Thread(() -> sendForever(producer, plain, 0.9 * rate / SENDERS)).start();
        new Thread(() -> sendForever(producer, ordered, 0.1 * rate)).start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; System.out.println(ledger())) {
            switch (line) {
                case "pause ordered": ordered.running.acquire(SENDERS); break;
                case "resume ordered": ordered.running.release(SENDERS); break;
                case "mark": groups.values().forEach(Group::mark); break;
                case "stop nightly": nightly.shutdown(); break;
                case "start nightly": nightly = consume("nightly", "three"); break;
                case "stall broadcast": stalled = true; break;
                case "resume broadcast": stalled = false; break;
                case "report": break;
                default: throw new IllegalArgumentException(line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static String ledger() {
        StringJoiner missing = new StringJoiner(" ");
        groups.forEach((name, group) -> {
            group.missing.removeIf(group.seen::contains);
            if (!group.missing.isEmpty()) missing.add(group.describeMissing());
        });
        return String.format("{\"old\":%s,\"new\":%s,\"ordered\":%s,\"repeats\":%s,\"missing\":\"%s\",\"faults\":\"%s\"}",
            toOld, toNew, ordered.acknowledged.size(), repeats, missing, String.join("; ", faults).replaceAll("[\"\\\\\\s]", " "));
    }

    static TransactionMQProducer producer() throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("producer-" + suffix);
        configure(producer, "producer");
        producer.setRetryTimesWhenSendFailed(0);
        producer.setSendMsgTimeout(60_000);
        producer.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message message, Object argument) { return LocalTransactionState.UNKNOW; }
            public LocalTransactionState checkLocalTransaction(MessageExt message) { return LocalTransactionState.COMMIT_MESSAGE; }
        });
        producer.start();
        return producer;
    }

    static void sendForever(TransactionMQProducer producer, Stream stream, double rate) {
        for (long due = System.nanoTime(); ; due = Math.max(due + (long) (1e9 / rate), System.nanoTime() - 1_000_000_000L)) {
            LockSupport.parkNanos(due - System.nanoTime());
            stream.running.acquireUninterruptibly();
            try {
                int number = stream.next.getAndIncrement();
                SendResult sent = send(producer, stream, number);
                if (sent.getSendStatus() != SendStatus.SEND_OK) fault("send: " + sent.getSendStatus());
                MessageQueue queue = sent.getMessageQueue();
                stream.acknowledged.put(number, queue.getBrokerName() + "/" + queue.getQueueId() + " at " + sent.getQueueOffset());
                (isOld(queue) ? toOld : toNew).incrementAndGet();
            } catch (Exception e) {
                fault("send: " + e + ", " + e.getCause());
            } finally {
                stream.running.release();
            }
        }
    }

    static SendResult send(TransactionMQProducer producer, Stream stream, int number) throws Exception {
        Message message = new Message(topic(stream), ByteBuffer.allocate(128).putInt(number).array());
        if (stream == ordered) return producer.send(message, (queues, m, key) -> queues.get(number % KEYS % queues.size()), null);
        if (number % KINDS == TRANSACTION) return producer.sendMessageInTransaction(message, null);
        if (number % KINDS == DELAYED) message.setDelayTimeLevel(1);
        if (number % KINDS == TIMER) MessageAccessor.putProperty(message, "TIMER_DELAY_MS", "2000");
        return producer.send(message);
    }

    static DefaultMQPushConsumer consume(String name, String instance) throws Exception {
        Group group = groups.computeIfAbsent(name, Group::new);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(name + "-" + suffix);
        configure(consumer, instance);
        consumer.setConsumeThreadMin(2);
        consumer.subscribe(topic(group.stream), "*");
        consumer.setAllocateMessageQueueStrategy(new AllocateMessageQueueAveragely() {
            final Map<String, List<MessageQueue>> held = new ConcurrentHashMap<>();

            public List<MessageQueue> allocate(String groupName, String id, List<MessageQueue> all, List<String> ids) {
                List<MessageQueue> now = super.allocate(groupName, id, all, ids), before = held.put(all.get(0).getTopic(), now);
                for (MessageQueue queue : now) {
                    if ((before == null || !before.contains(queue)) && !group.assigned.add(queue)) group.reassignedAt.put(queue, System.currentTimeMillis());
                }
                return now;
            }
        });
        if (name.equals("broadcast")) {
            // This class also runs with the 4.9 client, which has MessageModel in another package.
            Class<?> model = DefaultMQPushConsumer.class.getMethod("getMessageModel").getReturnType();
            call(consumer, "setMessageModel", model.getField("BROADCASTING").get(null));
        }
        if (name.equals("pop")) {
            call(consumer, "setClientRebalance", false);
            call(consumer, "setPopInvisibleTime", 5_000L);
        }
        if (group.stream == ordered) consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            group.onMessage(messages.get(0), context.getMessageQueue());
            return ConsumeOrderlyStatus.SUCCESS;
        });
        else consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            MessageExt message = messages.get(0);
            while (name.equals("broadcast") && stalled) LockSupport.parkNanos(20_000_000);
            if (name.equals("push") && number(message) % KINDS == RETRIED && message.getReconsumeTimes() == 0) return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            group.onMessage(message, context.getMessageQueue());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        return consumer;
    }

    static void configure(ClientConfig client, String instance) {
        client.setNamesrvAddr(nameServer);
        client.setInstanceName(instance + "-" + suffix);
        client.setPollNameServerInterval(routeMs / 2);
        client.setHeartbeatBrokerInterval(routeMs / 2);
        client.setPersistConsumerOffsetInterval(routeMs / 12);
        client.setMqClientApiTimeout(30_000);
    }

    /** Calls a setter that not all versions have. */
    static void call(Object target, String name, Object value) throws Exception {
        Method setter = Arrays.stream(target.getClass().getMethods()).filter(method -> method.getName().equals(name)).findAny().get();
        setter.invoke(target, value);
    }

    static void fault(String what) { if (faults.size() < 10) faults.add(what); }
    static String topic(Stream stream) { return (stream == ordered ? "ordered-" : "plain-") + suffix; }
    static int number(Message message) { return ByteBuffer.wrap(message.getBody()).getInt(); }
    static boolean isOld(MessageQueue queue) { return queue.getBrokerName().startsWith("broker-"); }
}
