package org.apache.rocketmq.test.base;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.common.BrokerConfig;
import org.apache.rocketmq.common.attribute.CQType;
import org.apache.rocketmq.common.attribute.TopicMessageType;
import org.apache.rocketmq.namesrv.NamesrvController;
import org.apache.rocketmq.remoting.netty.NettyClientConfig;
import org.apache.rocketmq.remoting.netty.NettyServerConfig;
import org.apache.rocketmq.remoting.protocol.body.ClusterInfo;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import org.apache.rocketmq.test.client.rmq.RMQAsyncSendProducer;
import org.apache.rocketmq.test.client.rmq.RMQNormalConsumer;
import org.apache.rocketmq.test.client.rmq.RMQNormalProducer;
import org.apache.rocketmq.test.client.rmq.RMQTransactionalProducer;
import org.apache.rocketmq.test.factory.ConsumerFactory;
import org.apache.rocketmq.test.listener.AbstractListener;
import org.apache.rocketmq.test.util.MQRandomUtils;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Takes the place of the class of this name in the published tests jar, which starts a name server and three brokers
 * in this process. This one finds them outside: -Dt.namesrv=HOST:PORT, -Dt.cluster=NAME, exactly three masters.
 * Names and types of the members are those that the tests were linked against; everything else is our own.
 */
public class BaseConf {
    public static final String NAMESRV_ADDR = System.getProperty("t.namesrv", "127.0.0.1:9876");
    protected static final String CLUSTER_NAME = System.getProperty("t.cluster", "DefaultCluster");
    protected static final String BROKER1_NAME;
    protected static final String BROKER2_NAME;
    protected static final String BROKER3_NAME;
    // These four were inlined into the tests when they were compiled; changing them here has no effect there.
    protected static final int BROKER_NUM = 3;
    protected static final int WAIT_TIME = 5;
    protected static final int CONSUME_TIME = 120000;
    protected static final int QUEUE_NUMBERS = 8;

    protected static NamesrvController namesrvController;
    protected static BrokerController brokerController1;
    protected static BrokerController brokerController2;
    protected static BrokerController brokerController3;
    protected static List<BrokerController> brokerControllerList;
    protected static Map<String, BrokerController> brokerControllerMap = new LinkedHashMap<>();
    protected static List<Object> mqClients = new ArrayList<>();
    protected static boolean debug;

    private static final DefaultMQAdminExt ADMIN = new DefaultMQAdminExt(60000);
    private static final Map<String, String> MASTERS = new TreeMap<>();

    static {
        ADMIN.setNamesrvAddr(NAMESRV_ADDR);
        ADMIN.setInstanceName("outside");
        checked(() -> {
            ADMIN.start();
            ClusterInfo info = ADMIN.examineBrokerClusterInfo();
            Set<String> names = info.getClusterAddrTable().get(CLUSTER_NAME);
            if (names == null) {
                throw new IllegalStateException("no cluster " + CLUSTER_NAME + " at " + NAMESRV_ADDR);
            }
            for (String name : names) {
                String master = info.getBrokerAddrTable().get(name).getBrokerAddrs().get(0L);
                if (master != null) {
                    MASTERS.put(name, master);
                }
            }
            return null;
        });
        System.err.println("outside cluster " + CLUSTER_NAME + " at " + NAMESRV_ADDR + ": " + MASTERS);
        if (MASTERS.size() != BROKER_NUM) {
            throw new IllegalStateException("the tests need exactly 3 masters");
        }
        String[] names = MASTERS.keySet().toArray(new String[0]);
        BROKER1_NAME = names[0];
        BROKER2_NAME = names[1];
        BROKER3_NAME = names[2];
        for (String name : names) {
            brokerControllerMap.put(name, new OutsideBroker(name, MASTERS.get(name)));
        }
        brokerController1 = brokerControllerMap.get(BROKER1_NAME);
        brokerController2 = brokerControllerMap.get(BROKER2_NAME);
        brokerController3 = brokerControllerMap.get(BROKER3_NAME);
        brokerControllerList = Arrays.asList(brokerController1, brokerController2, brokerController3);
        IntegrationTestBase.initMQAdmin(NAMESRV_ADDR);
    }

