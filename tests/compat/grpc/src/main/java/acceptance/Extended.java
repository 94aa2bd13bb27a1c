package acceptance;

import static acceptance.Env.eq;
import static acceptance.Env.message;
import static acceptance.Env.ok;
import static acceptance.Env.take;
import static acceptance.Env.texts;
import static acceptance.Env.until;

import apache.rocketmq.v2.Code;
import apache.rocketmq.v2.EndTransactionRequest;
import apache.rocketmq.v2.MessageType;
import apache.rocketmq.v2.SendMessageRequest;
import apache.rocketmq.v2.TelemetryCommand;
import apache.rocketmq.v2.TransactionResolution;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.common.message.MessageClientExt;
import org.apache.rocketmq.remoting.protocol.body.CMResult;
import org.apache.rocketmq.remoting.protocol.body.Connection;
import org.apache.rocketmq.shaded.com.google.protobuf.util.Durations;
import org.apache.rocketmq.shaded.io.grpc.Context;

/** What a cluster of Apache RocketMQ 5.3.3 does not offer. */
final class Extended {
    private Extended() {
    }

    static void register(Registry r) {
        r.add("clients-listed", Extended::listed);
        // The SDK has 5 s for a stack trace of all threads, including those of other checks.
        r.add("clients-asked", Extended::asked).alone();
        r.add("priority-order", Extended::priority);
        r.add("receive-cancelled", Extended::cancelled);
        r.add("receive-many", Extended::many);
        r.add("lite", Extended::lite).alone();
        r.add("tx-undeclared", Extended::undeclared);
        Closing.register(r);
    }

    /** The stream is opened after the send, so its proxy knows as little as if the send had used another proxy. */
    private static void undeclared(Env e) throws Exception {
        String topic = e.topic("TRANSACTION");
        var consumer = e.simple(e.group(), topic);
        Raw raw = e.raw();
        var half = Raw.message(topic, MessageType.TRANSACTION, "orphan");
        String id = half.getSystemProperties().getMessageId();
        var sent = raw.call().withCompression("gzip").sendMessage(SendMessageRequest.newBuilder().addMessages(half).build());
        Raw.status(Code.OK, sent.getStatus(), "send with gzip");
        eq(id, sent.getEntries(0).getTransactionId(), "transaction id of the receipt");
        var session = e.closing(raw.new Session());
        session.agree(raw.producer(e.topic("NORMAL")));
        Object command = session.arrived.poll(90, TimeUnit.SECONDS);
        ok(command instanceof TelemetryCommand, "expected a transaction check, got " + command);
        var checked = ((TelemetryCommand) command).getRecoverOrphanedTransactionCommand().getMessage();
        eq(id, checked.getUserPropertiesMap().get("__transactionId__"), "transaction id of the checked message");
        var end = EndTransactionRequest.newBuilder().setTopic(Raw.name(topic)).setMessageId(id).setTransactionId(id)
            .setResolution(TransactionResolution.COMMIT).build();
        Raw.status(Code.OK, raw.call().endTransaction(end).getStatus(), "commit");
        Raw.status(Code.INVALID_TRANSACTION_ID, raw.call().endTransaction(end).getStatus(), "second commit");
        var properties = take(consumer, 1, 60000).get(0).getProperties();
        eq(Set.of("__transactionId__", "TRANSACTION_CHECK_TIMES"), properties.keySet(), "properties");
        eq(id, properties.get("__transactionId__"), "transaction id of the message");
    }

    /** Waits for every master, because they learn of a client at different times and the admin API asks any one. */
    private static Set<Connection> members(Env e, String topic, String group, int count) throws Exception {
        var admin = e.target.admin();
        for (var broker : admin.examineTopicRouteInfo(topic).getBrokerDatas()) {
            until(60000, count + " members at " + broker.getBrokerName(),
                () -> admin.examineConsumerConnectionInfo(group, broker.selectBrokerAddr()).getConnectionSet().size() == count);
        }
        // Without an address, the admin API needs the route of the group's retry topic.
        until(60000, count + " members", () -> admin.examineConsumerConnectionInfo(group).getConnectionSet().size() == count);
        return admin.examineConsumerConnectionInfo(group).getConnectionSet();
    }

