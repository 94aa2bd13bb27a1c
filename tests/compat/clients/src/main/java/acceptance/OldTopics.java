package acceptance;

import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageQueue;

/** Where a topic's second consumer group starts. With `newTopicMillis=0`, it does not count as one of the first. */
final class OldTopics {
    private OldTopics() {
    }

    static void register(Registry r) {
        r.add("old-topics", "lite-pull-from-the-end", e -> litePull(e, ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET, 10));
        r.add("old-topics", "lite-pull-from-the-first", e -> litePull(e, ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET, 0));
    }

    /** Sends messages after the consumer's first heartbeat, and before it has asked where its queues end. */
    static void litePull(Env e, ConsumeFromWhere from, int first) throws Exception {
        String t = e.topic(2);
        DefaultMQProducer p = e.producer();
        e.send(p, t, "T", "m", 0, 10);
        Sink established = new Sink();
        e.push(e.group(), t, "*", established);
        established.exactly(Env.numbered("m", 0, 10), 60000, 0, "the first group");

        CountDownLatch registered = new CountDownLatch(1);
        CountDownLatch sent = new CountDownLatch(1);
        DefaultLitePullConsumer c = e.lite(e.group());
        c.setConsumeFromWhere(from);
        c.setAllocateMessageQueueStrategy(new AllocateMessageQueueAveragely() {
            @Override
            public List<MessageQueue> allocate(String group, String client, List<MessageQueue> queues, List<String> clients) {
                registered.countDown();
                try {
                    sent.await();
                } catch (InterruptedException x) {
                    Thread.currentThread().interrupt();
                }
                return super.allocate(group, client, queues, clients);
            }
        });
        c.subscribe(t, "*");
        c.start();

        try {
            Env.ok(registered.await(Timing.deadline(60000), TimeUnit.MILLISECONDS), "the consumer has not rebalanced");
            e.send(p, t, "T", "m", 10, 20);
        } finally {
            sent.countDown();
        }
        Env.sameSet(Env.numbered("m", first, 20), Features.poll(c, 20 - first), "messages since the start");
    }
}
