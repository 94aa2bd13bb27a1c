import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import ledger.Journal;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * An application that knows nothing of the migration around it, for client 4.9 or 5.x. It sends plain, delayed, timer,
 * transactional and ordered messages, never twice, and writes the record of tests/src/application_ledger.
 * Arguments: name server, suffix of topics and groups, messages per second, route time in ms, whether the client and
 * the old brokers are both 5.x, and optionally a user and its password.
 * The clients' timers are in proportion to the route time: at 60000 they are the defaults.
 * Each line of input is a command (see main) and is answered by a note with the counts, as JSON.
 */
@SuppressWarnings("deprecation")
public class Application {
    static final int SENDERS = 8, KEYS = 7;
    /** What is special about a message, by its number modulo KINDS. */
    static final int KINDS = 25, DELAYED = 1, TIMER = 2, TRANSACTION = 3, RETRIED = 4;
    static String nameServer, suffix;
    static int routeMs;
    static boolean hasJobs, hasTimers;
    static RPCHook signer;
    static final Stream plain = new Stream("plain", 0), ordered = new Stream("ordered", KEYS);
    /** It has one queue, and is ordered without a selector. */
    static final Stream ledger = new Stream("ledger", 1);
    /** Its orderly consumer is offline until it is started. */
    static final Stream batch = new Stream("batch", KEYS);
    /** Its consumer assigns its own queues. */
    static final Stream jobs = new Stream("jobs", 0);
    /** It gets a few messages at the start, and has no consumer group until one is started. */
    static final Stream audit = new Stream("audit", 0);
    static final List<Stream> withOrder = List.of(ordered, ledger, batch);
    static final Map<String, Stream> streamOfGroup = Map.of("orderly", ordered, "ledger", ledger, "batch", batch, "assigned", jobs, "audit", audit);
    static final Map<String, Group> groups = new TreeMap<>();
    static final AtomicInteger toOld = new AtomicInteger(), toNew = new AtomicInteger(), repeats = new AtomicInteger();
    static volatile boolean stalled, ledgerUndecided;

    static class Stream {
        final String name;
        /** The number of keys whose messages must stay in order. */
        final int keys;
        final AtomicInteger next = new AtomicInteger();
        final AtomicInteger acknowledged = new AtomicInteger();
        final Semaphore running = new Semaphore(SENDERS, true);
        final Set<Integer> transactional = ConcurrentHashMap.newKeySet(), delayed = ConcurrentHashMap.newKeySet();
        /** The number of queues on the old brokers, and the queues of the new ones that have had a message. */
        int queues;
        final Set<MessageQueue> newQueues = ConcurrentHashMap.newKeySet();

        Stream(String name, int keys) {
            this.name = name;
            this.keys = keys;
        }

        String id(int number) { return name + "/" + number; }

        void declare() { Journal.write("producer", name, topic(this)); }
    }

    static class Group {
        final String name;
        final Stream stream;
        final Set<Integer> seen = ConcurrentHashMap.newKeySet();
        final Set<MessageQueue> assigned = ConcurrentHashMap.newKeySet();
        final Map<MessageQueue, Long> reassignedAt = new ConcurrentHashMap<>();

        Group(String name) {
            this.name = name;
            stream = streamOfGroup.getOrDefault(name, plain);
            if (stream != jobs || hasJobs) Journal.write("consumer", name, topic(stream));
        }

        void record(String result, MessageExt message, MessageQueue queue) {
            boolean isInTopic = queue != null && queue.getTopic().equals(topic(stream));
            String place = isInTopic ? Journal.place(queue.getBrokerName(), queue.getQueueId(), message.getQueueOffset()) : "-";
            Journal.write(result, name, stream.id(number(message)), place);
        }

        /** Only the client knows whether a rebalance explains a repeat. */
        void onMessage(MessageExt message, MessageQueue queue) {
            int number = number(message);
            record("consumed", message, queue);
            if (seen.add(number)) return;
            repeats.incrementAndGet();
            // These may come twice without a migration too: a slow check, a slow acknowledgement, a retry of a repeat.
            if (name.equals("pop") || stream.transactional.contains(number) || message.getReconsumeTimes() > 0) return;
            // A new assignment may begin at the last commit.
            if (name.equals("assigned")) return;
            // A broadcasting consumer drops and takes up queues only when the new brokers leave and come back.
            boolean rebalanced = name.equals("broadcast") ? !isOld(queue) : System.currentTimeMillis() - reassignedAt.getOrDefault(queue, 0L) < 60_000;
            if (!rebalanced) fault(name + " got " + number + " twice without a rebalance of " + queue);
        }
    }

