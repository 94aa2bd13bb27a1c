package acceptance;

import java.util.Map;
import java.util.TreeMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.common.message.MessageQueue;

/** The commands of mqadmin, judged by their output and their effect. One check per command; for the variables see {@link Tool}. */
final class Mqadmin {
    private interface Body {
        void run(Tool t) throws Exception;
    }

    private final Registry registry;
    private final String group;

    private Mqadmin(Registry registry, String group) {
        this.registry = registry;
        this.group = group;
    }

    static void register(Registry r) {
        Mqadmin all = new Mqadmin(r, "mqadmin");
        all.topics();
        all.groups();
        all.messages();
        all.offsets();
        all.brokers();
        all.nameServers();
        all.lacking();
        all.accessControl();
        new Mqadmin(r, "mqadmin-controller").controllers();
    }

    private void check(String name, Body body) {
        registry.add(group, name, e -> body.run(Tool.of(e))).alone();
    }

    /** A command that changes nothing. */
    private void shows(String line, String... patterns) {
        check(line.split(" ")[0], t -> t.shows(line, patterns));
    }

    private void topics() {
        check("updateTopic", t -> {
            String text = t.prints("updateTopic -c $C -t $NEW -r 3 -w 2 -a +message.type=FIFO -o true");
            Env.eq(t.env.masters().size(), t.count(text, "create topic to .* success"), "masters");
            t.shows("topicRoute -t $NEW -l", "$BN .* 3 2 6$");
            Env.eq("{message.type=FIFO}", attributes(t), "attributes");
            t.prints("updateOrderConf -m get -t $NEW", "$BN:2");
            t.prints("updateTopic -c nowhere -t $NEW", "Make sure the specified clusterName exists");
        });
        check("updateTopicList", t -> {
            t.write("$D/topics", "[{\"topicName\":\"$NEW\",\"readQueueNums\":5,\"writeQueueNums\":5,\"attributes\":{\"+message.type\":\"DELAY\"}}]");
            t.prints("updateTopicList -b $B -f $D/topics", "to $B success");
            t.shows("topicRoute -t $NEW -l", "$BN .* 5 5 6$");
            Env.eq("{message.type=DELAY}", attributes(t), "attributes");
        });
        check("deleteTopic", t -> {
            newTopic(t);
            t.prints("deleteTopic -c $C -t $NEW", "from cluster \\[$C] success", "from NameServer success");
            Env.refused(17, "No topic", "the deleted topic", () -> attributes(t));
            Tool.eventually(() -> t.fails("topicRoute -t $NEW", "CODE: 17"));
        });
        check("updateTopicPerm", t -> {
            newTopic(t);
            t.prints("updateTopicPerm -b $B -t $NEW -p 4", "update topic perm from 6 to 4 in $B success");
            t.shows("topicRoute -t $NEW -l", "$BN .* 1 1 4$");
            t.fails("sendMessage -t $NEW -p no", "No route info|CODE: 16");
        });
        shows("topicRoute -t $T", "\"brokerDatas\"", "\"$B\"", "\"readQueueNums\":1");
        shows("topicStatus -t $T", "^$BN 0 0 10 \\d{4}-");
        shows("topicClusterList -t $T", "^$C$");
        shows("topicList -c", "^$C $T $G$");
        shows("allocateMQ -t $T -i one,two", "\"one\":\\[\\{\"brokerName\":\"$BN\"");
    }

    private void groups() {
        check("updateSubGroup", t -> {
            t.prints("updateSubGroup -c $C -g $NEW -s true -m true -d false -r 5 -o true", "create subscription group to $B success");
            t.shows("getConsumerConfig -g $NEW", "retryMaxTimes ?= 5", "consumeBroadcastEnable ?= false", "consumeMessageOrderly ?= true");
        });
        check("updateSubGroupList", t -> {
            t.write("$D/groups", "[{\"groupName\":\"$NEW\",\"retryMaxTimes\":7}]");
            t.prints("updateSubGroupList -b $B -f $D/groups", "to $B success");
            t.shows("getConsumerConfig -g $NEW", "retryMaxTimes ?= 7");
        });
        check("deleteSubGroup", t -> {
            newGroupAt(t, 4);
            t.prints("deleteSubGroup -c $C -g $NEW -r true", "delete subscription group \\[$NEW] from broker \\[$B] .*success");
            Env.eq(0, t.count(t.prints("getConsumerConfig -g $NEW"), "$NEW"), "settings of the deleted group");
            Env.ok(!t.admin.queryTopicConsumeByWho(t.expand("$T")).getGroupList().contains(t.expand("$NEW")), "its offsets are still there");
        });
        shows("getConsumerConfig -g $G", "=$C:$BN=", "consumeEnable ?= true", "retryMaxTimes ?= 16");
        shows("consumerConnection -g $G", "^$CLIENT .* JAVA V5", "^$T \\*$", "CONSUME_PASSIVELY", "CLUSTERING", "CONSUME_FROM_FIRST_OFFSET");
        shows("consumerStatus -g $G -i $CLIENT", "#Consumer Offset#", "^$T $BN 0 10$");
        check("producerConnection", t -> {
            t.producer.getDefaultMQProducerImpl().getMqClientFactory().sendHeartbeatToAllBrokerWithLock();
            t.shows("producerConnection -g $PG -t $T", t.producer.buildMQClientId() + " .* JAVA V5");
        });
        shows("producer -b $B", "producer group \\($PG\\) instance : .*JAVA");
    }

