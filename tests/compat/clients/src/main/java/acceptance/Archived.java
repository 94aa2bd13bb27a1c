package acceptance;

import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageClientExt;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** Reads a topic that only the archive has. Between the groups `archive-fill` and `archive`, `archive.rs` removes it from the disk. */
final class Archived {
    private static final String TOPIC = "Archived";
    private static final int MESSAGES = 600;

    private Archived() {
    }

    static void register(Registry r) {
        r.add("archive-fill", "archive-send", Archived::send);
        r.add("archive", "archive-push", Archived::push);
        r.add("archive", "archive-lite-pull", Archived::litePull);
        r.add("archive", "archive-search", Archived::search);
    }

    static void send(Env e) throws Exception {
        e.adm().createTopic(e.masters().values().iterator().next(), TOPIC, 4, 4, 6, null);
        e.awaitRoute(TOPIC, 1);
        DefaultMQProducer p = e.producer();
        for (int i = 0; i < MESSAGES; i++) {
            Message m = new Message(TOPIC, "tag", "k" + i, Env.bytes("m" + i));
            m.putUserProperty("padding", "x".repeat(4000));
            e.sent(p.send(m), TOPIC);
        }
    }

    static void push(Env e) throws Exception {
        Sink sink = new Sink();
        e.push(e.group(), TOPIC, "*", sink);
        sink.exactly(Env.numbered("m", 0, MESSAGES), 60000, 0, "messages from the first offset");
    }

    static void litePull(Env e) throws Exception {
        DefaultLitePullConsumer c = e.lite(e.group());
        c.start();
        c.assign(c.fetchMessageQueues(TOPIC));
        List<MessageExt> got = new ArrayList<>();
        while (got.size() < MESSAGES) {
            List<MessageExt> more = c.poll(Timing.deadline(30000));
            Env.ok(!more.isEmpty(), "nothing after " + got.size() + " messages");
            got.addAll(more);
        }
        Env.sameSet(Env.numbered("m", 0, MESSAGES), Env.texts(got), "messages from the first offset");
    }

    static void search(Env e) throws Exception {
        List<MessageExt> all = e.pullAll(TOPIC, MESSAGES);
        Env.sameSet(Env.numbered("m", 0, MESSAGES), Env.texts(all), "messages from the minimum offset");
        DefaultMQPullConsumer c = e.puller();
        MessageExt m = all.get(20);
        MessageQueue q = new MessageQueue(TOPIC, m.getBrokerName(), m.getQueueId());
        MessageExt first = all.stream().filter(x -> x.getStoreTimestamp() >= m.getStoreTimestamp()).findFirst().orElseThrow();
        Env.eq(first.getQueueOffset(), c.searchOffset(q, m.getStoreTimestamp()), "offset by time");
        Env.eq(List.of(Env.text(m)), Env.texts(c.queryMessage(TOPIC, m.getKeys(), 32, 0, Long.MAX_VALUE).getMessageList()), "by key");
        Env.eq(Env.text(m), Env.text(c.viewMessage(TOPIC, m.getMsgId())), "by unique key");
        Env.eq(Env.text(m), Env.text(c.viewMessage(TOPIC, ((MessageClientExt) m).getOffsetMsgId())), "by offset id");
    }
}