    public static void main(String[] a) throws Exception {
        // Only the record may reach standard output.
        System.setOut(System.err);
        nameServer = a[0];
        suffix = a[1];
        int rate = Integer.parseInt(a[2]);
        routeMs = Integer.parseInt(a[3]);
        boolean areBoth5 = Boolean.parseBoolean(a[4]);
        hasTimers = areBoth5;
        // The lite pull consumer of client 5 sends LITE_PULL_MESSAGE, which a 4.9 broker does not have.
        hasJobs = areBoth5 || suffix.equals("4");
        List.of(plain, ordered, ledger, batch, audit).forEach(Stream::declare);
        if (hasJobs) jobs.declare();
        if (a.length > 5) signer = new AclClientRPCHook(new SessionCredentials(a[5], a[6]));
        System.setProperty("rocketmq.client.rebalance.waitInterval", "" + routeMs / 3);
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            if (thread.getName().equals("main")) Runtime.getRuntime().halt(1);
        });
        consume("push", "one");
        consume("push", "two");
        consume("orderly", "one");
        consume("ledger", "two");
        DefaultLitePullConsumer assigned = poll();
        DefaultMQPushConsumer broadcast = consume("broadcast", "two");
        Map<String, DefaultMQPushConsumer> stoppable = new HashMap<>(Map.of("nightly", consume("nightly", "three")));
        if (areBoth5) consume("pop", "one");
        TransactionMQProducer producer = producer();
        // The broadcasting consumer starts at the end of each queue, so sending waits for it.
        int queues = fetch(() -> producer.fetchPublishMessageQueues(topic(plain))).size();
        while (broadcast.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable().size() < queues) Thread.sleep(20);
        for (int i = 0; i < 10; i++) sendNext(producer, audit, false);
        for (Stream stream : withOrder) stream.queues = fetch(() -> producer.fetchPublishMessageQueues(topic(stream))).size();
        for (int i = 0; i < SENDERS; i++) new Thread(() -> sendForever(producer, plain, 0.6 * rate / SENDERS)).start();
        for (Stream stream : withOrder) new Thread(() -> sendForever(producer, stream, 0.1 * rate)).start();
        if (hasJobs) new Thread(() -> sendForever(producer, jobs, 0.1 * rate)).start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; Journal.write("note", "counts", counts())) {
            String last = line.substring(line.indexOf(' ') + 1);
            switch (line) {
                case "pause ordered" -> withOrder.forEach(stream -> stream.running.acquireUninterruptibly(SENDERS));
                case "resume ordered" -> withOrder.forEach(stream -> stream.running.release(SENDERS));
                case "begin transaction" -> {
                    ledgerUndecided = true;
                    sendNext(producer, ledger, true);
                }
                case "delay ordered" -> {
                    ordered.delayed.add(ordered.next.get());
                    sendNext(producer, ordered, false);
                }
                case "commit transaction" -> ledgerUndecided = false;
                case "stop nightly", "stop batch" -> stoppable.remove(last).shutdown();
                case "start nightly", "start batch", "start audit" -> stoppable.put(last, consume(last, "three"));
                case "assign" -> assigned.assign(fetch(() -> assigned.fetchMessageQueues(topic(jobs))));
                case "stall broadcast" -> stalled = true;
                case "resume broadcast" -> stalled = false;
                case "report" -> { }
                default -> throw new IllegalArgumentException(line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static String counts() {
        int toOrdered = withOrder.stream().mapToInt(stream -> stream.acknowledged.get()).min().getAsInt();
        return String.format("{\"old\":%s,\"new\":%s,\"ordered\":%s,\"repeats\":%s}", toOld, toNew, toOrdered, repeats);
    }

    static TransactionMQProducer producer() throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("producer-" + suffix, signer);
        configure(producer, "producer");
        producer.setRetryTimesWhenSendFailed(0);
        producer.setSendMsgTimeout(60_000);
        producer.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message message, Object argument) { return LocalTransactionState.UNKNOW; }
            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return ledgerUndecided && message.getTopic().equals(topic(ledger)) ? LocalTransactionState.UNKNOW : LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        producer.start();
        return producer;
    }

    static void sendForever(TransactionMQProducer producer, Stream stream, double rate) {
        for (long due = System.nanoTime(); ; due = Math.max(due + (long) (1e9 / rate), System.nanoTime() - 1_000_000_000L)) {
            LockSupport.parkNanos(due - System.nanoTime());
            stream.running.acquireUninterruptibly();
            sendNext(producer, stream, false);
            stream.running.release();
        }
    }

    static void sendNext(TransactionMQProducer producer, Stream stream, boolean inTransaction) {
        try {
            int number = stream.next.getAndIncrement();
            if (inTransaction || (stream == plain && number % KINDS == TRANSACTION)) stream.transactional.add(number);
            Journal.write("send", stream.name, stream.id(number), stream.keys > 0 ? "ordered " + number % stream.keys : "plain");
            SendResult sent = send(producer, stream, number);
            if (sent.getSendStatus() != SendStatus.SEND_OK) fault("send: " + sent.getSendStatus());
            Journal.write("sent", stream.name, stream.id(number));
            MessageQueue queue = sent.getMessageQueue();
            stream.acknowledged.incrementAndGet();
            (isOld(queue) ? toOld : toNew).incrementAndGet();
            if (stream.keys > 0 && !isOld(queue)) stream.newQueues.add(queue);
            if (stream.newQueues.size() > stream.queues) fault(stream.name + " has more queues than before: " + stream.newQueues.size());
        } catch (Exception e) {
            fault("send: " + e + ", " + e.getCause());
        }
    }

    static SendResult send(TransactionMQProducer producer, Stream stream, int number) throws Exception {
        Message message = new Message(topic(stream), ByteBuffer.allocate(128).putInt(number).array());
        if (stream.transactional.contains(number)) return producer.sendMessageInTransaction(message, null);
        // Both take 30 s.
        if (stream.delayed.contains(number) && hasTimers) MessageAccessor.putProperty(message, "TIMER_DELAY_MS", "30000");
        else if (stream.delayed.contains(number)) message.setDelayTimeLevel(2);
        if (stream.keys > 1) return producer.send(message, (queues, m, key) -> {
            if (queues.size() != stream.queues) fault(stream.name + " has " + queues.size() + " queues instead of " + stream.queues);
            return queues.get(number % KEYS % queues.size());
        }, null);
        if (stream != plain) return producer.send(message);
        if (number % KINDS == DELAYED) message.setDelayTimeLevel(1);
        if (number % KINDS == TIMER) MessageAccessor.putProperty(message, "TIMER_DELAY_MS", "2000");
        return producer.send(message);
    }

    /** Starts a consumer that keeps its queues until they are assigned again. */
    static DefaultLitePullConsumer poll() throws Exception {
        Group group = groups.computeIfAbsent("assigned", Group::new);
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("assigned-" + suffix, signer);
        configure(consumer, "one");
        consumer.setAutoCommitIntervalMillis(Math.max(1_000, routeMs / 12));
        consumer.start();
        consumer.assign(fetch(() -> consumer.fetchMessageQueues(topic(jobs))));
        new Thread(() -> {
            while (true) consumer.poll(500).forEach(message -> group.onMessage(message, null));
        }).start();
        return consumer;
    }

    static DefaultMQPushConsumer consume(String name, String instance) throws Exception {
        Group group = groups.computeIfAbsent(name, Group::new);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(name + "-" + suffix, signer, new AllocateMessageQueueAveragely() {
            final Map<String, List<MessageQueue>> held = new ConcurrentHashMap<>();

            public List<MessageQueue> allocate(String groupName, String id, List<MessageQueue> all, List<String> ids) {
                List<MessageQueue> now = super.allocate(groupName, id, all, ids), before = held.put(all.get(0).getTopic(), now);
                for (MessageQueue queue : now) {
                    if ((before == null || !before.contains(queue)) && !group.assigned.add(queue)) group.reassignedAt.put(queue, System.currentTimeMillis());
                }
                return now;
            }
        });
        configure(consumer, instance);
        consumer.setConsumeThreadMin(2);
        consumer.subscribe(topic(group.stream), "*");
        if (name.equals("audit")) consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        if (name.equals("broadcast")) {
            // This class also runs with the 4.9 client, which has MessageModel in another package.
            Class<?> model = DefaultMQPushConsumer.class.getMethod("getMessageModel").getReturnType();
            call(consumer, "setMessageModel", model.getField("BROADCASTING").get(null));
        }
        if (name.equals("pop")) {
            call(consumer, "setClientRebalance", false);
            call(consumer, "setPopInvisibleTime", 5_000L);
        }
        if (group.stream.keys > 0) consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            group.onMessage(messages.get(0), context.getMessageQueue());
            return ConsumeOrderlyStatus.SUCCESS;
        });
        else consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            MessageExt message = messages.get(0);
            while (name.equals("broadcast") && stalled) LockSupport.parkNanos(20_000_000);
            if (name.equals("push") && number(message) % KINDS == RETRIED && message.getReconsumeTimes() == 0) {
                group.record("failed", message, context.getMessageQueue());
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            }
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
        client.setPersistConsumerOffsetInterval(Math.max(1_000, routeMs / 12));
        client.setMqClientApiTimeout(30_000);
    }

    /** Repeats a query for queues, whose fixed timeout is too short for a busy machine. */
    static <T> T fetch(Callable<T> query) throws Exception {
        for (int attempt = 1; ; attempt++) {
            try {
                return query.call();
            } catch (Exception e) {
                if (attempt == 20) throw e;
            }
        }
    }

    /** Calls a setter that not all versions have. */
    static void call(Object target, String name, Object value) throws Exception {
        Method setter = Arrays.stream(target.getClass().getMethods()).filter(method -> method.getName().equals(name)).findAny().get();
        setter.invoke(target, value);
    }

    static void fault(String what) { Journal.write("violation", what); }
    static String topic(Stream stream) { return stream.name + "-" + suffix; }
    static int number(Message message) { return ByteBuffer.wrap(message.getBody()).getInt(); }
    static boolean isOld(MessageQueue queue) { return queue.getBrokerName().startsWith("broker-"); }
}
