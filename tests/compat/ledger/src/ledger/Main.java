package ledger;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * An application with every kind of official Java client. It writes what they do to standard output, and judges nothing.
 * Arguments: the name servers, the proxy's endpoints, and the mean time in ms between two messages of a producer.
 * They may be followed by a time in ms and the names of {@link NamedClients}, which then start that far apart instead.
 * Or they are followed by "keys" and a {@link Topic}, for ordered producers in every language. The time is then that of one key.
 * Or they are followed by "load", for the {@link LoadClients}, or by "defaults", for the {@link DefaultClients}.
 * Each line of input is a command, and the end of input ends the record.
 *
 * <pre>
 * offline GROUP, online GROUP   closes or starts the group's consumer
 * switch GROUP                  replaces it with a consumer of the group's other SDK
 * lag GROUP [BROKER...]         keeps its consumer some seconds behind on these broker groups, and on no other
 * suspend, resume               stops or continues the pulls of the load's consumer, which stays connected
 * large BROKER                  makes the default clients send 1 MiB to a broker group
 * anonymous BROKER              makes them try to send, and to pull from a broker group, without credentials
 * start-instance NAME narrow|wide CLOCK_OFFSET_S, stop-instance NAME, refunds on|off, share-producer-group,
 * update-topic CLUSTER TOPIC READ_QUEUES WRITE_QUEUES         are for the {@link Deploys}, beside the default clients
 * event TEXT, note TEXT         are copied to the record, as is acks sync|async
 * stop                          stops the producers, and starts all consumers that are offline
 * audit                         lists the dead letters
 * </pre>
 */
public final class Main {
    private static final int QUEUES = 4;
    /** Ordered messages of one key come in bursts, so that they are in flight together. */
    private static final int BURST = 3;
    private static final long PAYMENT_INTERVAL_MS = 200;

    private final Addresses addresses;
    private final Map<String, ConsumerGroup> groups = new LinkedHashMap<>();
    private final List<Sender> senders = new ArrayList<>();
    private LoadClients load;
    private DefaultClients defaults;
    private Deploys deploys;

    private Main(Addresses addresses) {
        this.addresses = addresses;
    }