    private void messages() {
        check("sendMessage", t -> {
            newTopic(t);
            t.set("SENT", t.find(t.prints("sendMessage -t $NEW -p hello -k key -c tag -b $BN -i 0"), "$BN 0 SEND_OK (\\w+)"));
            t.shows("printMsg -t $NEW", "MSGID: $SENT .*BODY: hello", "KEYS=key", "TAGS=tag");
        });
        check("checkMsgSendRT", t -> {
            newTopic(t);
            Tool.eventually(() -> Env.eq(10, t.count(t.prints("checkMsgSendRT -t $NEW -a 10 -s 128", "Avg RT"), "$BN 0 true"), "sends"));
            t.shows("topicStatus -t $NEW", "^$BN 0 0 \\d\\d ");
        });
        check("sendMsgStatus", t -> Env.eq(3, t.count(t.prints("sendMsgStatus -b $BN -c 3"), "SEND_OK"), "sends"));
        check("clusterRT", t -> t.printsAtFirst("clusterRT -a 5 -s 16 -c $C -i 1", "^$C $BN \\S+ 5 0$"));
        check("consumeMessage", t -> Env.eq(5, t.count(t.prints("consumeMessage -t $T -b $BN -i 0 -o 0 -c 5", "BODY: m-4"), "MSGID:"), "messages"));
        check("printMsg", t -> Env.eq(10, t.count(t.prints("printMsg -t $T -d true"), "MSGID: .* BODY: m-\\d"), "messages"));
        shows("printMsgByQueue -t $T -a $BN -i 0 -p true -f true", "Tag: red Count: 10");
        check("queryMsgById", t -> {
            t.shows("queryMsgById -t $T -i $OID", "OffsetID: $OID", "Topic: $T", "Queue Offset: 3", "KEYS=k3", "$G, trackType=CONSUMED");
            consumesDirectly(t, "queryMsgById -t $T -i $OID");
        });
        check("queryMsgByUniqueKey", t -> {
            t.shows("queryMsgByUniqueKey -t $T -i $ID", "Topic: $T", "Queue Offset: 3");
            consumesDirectly(t, "queryMsgByUniqueKey -t $T -i $ID");
        });
        shows("queryMsgByKey -t $T -k k3", "^$ID 0 3\\b");
        shows("queryMsgByOffset -t $T -b $BN -i 0 -o 3", "OffsetID: $OID");
        shows("queryCq -t $T -q 0 -i 3 -c 2 -b $B -g $G", "max: 10, min: 0", "idx: 4\n.*tagsCode=" + "red".hashCode(), "\"subString\":\"\\*\"");
        check("queryMsgTraceById", t -> {
            newTopic(t);
            t.set("SENT", t.find(t.prints("sendMessage -t $NEW -p traced -m true"), "SEND_OK (\\w+)"));
            DefaultMQPushConsumer c = t.env.track(new DefaultMQPushConsumer(t.expand("$NEW"), true, null));
            Admin.start(c, t.expand("$NEW"), "*", new Sink());
            t.shows("queryMsgTraceById -i $SENT", "^Pub .* success", "^Sub $NEW .* success");
        });
    }