    public BaseConf() {
        waitBrokerRegistered(NAMESRV_ADDR, CLUSTER_NAME, BROKER_NUM);
    }

    /** A broker that runs elsewhere. It is never started; only its address and its configuration are of use. */
    private static class OutsideBroker extends BrokerController {
        private final String address;

        OutsideBroker(String name, String address) {
            super(new OutsideConfig(name, address), new NettyServerConfig(), new NettyClientConfig(), store(name));
            this.address = address;
        }

        private static MessageStoreConfig store(String name) {
            MessageStoreConfig config = new MessageStoreConfig();
            String dir = System.getProperty("user.home") + "/outside/" + name;
            config.setStorePathRootDir(dir);
            config.setStorePathCommitLog(dir + "/commitlog");
            return config;
        }

        @Override
        public String getBrokerAddr() {
            return address;
        }
    }

    /** Passes on what the tests set. Some setters are absent in older versions, so there is no @Override. */
    private static class OutsideConfig extends BrokerConfig {
        private String address;

        OutsideConfig(String name, String address) {
            setBrokerClusterName(CLUSTER_NAME);
            setBrokerName(name);
            setNamesrvAddr(NAMESRV_ADDR);
            this.address = address;
        }

        private void update(String key, Object value) {
            Properties properties = new Properties();
            properties.setProperty(key, String.valueOf(value));
            checked(() -> {
                try {
                    ADMIN.updateBrokerConfig(address, properties);
                } catch (MQBrokerException e) {
                    // Most of these tune parts of the Java broker. The test must then pass without the setting.
                    System.err.println("setting refused: " + key);
                }
                return null;
            });
        }

        public void setEnablePopBufferMerge(boolean value) {
            update("enablePopBufferMerge", value);
        }

        public void setEnableNotifyAfterPopOrderLockRelease(boolean value) {
            update("enableNotifyAfterPopOrderLockRelease", value);
        }

        public void setUseSeparateRetryQueue(boolean value) {
            update("useSeparateRetryQueue", value);
        }

        public void setPopConsumerKVServiceEnable(boolean value) {
            update("popConsumerKVServiceEnable", value);
        }

        public void setPopFromRetryProbabilityForPriority(int value) {
            update("popFromRetryProbabilityForPriority", value);
        }

        public void setPriorityOrderAsc(boolean value) {
            update("priorityOrderAsc", value);
        }
    }