    /** Administration sees gRPC clients; a consumer that pulls in the same group leaves no queue to them. */
    private static void listed(Env e) throws Exception {
        String topic = e.topic("NORMAL");
        String group = e.group();
        e.producer(topic);
        var first = e.simple(group, Map.of(topic, new FilterExpression("A")), Env.POLL);
        e.simple(group, Map.of(topic, new FilterExpression("A")), Env.POLL);
        eq("JAVA", members(e, topic, group, 2).iterator().next().getLanguage().name(), "language");
        var admin = e.target.admin();
        eq("A", admin.examineConsumerConnectionInfo(group).getSubscriptionTable().get(topic).getSubString(), "filter");
        eq(Set.of(group), admin.queryTopicConsumeByWho(topic).getGroupList(), "groups of the topic");
        // The producer may use another proxy than the consumers, and each proxy registers its clients on its own schedule.
        until(60000, "1 producer", () -> admin.examineProducerConnectionInfo(topic, topic).getConnectionSet().size() == 1);
        first.close();
        members(e, topic, group, 1);

        DefaultLitePullConsumer pulling = new DefaultLitePullConsumer(group);
        pulling.setNamesrvAddr(e.target.namesrv);
        pulling.subscribe(topic, "A");
        pulling.start();
        e.closing(pulling::shutdown);
        int queues = pulling.fetchMessageQueues(topic).size();
        until(60000, "all queues at the pulling consumer", () -> pulling.assignment().size() == queues);
        members(e, topic, group, 2);
    }

    private static void asked(Env e) throws Exception {
        String topic = e.topic("NORMAL");
        String group = e.group();
        Sink sink = new Sink();
        e.push(group, topic, sink);
        e.producer(topic).send(message(topic, "twice").setKeys("k").build());
        sink.await(1, 60000);
        String id = members(e, topic, group, 1).iterator().next().getClientId();
        var admin = e.target.admin();
        var info = admin.getConsumerRunningInfo(group, id, true);
        eq(topic, info.getSubscriptionSet().first().getTopic(), "subscription");
        ok(info.getJstack().contains("check-clients-asked"), "the stack trace lacks this thread: " + Env.cut(info.getJstack()));
        var stored = (MessageClientExt) admin.queryMessage(topic, "k", 1, 0, Long.MAX_VALUE).getMessageList().get(0);
        eq(CMResult.CR_SUCCESS, admin.consumeMessageDirectly(group, id, topic, stored.getOffsetMsgId()).getConsumeResult(), "result");
        eq(List.of("twice", "twice"), sink.texts(), "deliveries");
    }

    /** For a cluster with access control, where the user app may use the topic and the group Mine, and not the topic Other. */
    static void signed(Env e) throws Exception {
        var settings = e.settings().enableSsl(true);
        var producers = Env.SDK.newProducerBuilder().setTopics("Mine");
        Env.refused(40100, "no credentials", () -> producers.setClientConfiguration(settings.build()).build());
        settings.setCredentialProvider(new StaticSessionCredentialsProvider("app", "wrong"));
        Env.refused(40100, "a wrong password", () -> producers.setClientConfiguration(settings.build()).build());
        settings.setCredentialProvider(new StaticSessionCredentialsProvider("app", System.getenv("APP_PASSWORD")));
        Producer p = e.closing(producers.setClientConfiguration(settings.build()).build());
        Env.refused(40100, "another topic", () -> p.send(Env.plain("Other", "x")));
        p.send(Env.plain("Mine", "signed"));
        var consumer = e.closing(Env.SDK.newSimpleConsumerBuilder().setClientConfiguration(settings.build()).setConsumerGroup("Mine")
            .setAwaitDuration(Env.POLL).setSubscriptionExpressions(Map.of("Mine", FilterExpression.SUB_ALL)).build());
        eq(List.of("signed"), texts(take(consumer, 1, 60000)), "messages");
        twiceTheQuota(e, settings.build());
    }

    /** Four threads offer twice the user's quota. The rate has no lower bound, because a busy machine is slower. */
    private static void twiceTheQuota(Env e, ClientConfiguration signed) throws Exception {
        var defaults = ClientConfiguration.newBuilder().setEndpoints(signed.getEndpoints()).setCredentialProvider(signed.getCredentialsProvider().get());
        Producer p = e.closing(Env.SDK.newProducerBuilder().setTopics("Mine").setClientConfiguration(defaults.build()).build());
        int quota = Integer.parseInt(System.getenv("APP_QUOTA")), perSecond = 20, count = 10 * perSecond;
        var message = Env.plain("Mine", "x".repeat(quota / perSecond));
        var threads = Executors.newScheduledThreadPool(4);
        long begun = System.nanoTime();
        var sends = IntStream.range(0, count).mapToObj(i -> threads.schedule(() -> p.send(message), i * 500L / perSecond, TimeUnit.MILLISECONDS)).toList();
        threads.shutdown();
        for (var send : sends) {
            send.get();
        }
        double seconds = (System.nanoTime() - begun) / 1e9, percent = 100.0 * count / perSecond / seconds;
        e.note = String.format("%.1f %% of the quota over %.1f s", percent, seconds);
        ok(percent <= 110, "the quota does not hold");
    }