    private void offsets() {
        check("consumerProgress", t -> {
            newGroupAt(t, 4);
            t.shows("consumerProgress -g $NEW -t $T", "^$T $BN 0 10 4 6 ", "Consume Diff Total: 6");
            t.shows("consumerProgress -g $G -s true", "^$T $BN 0 10 10 " + t.consumer.getClientIP() + " 0 ");
            t.shows("consumerProgress", "^$G 1 V5\\w+ PUSH CLUSTERING \\d+ 0$");
        });
        check("brokerConsumeStats", t -> {
            newGroupAt(t, 4);
            t.shows("brokerConsumeStats -b $B", "^$T $NEW $BN 0 10 4 6 ", "Diff Total: [1-9]");
        });
        check("cloneGroupOffset", t -> {
            newGroupAt(t, 4);
            t.prints("cloneGroupOffset -s $G -d $NEW -t $T", "clone group offset success");
            t.shows("consumerProgress -g $NEW -t $T", "^$T $BN 0 10 10 0 ");
        });
        check("skipAccumulatedMessage", t -> {
            newGroupAt(t, 4);
            t.prints("skipAccumulatedMessage -g $NEW -t $T -f true", "^$BN 0 10$");
            t.shows("consumerProgress -g $NEW -t $T", "Consume Diff Total: 0");
        });
        check("resetOffsetByTime", t -> {
            newGroupAt(t, 4);
            t.prints("resetOffsetByTime -g $NEW -t $T -s 1", "^$BN 0 0$");
            t.shows("consumerProgress -g $NEW -t $T", "Consume Diff Total: 10");
            t.sink.clear();
            t.prints("resetOffsetByTime -g $G -t $T -s 1", "^$BN 0 0$");
            Env.until(90000, "the running consumer to start over", () -> {
                t.consumer.getDefaultMQPushConsumerImpl().getmQClientFactory().rebalanceImmediately();
                return t.sink.bodies().containsAll(Env.numbered("m-", 0, 10));
            });
        });
    }

    private void brokers() {
        check("clusterList", t -> {
            Env.eq(0, t.count(t.prints("clusterList", "^$C $BN 0 $B V5.* true$"), "null"), "missing values");
            t.prints("clusterList -m", "^$C $BN \\d+ \\d+ \\d+ \\d+$");
        });
        shows("brokerStatus -b $B", "^bootTimestamp ?: \\d{13}", "^brokerVersionDesc ?: V5", "^putTps ?:.*\\d", "^msgPutTotalTodayNow ?: \\d\\d",
            "^dispatchBehindBytes ?: \\d", "^commitLogMaxOffset ?: [1-9]", "^commitLogDirCapacity ?: Total");
        shows("statsAll -t $T", "^$T $G \\d+ \\S+ \\S+ 10 \\d+$");
        shows("getBrokerConfig -c $C", "Master: $B", "^brokerName = $BN", "^flushDiskType = \\w+_FLUSH", "^brokerRole = \\w");
        check("updateBrokerConfig", t -> {
            String before = t.find(t.prints("getBrokerConfig -b $B"), "fileReservedTime = (\\d+)");
            t.prints("updateBrokerConfig -b $B -k fileReservedTime -v 1" + before, "update broker config success");
            t.prints("getBrokerConfig -b $B", "^fileReservedTime = 1" + before + "$");
            t.prints("updateBrokerConfig -b $B -k fileReservedTime -v " + before, "update broker config success");
            t.fails("updateBrokerConfig -b $B -k brokerConfigPath -v $D/config", "DESC: .*(black list|brokerConfigPath)");
        });
        for (String command : new String[] {"cleanExpiredCQ", "cleanUnusedTopic", "deleteExpiredCommitLog"}) {
            check(command, t -> {
                t.prints(command + " -b $B", "^success");
                t.prints("topicStatus -t $T", "^$BN 0 0 10 ");
            });
        }
        exports("Metadata", "\"$T\"", "\"$G\"");
        exports("Configs", "\"brokerConfigs\"", "\"brokerName\":\"$BN\"");
        exports("Metrics", "\"$BN\"", "\"topicSize\":[1-9]", "JAVA%V5");
        check("haStatus", t -> {
            Map<Long, String> slaves = slaves(t);
            t.shows("haStatus -b $B", "#MasterAddr $B", "#SlaveNum " + slaves.size(), "#InSyncSlaveNum " + slaves.size());
            for (String slave : slaves.values()) {
                t.shows("haStatus -b " + slave, "#MasterAddr \\S+:\\d+", "#CommitLogMaxOffset [1-9]");
            }
        });
    }

    private void exports(String what, String... patterns) {
        check("export" + what, t -> t.fileHas(t.find(t.prints("export" + what + " -c $C -f $D"), "export (.*) success"), patterns));
    }