    public static void main(String[] arguments) {
        // Only the record may reach standard output.
        System.setOut(System.err);

        Tasks.runOrExit(() -> {
            Main main = new Main(new Addresses(arguments[0], arguments[1]));
            long intervalMs = Long.parseLong(arguments[2]);
            if (arguments.length == 3) {
                main.startAll(intervalMs);
            } else if (arguments[3].equals("keys")) {
                main.startKeys(intervalMs, Topic.shared(arguments[4]));
            } else if (arguments[3].equals("load")) {
                main.startLoad(intervalMs);
            } else if (arguments[3].equals("defaults")) {
                main.startDefaults(intervalMs);
            } else {
                main.startNamed(intervalMs, Long.parseLong(arguments[3]), List.of(arguments).subList(4, arguments.length));
            }

            BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                main.execute(line);
            }
            Journal.endAndExit();
        });
    }

    private void startAll(long intervalMs) throws Exception {
        RemotingConsumers remoting = new RemotingConsumers(addresses);
        GrpcConsumers grpc = new GrpcConsumers(addresses);
        add(new ConsumerGroup("push", Topic.PLAIN, remoting::push));
        add(new ConsumerGroup("orderly", Topic.ORDERED, remoting::orderly));
        add(new ConsumerGroup("lite-pull", Topic.PLAIN, remoting::litePull));
        add(new ConsumerGroup("grpc-simple", Topic.PLAIN, grpc::simple));
        add(new ConsumerGroup("grpc-push", Topic.PLAIN, grpc::push));
        add(new ConsumerGroup("grpc-fifo-simple", Topic.ORDERED, grpc::simple));
        add(new ConsumerGroup("grpc-fifo-push", Topic.ORDERED, grpc::push));
        add(new ConsumerGroup("offline-push", Topic.PLAIN, remoting::push));
        add(new ConsumerGroup("offline-grpc-simple", Topic.PLAIN, grpc::simple));
        // A group that switches back finds its stranded retries. With two, one always ends on each SDK.
        add(new ConsumerGroup("switch-from-push", Topic.PLAIN, remoting::push, grpc::push));
        add(new ConsumerGroup("switch-from-grpc", Topic.PLAIN, grpc::push, remoting::push));

        Setup.createTopicsAndGroups(addresses, groups.values(), QUEUES);
        groups.values().forEach(ConsumerGroup::goOnline);
        senders.addAll(RemotingProducers.create(addresses));
        senders.addAll(GrpcProducers.create(addresses));
        Setup.awaitConsumers(addresses, groups.values());

        Journal.write("start");
        senders.forEach(sender -> sender.start(intervalMs, BURST));
    }

    /** Without a producer, the consumers join the groups of another process, which has set up the cluster. */
    private void startNamed(long intervalMs, long apartMs, List<String> names) throws Exception {
        NamedClients clients = new NamedClients(addresses);
        names.forEach(name -> clients.consumer(name).ifPresent(this::add));
        boolean hasProducers = groups.size() < names.size();
        if (hasProducers) {
            Setup.createTopicsAndGroups(addresses, groups.values(), NamedClients.QUEUES);
        }

        for (String name : names) {
            if (groups.containsKey(name)) {
                groups.get(name).goOnline();
            } else {
                senders.add(clients.producer(name));
            }
            Thread.sleep(apartMs);
        }
        if (hasProducers) {
            Setup.awaitConsumers(addresses, groups.values());
        }

        Journal.write("start");
        senders.forEach(sender -> sender.start(intervalMs, NamedClients.BURST));
    }

    /** tests/src/application_ledger/ordered.rs expects these clients. */
    private void startKeys(long intervalMs, Topic topic) throws Exception {
        RemotingConsumers remoting = new RemotingConsumers(addresses);
        add(new ConsumerGroup("java-orderly", topic, remoting::orderly).orderly().withoutFailures());
        add(new ConsumerGroup("grpc-fifo-push", topic, new GrpcConsumers(addresses)::push).orderly().withoutFailures());
        boolean hasUnorderedClients = topic != Topic.PLAIN;
        if (hasUnorderedClients) {
            add(new ConsumerGroup("push", Topic.PLAIN, remoting::push).withoutFailures());
        }

        Setup.createTopicsAndGroups(addresses, groups.values(), QUEUES);
        groups.values().forEach(ConsumerGroup::goOnline);
        senders.add(Sender.sync("java-4", Sender.Kind.ORDERED, topic, ChildProducer.java4(addresses, topic)));
        senders.add(RemotingProducers.ordered("java-5", topic, RemotingProducers.start("java-5", addresses)));
        senders.add(Sender.sync("go", Sender.Kind.ORDERED, topic, ChildProducer.go(addresses, topic)));
        senders.add(GrpcProducers.fifo("grpc", topic, GrpcProducers.start(addresses)));
        Setup.awaitConsumers(addresses, groups.values());

        Journal.write("start");
        senders.forEach(sender -> sender.startEachKey(intervalMs));
        if (hasUnorderedClients) {
            Sender unordered = RemotingProducers.sync("sync", RemotingProducers.start("sync", addresses));
            senders.add(unordered);
            unordered.start(intervalMs / QUEUES, 1);
        }
    }

    private void startLoad(long intervalMs) throws Exception {
        Journal.buffer();
        Setup.createPlainTopic(addresses, LoadClients.TOPIC, QUEUES);
        load = new LoadClients(addresses);
        add(load.group);
        senders.add(load.sender);

        Journal.write("start");
        load.sender.startSteady(intervalMs, LoadClients.THREADS);
    }

    private void startDefaults(long intervalMs) throws Exception {
        defaults = new DefaultClients(addresses);
        defaults.groups.forEach(this::add);
        groups.values().forEach(ConsumerGroup::goOnline);
        senders.addAll(List.of(defaults.sync, defaults.async, defaults.keyed));
        Setup.awaitConsumers(addresses, groups.values());

        Journal.write("start");
        defaults.sync.start(intervalMs, 1);
        defaults.async.start(intervalMs, 1);
        defaults.keyed.startEachKey(intervalMs * Sender.KEYS);
    }

    private void add(ConsumerGroup group) {
        groups.put(group.name, group);
    }

    private void execute(String line) throws Exception {
        String[] words = line.split(" ");
        switch (words[0]) {
            case "offline" -> groups.get(words[1]).goOffline();
            case "online" -> groups.get(words[1]).goOnline();
            case "switch" -> groups.get(words[1]).switchSdk();
            case "lag" -> groups.get(words[1]).lagOn(List.of(words).subList(2, words.length));
            case "suspend" -> load.consumer.suspend();
            case "resume" -> load.consumer.resume();
            case "large" -> defaults.sendLarge(words[1]);
            case "anonymous" -> defaults.tryWithoutCredentials(words[1]);
            case "start-instance" -> deploys().start(words[1], words[2], Integer.parseInt(words[3]));
            case "stop-instance" -> deploys().stop(words[1]);
            case "refunds" -> Deploys.sendRefunds(words[1].equals("on"));
            case "update-topic" -> deploys().updateTopic(words[1], words[2], words[3], words[4]);
            case "share-producer-group" -> {
                Sender payments = deploys().shareProducerGroup();
                senders.add(payments);
                payments.start(PAYMENT_INTERVAL_MS, 1);
            }
            case "event", "note", "acks" -> Journal.write(line);
            case "stop" -> stop();
            case "audit" -> audit();
            default -> throw new IllegalArgumentException("unknown command: " + line);
        }
    }

    /** Its consumer groups enter the record when it is created. */
    private Deploys deploys() {
        if (deploys == null) {
            deploys = new Deploys(addresses);
        }
        return deploys;
    }

    /** The default clients have no administrator and fail no message, so a dead letter of theirs counts as undelivered. */
    private void audit() throws Exception {
        if (defaults == null) {
            DeadLetters.audit(addresses, groups.keySet());
        } else {
            Journal.write("audited");
        }
    }

    private void stop() throws InterruptedException {
        Journal.write("stop");
        groups.values().forEach(ConsumerGroup::goOnline);

        senders.forEach(Sender::stop);
        for (Sender sender : senders) {
            sender.awaitResults();
        }
    }
}
