package ledger;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.remoting.protocol.subscription.CustomizedRetryPolicy;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** What happens before the first message that counts. */
final class Setup {
    /** The start of the body of a message that only shows that a queue is being read. */
    static final String PROBE = "probe/";
    private static final int READ_AND_WRITE = 6;
    private static final long ADMIN_TIMEOUT_MS = 30_000;
    private static final long PLAIN_TOPIC_TIMEOUT_MS = 10_000;

    private Setup() { }

    static void createTopicsAndGroups(Addresses addresses, Collection<ConsumerGroup> groups, int queues) throws Exception {
        DefaultMQAdminExt admin = new DefaultMQAdminExt(Login.ADMINISTRATOR.remoting(), ADMIN_TIMEOUT_MS);
        admin.setNamesrvAddr(addresses.nameServers());
        admin.start();

        Collection<BrokerData> brokers = admin.examineBrokerClusterInfo().getBrokerAddrTable().values();
        for (BrokerData broker : brokers) {
            String master = broker.getBrokerAddrs().get(0L);
            for (Topic topic : Topic.SHARED) {
                admin.createAndUpdateTopicConfig(master, config(topic, queues));
            }
            for (ConsumerGroup group : groups) {
                admin.createAndUpdateSubscriptionGroupConfig(master, config(group));
            }
        }

        for (Topic topic : Topic.SHARED) {
            while (Tasks.retry("setup", () -> admin.examineTopicRouteInfo(topic.title())).getQueueDatas().size() < brokers.size()) {
                Thread.sleep(100);
            }
        }
        admin.shutdown();
    }

    /**
     * Creates a topic without attributes, and leaves its groups to the brokers. It asks each name server in turn: one may be
     * unreachable for a moment after the cluster is ready, and a client that starts does not go on to the next.
     */
    static void createPlainTopic(Addresses addresses, Topic topic, int queues) throws Exception {
        TopicConfig config = new TopicConfig(topic.title(), queues, queues, READ_AND_WRITE);
        for (String nameServer : addresses.nameServers().split(";")) {
            DefaultMQAdminExt admin = new DefaultMQAdminExt(Login.ADMINISTRATOR.remoting(), PLAIN_TOPIC_TIMEOUT_MS);
            admin.setNamesrvAddr(nameServer);
            admin.start();

            while (!Tasks.retry("setup", () -> createOnMasters(admin, config))) {
                Thread.sleep(200);
            }
            admin.shutdown();
        }
    }

    /** Returns whether the topic's route has every broker group. */
    private static boolean createOnMasters(DefaultMQAdminExt admin, TopicConfig config) throws Exception {
        Collection<BrokerData> brokers = admin.examineBrokerClusterInfo().getBrokerAddrTable().values();
        for (BrokerData broker : brokers) {
            admin.createAndUpdateTopicConfig(broker.getBrokerAddrs().get(0L), config);
        }
        return admin.examineTopicRouteInfo(config.getTopicName()).getQueueDatas().size() >= brokers.size();
    }

    /** Waits until every group has read from every queue, because a new group may skip what was sent before it started. */
    static void awaitConsumers(Addresses addresses, Collection<ConsumerGroup> groups) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("probes", Login.APPLICATION.remoting());
        producer.setNamesrvAddr(addresses.nameServers());
        producer.start();

        while (Tasks.retry("setup", () -> sendMissingProbes(producer, groups)) > 0) {
            Thread.sleep(1_000);
        }
        producer.shutdown();
    }

    private static int sendMissingProbes(DefaultMQProducer producer, Collection<ConsumerGroup> groups) throws Exception {
        int sent = 0;
        for (Topic topic : Topic.SHARED) {
            List<ConsumerGroup> readers = groups.stream().filter(group -> group.topic == topic).toList();
            for (MessageQueue queue : producer.fetchPublishMessageQueues(topic.title())) {
                String probe = PROBE + queue.getBrokerName() + "/" + queue.getQueueId();
                if (!readers.stream().allMatch(group -> group.hasReceived(probe))) {
                    producer.send(new Message(topic.title(), probe.getBytes(StandardCharsets.UTF_8)), queue);
                    sent++;
                }
            }
        }
        return sent;
    }

    private static TopicConfig config(Topic topic, int queues) {
        TopicConfig config = new TopicConfig(topic.title(), queues, queues, READ_AND_WRITE);
        config.setAttributes(Map.of("+message.type", topic.messageType()));
        return config;
    }

    private static SubscriptionGroupConfig config(ConsumerGroup group) {
        long[] delaysMs = new long[ConsumerGroup.RETRIES + 1];
        Arrays.fill(delaysMs, group.retryDelay().toMillis());

        SubscriptionGroupConfig config = new SubscriptionGroupConfig();
        config.setGroupName(group.name);
        config.setConsumeMessageOrderly(group.isOrderly());
        config.setRetryMaxTimes(ConsumerGroup.RETRIES);
        config.getGroupRetryPolicy().setCustomizedRetryPolicy(new CustomizedRetryPolicy(delaysMs));
        return config;
    }
}