    private void nameServers() {
        check("updateKvConfig", t -> {
            t.prints("updateKvConfig -s $NEW -k k -v v", "create or update kv config to namespace success");
            Env.eq("v", t.admin.getKVConfig(t.expand("$NEW"), "k"), "value");
        });
        check("deleteKvConfig", t -> {
            t.admin.createAndUpdateKvConfig(t.expand("$NEW"), "k", "v");
            t.prints("deleteKvConfig -s $NEW -k k", "delete kv config from namespace success");
            Env.refused(22, "No config item", "the deleted key", () -> t.admin.getKVConfig(t.expand("$NEW"), "k"));
        });
        check("updateOrderConf", t -> {
            t.prints("updateOrderConf -m put -t $NEW -v $BN:4", "update orderConf success");
            t.prints("updateOrderConf -m get -t $NEW", "orderConf=\\[$BN:4]");
        });
        // A broker that registers changed topics in between gets its permission back.
        check("wipeWritePerm", t -> Tool.eventually(() -> {
            try {
                t.prints("wipeWritePerm -b $BN", "wipe write perm of broker\\[$BN] .* OK, [1-9]");
                t.prints("topicRoute -t $T -l", "$BN .* 1 1 4$");
            } finally {
                t.prints("addWritePerm -b $BN");
            }
        }));
        check("addWritePerm", t -> {
            t.prints("wipeWritePerm -b $BN");
            t.shows("addWritePerm -b $BN", "add write perm of broker\\[$BN] .* OK, [1-9]");
            t.prints("topicRoute -t $T -l", "$BN .* 1 1 6$");
        });
        shows("getNamesrvConfig", "^listenPort = \\d+", "^kvConfigPath = \\S");
        check("updateNamesrvConfig", t -> {
            for (String value : new String[] {"6000", "5000"}) {
                t.prints("updateNamesrvConfig -k scanNotActiveBrokerInterval -v " + value, "update name server config success");
                t.prints("getNamesrvConfig", "^scanNotActiveBrokerInterval = " + value);
            }
            t.fails("updateNamesrvConfig -k kvConfigPath -v $D/kv", "CODE: 16");
        });
    }

    private void lacking() {
        String mapped = "mapping data is written to file";
        check("updateStaticTopic", t -> {
            if (t.worksOrRefuses("no static topics", "updateStaticTopic -c $C -t $NEW -qn 10", mapped)) {
                t.shows("sendMessage -t $NEW -p static", " \\d SEND_OK");
            }
        });
        check("remappingStaticTopic", t -> {
            if (t.worksOrRefuses("no static topics", "updateStaticTopic -c $C -t $NEW -qn 10", mapped)) {
                t.shows("remappingStaticTopic -c $C -t $NEW", mapped);
            }
        });
        mayBeRefused("cold data", "updateColdDataFlowCtrGroupConfig -b $B -g $G -v 1000000", "success");
        mayBeRefused("cold data", "getColdDataFlowCtrInfo -b $B", "configTable|has no cold ctr table");
        mayBeRefused("cold data", "removeColdDataFlowCtrGroupConfig -b $B -g $G", "remove broker cold read threshold success");
        mayBeRefused("read-ahead", "setCommitLogReadAheadMode -b $B -m 1", "success, mode: 1");
    }

    /** One story: each command reads back what those before it did. */
    private void accessControl() {
        prints("createUser -b $B -u $G -p first -t Normal", "create user to $B success");
        prints("listUser -b $B", "^$G .*Normal enable");
        prints("updateUser -b $B -u $G -p second", "update user to $B success");
        prints("getUser -b $B -u $G", "^$G second Normal");
        prints("createAcl -b $B -s User:$G -r Topic:$T -a Pub,Sub -d Allow", "create acl to $B success");
        prints("listAcl -b $B", "^User:$G .*Topic:$T .*Allow");
        prints("updateAcl -b $B -s User:$G -r Topic:$T -a Pub,Sub -d Deny", "update acl to $B success");
        prints("getAcl -b $B -s User:$G", "^User:$G .*Topic:$T .*Deny");
        prints("deleteAcl -b $B -s User:$G", "delete acl to $B success");
        prints("deleteUser -b $B -u $G", "delete user to $B success");
    }

    private void prints(String line, String pattern) {
        check(line.split(" ")[0], t -> t.prints(line, pattern));
    }

    private void mayBeRefused(String reason, String line, String pattern) {
        check(line.split(" ")[0], t -> t.worksOrRefuses(reason, line, pattern));
    }