    private static <T> T checked(Callable<T> action) {
        try {
            return action.call();
        } catch (RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    private static <T> T own(T client) {
        mqClients.add(client);
        return client;
    }

    /** The brokers register the topic named like the cluster when they start. */
    public static void waitBrokerRegistered(String namesrv, String cluster, int brokers) {
        List<BrokerData> found = null;
        for (long end = System.currentTimeMillis() + 30000; System.currentTimeMillis() < end; ) {
            try {
                found = ADMIN.examineTopicRouteInfo(cluster).getBrokerDatas();
                if (found.size() == brokers) {
                    return;
                }
                Thread.sleep(200);
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            } catch (Exception e) {
                found = null;
            }
        }
        throw new AssertionError("route of topic " + cluster + " does not show " + brokers + " brokers: " + found);
    }

    public boolean awaitDispatchMs(long limit) throws Exception {
        for (long end = System.currentTimeMillis() + limit; System.currentTimeMillis() < end; Thread.sleep(100)) {
            long behind = 0;
            for (String master : MASTERS.values()) {
                behind += Long.parseLong(ADMIN.fetchBrokerRuntimeStats(master).getTable().get("dispatchBehindBytes"));
            }
            if (behind == 0) {
                return true;
            }
        }
        return false;
    }

    public static Set<String> getBrokers() {
        return new HashSet<>(MASTERS.keySet());
    }

    public static String initTopic() {
        return initTopicWithName(MQRandomUtils.getRandomTopic());
    }

    public static String initTopic(TopicMessageType type) {
        return initTopicWithName(MQRandomUtils.getRandomTopic(), type);
    }

    public static String initTopicWithName(String topic) {
        return initTopicOnSampleTopicBroker(topic, CLUSTER_NAME);
    }

    public static String initTopicWithName(String topic, TopicMessageType type) {
        return initTopicOnSampleTopicBroker(topic, CLUSTER_NAME, type);
    }

    public static String initTopicOnSampleTopicBroker(String sample) {
        return initTopicOnSampleTopicBroker(MQRandomUtils.getRandomTopic(), sample);
    }

    public static String initTopicOnSampleTopicBroker(String sample, TopicMessageType type) {
        return initTopicOnSampleTopicBroker(MQRandomUtils.getRandomTopic(), sample, type);
    }

    public static String initTopicOnSampleTopicBroker(String topic, String sample) {
        IntegrationTestBase.initTopic(topic, NAMESRV_ADDR, sample, CQType.SimpleCQ);
        return topic;
    }

    public static String initTopicOnSampleTopicBroker(String topic, String sample, TopicMessageType type) {
        IntegrationTestBase.initTopic(topic, NAMESRV_ADDR, sample, type);
        return topic;
    }

    public static String initConsumerGroup() {
        return initConsumerGroup(MQRandomUtils.getRandomConsumerGroup());
    }

    public static String initConsumerGroup(String group) {
        SubscriptionGroupConfig config = new SubscriptionGroupConfig();
        config.setGroupName(group);
        return initConsumerGroup(config);
    }

    public static String initConsumerGroup(SubscriptionGroupConfig config) {
        for (String master : MASTERS.values()) {
            checked(() -> {
                ADMIN.createAndUpdateSubscriptionGroupConfig(master, config);
                return null;
            });
        }
        return config.getGroupName();
    }

    public static DefaultMQAdminExt getAdmin(String namesrv) {
        DefaultMQAdminExt admin = new DefaultMQAdminExt(3000);
        admin.setNamesrvAddr(namesrv);
        admin.setPollNameServerInterval(100);
        return own(admin);
    }

    public static RMQNormalProducer getProducer(String namesrv, String topic) {
        return getProducer(namesrv, topic, false);
    }

    public static RMQNormalProducer getProducer(String namesrv, String topic, boolean tls) {
        return own(new RMQNormalProducer(namesrv, topic, tls));
    }

    public static RMQNormalProducer getProducer(String namesrv, String topic, String group, String instance) {
        return own(new RMQNormalProducer(namesrv, topic, group, instance));
    }

    public static RMQTransactionalProducer getTransactionalProducer(String namesrv, String topic,
        TransactionListener listener) {
        return own(new RMQTransactionalProducer(namesrv, topic, false, listener));
    }

    public static RMQAsyncSendProducer getAsyncProducer(String namesrv, String topic) {
        return own(new RMQAsyncSendProducer(namesrv, topic));
    }

    public static RMQNormalConsumer getConsumer(String namesrv, String topic, String tags, AbstractListener listener) {
        return getConsumer(namesrv, topic, tags, listener, false);
    }

    public static RMQNormalConsumer getConsumer(String namesrv, String topic, String tags, AbstractListener listener,
        boolean tls) {
        return getConsumer(namesrv, initConsumerGroup(), topic, tags, listener, tls);
    }

    public static RMQNormalConsumer getConsumer(String namesrv, String group, String topic, String tags,
        AbstractListener listener) {
        return getConsumer(namesrv, group, topic, tags, listener, false);
    }

    public static RMQNormalConsumer getConsumer(String namesrv, String group, String topic, String tags,
        AbstractListener listener, boolean tls) {
        return own(ConsumerFactory.getRMQNormalConsumer(namesrv, group, topic, tags, listener, tls));
    }

    public static void shutdown() {
        List<Object> clients = new ArrayList<>(mqClients);
        mqClients.clear();
        shutdown(clients);
    }

    /** Beside the next test, because a client may take seconds to stop. */
    public static void shutdown(List<Object> clients) {
        for (Object client : clients) {
            Thread thread = new Thread(() -> checked(() -> client.getClass().getMethod("shutdown").invoke(client)));
            thread.setDaemon(true);
            thread.start();
        }
    }
}