    /** Holds for one broker group. */
    private static void priority(Env e) throws Exception {
        String topic = e.topicOnOneMaster("PRIORITY", 4);
        Producer p = e.producer(topic);
        for (int priority : new int[] {1, 3, 0, 2}) {
            p.send(message(topic, "p" + priority).setPriority(priority).build());
        }
        eq(List.of("p3", "p2", "p1", "p0"), texts(take(e.simple(e.group(), topic), 4, 60000)), "order");
    }

    /** Starts a receive that would hide its message for longer than any check waits, and ignores the response. */
    private static void startReceive(Raw raw, String topic, String group) {
        raw.call(raw.clientId, 60).receiveMessage(Protocol.request(raw, topic, group).setInvisibleDuration(Durations.fromHours(1))
            .setLongPollingTimeout(Durations.fromSeconds(20)).build());
    }

    /** Fails behind a load balancer that does not pass cancellations on. */
    private static void cancelled(Env e) throws Exception {
        String topic = e.topic("NORMAL", 1);
        String group = e.group();
        Raw raw = e.raw();
        Protocol.introduce(raw, group);
        try (var context = Context.current().withCancellation()) {
            context.run(() -> startReceive(raw, topic, group));
            Thread.sleep(3000);
        }
        Thread.sleep(3000);
        Raw.status(Code.OK, raw.send(Raw.message(topic, MessageType.NORMAL, "m")).getStatus(), "send");
        eq(List.of("m"), texts(take(e.simple(group, topic), 1, 60000)), "messages");
    }

    /** Behind a load balancer with the usual limit of 100 or 128 streams, the send would wait for two long polls and time out. */
    private static void many(Env e) throws Exception {
        String topic = e.topic("NORMAL", 1);
        String other = e.topic("NORMAL", 1);
        String group = e.group();
        Raw raw = e.raw();
        Protocol.introduce(raw, group);
        for (int i = 0; i < 300; i++) {
            startReceive(raw, topic, group);
        }
        Raw.status(Code.OK, raw.send(Raw.message(other, MessageType.NORMAL, "m")).getStatus(), "send");
        eq("m", Protocol.receive(raw, other, group, 60000).getBody().toStringUtf8(), "body");
    }

    /** A lite topic delivers nothing more until the last message is acknowledged, so the second round proves the first ack. */
    private static void lite(Env e) throws Exception {
        String topic = e.topic("LITE");
        String group = e.group(c -> c.setAttributes(Map.of("+lite.bind.topic", topic)));
        Producer p = e.producer(topic);
        Sink sink = new Sink();
        LitePushConsumer consumer;
        // A consumer whose start takes a second may never receive; see docs/develop/client-limits.md.
        for (int attempt = 1; ; attempt++) {
            long start = System.nanoTime();
            consumer = Env.SDK.newLitePushConsumerBuilder().setClientConfiguration(e.settings().build())
                .setConsumerGroup(group).bindTopic(topic).setMessageListener(sink).build();
            if (System.nanoTime() - start < 1_000_000_000L || attempt == 10) {
                break;
            }
            consumer.close();
        }
        e.closing(consumer);
        consumer.subscribeLite("mine");
        for (int round = 1; round <= 2; round++) {
            p.send(message(topic, "other").setLiteTopic("other").build());
            p.send(message(topic, "m" + round).setLiteTopic("mine").build());
            eq(Optional.of("mine"), sink.await(round, 50000).get(round - 1).message.getLiteTopic(), "lite topic");
        }
        eq(List.of("m1", "m2"), sink.texts(), "messages");
    }

    /** Receives the topic that `archive.rs` has removed from the disk. */
    static void archived(Env e) throws Exception {
        String topic = "Archived";
        String group = e.group();
        e.target.admin().resetOffsetByTimestamp(topic, group, 0, true);
        Env.sameSet(Env.numbered("m", 0, 600), texts(take(e.simple(group, topic), 600, 60000)), "messages after a reset to the start");
    }
}