    private void controllers() {
        check("getControllerMetaData", t -> Tool.eventually(() -> {
            String[] all = findControllers(t);
            String leader = t.find(t.prints("getControllerMetaData -a $CTL"), "(#ControllerLeaderAddress \\S+:\\d+)");
            for (String one : all) {
                Env.eq(all.length, t.count(t.prints("getControllerMetaData -a " + one, leader), "#Peer:"), "peers");
            }
        }));
        check("getSyncStateSet", t -> {
            for (String one : findControllers(t)) {
                t.shows("getSyncStateSet -b $BN -a " + one, "#MasterAddr $B", "#SyncStateSetNums " + (slaves(t).size() + 1), "^InSyncReplica: .*$B");
            }
        });
        shows("getBrokerEpoch -b $BN", "#brokerAddr $B", "#Epoch: .*epoch=[1-9]\\d*, startOffset=\\d+, endOffset=[1-9]");
        check("getControllerConfig", t -> {
            String[] all = findControllers(t);
            String text = t.prints("getControllerConfig -a " + String.join(";", all), "=$CTL=");
            Env.eq(all.length, t.count(text, "^controller\\w*Peers = .*$CTL"), "controllers");
        });
        check("updateControllerConfig", t -> {
            findControllers(t);
            t.worksOrRefuses("change the manifest", "updateControllerConfig -a $CTL -k enableElectUncleanMaster -v false", "update controller config success");
        });
        check("electMaster", t -> {
            findControllers(t);
            newTopic(t);
            Map.Entry<Long, String> next = slaves(t).entrySet().iterator().next();
            t.set("NEXT", next.getValue());
            t.shows("getSyncStateSet -a $CTL -b $BN", "^InSyncReplica: .*$NEXT");
            int epoch = Integer.parseInt(t.find(t.prints("getSyncStateSet -a $CTL -b $BN"), "#MasterEpoch (\\d+)"));
            t.prints("electMaster -a $CTL -bn $BN -c $C -b " + next.getKey(), "#BrokerMasterAddr $NEXT", "#MasterEpoch " + (epoch + 1));
            t.set("B", next.getValue());
            t.shows("clusterList", "^$C $BN 0 $B ");
            t.shows("sendMessage -t $NEW -p after", "SEND_OK");
            t.shows("topicStatus -t $T", "^$BN 0 0 10 ");
        });
    }

    // ---- steps ----

    private static void newTopic(Tool t) throws Exception {
        t.env.adm().createTopic(t.expand("$B"), t.expand("$NEW"), 1, 1, 6, null);
        t.env.awaitRoute(t.expand("$NEW"), 1);
    }

    /** Creates the group $NEW, without members, at an offset of $T. */
    private static void newGroupAt(Tool t, long offset) throws Exception {
        t.env.adm().createGroup(t.expand("$B"), t.expand("$NEW"), 16, false);
        t.admin.updateConsumeOffset(t.expand("$B"), t.expand("$NEW"), new MessageQueue(t.expand("$T"), t.expand("$BN"), 0), offset);
    }

    /** Omits the fixed queue list, which `gantry up` adds to every FIFO topic in its next pass. */
    private static String attributes(Tool t) throws Exception {
        Map<String, String> attributes = t.admin.examineTopicConfig(t.expand("$B"), t.expand("$NEW")).getAttributes();
        attributes.keySet().removeIf(name -> name.startsWith("queue.layout"));
        return attributes.toString();
    }

    private static void consumesDirectly(Tool t, String query) throws Exception {
        t.sink.clear();
        t.shows(query + " -g $G -d $CLIENT", "consumeResult=CR_SUCCESS");
        Env.ok(t.sink.bodies().contains("m-3"), "the consumer got " + t.sink.bodies());
    }

    private static Map<Long, String> slaves(Tool t) throws Exception {
        return new TreeMap<>(t.admin.examineBrokerClusterInfo().getBrokerAddrTable().get(t.expand("$BN")).getBrokerAddrs()).tailMap(1L);
    }

    /** Returns the addresses of the controllers, and sets $CTL to the first. */
    private static String[] findControllers(Tool t) throws Exception {
        String all = t.admin.getBrokerConfig(t.expand("$B")).getProperty("controllerAddr", "");
        Env.ok(!all.isEmpty(), "the cluster has no controllers");
        t.set("CTL", all.split(";")[0]);
        return all.split(";");
    }
}
