"""Uses Apache's dashboard and exporter as an administrator would, and compares their answers for two clusters. See ./run.

record FILE COMMAND...    COMMAND starts Traffic.java
compare JAVA OTHER        two recorded files; fails when OTHER does worse
"""

import json
import re
import subprocess
import sys
import time
import urllib.parse
import urllib.request

DASHBOARD, EXPORTER = "http://127.0.0.1:8082/", "http://127.0.0.1:5557/metrics"
CLUSTER = {"clusterNameList": ["DefaultCluster"], "brokerNameList": []}
ORDERS, BILLING = {"topic": "orders"}, {"consumerGroup": "billing"}
http = urllib.request.build_opener(urllib.request.ProxyHandler({}))
endpoints = {}


def ask(path, holds, body=None, patience=20, **query):
    """Calls an endpoint and notes whether `holds` is true of its data. A question is repeated until it is, a change is not."""
    posts = body is not None or path.endswith(".do")
    url = DASHBOARD + path + "?" + urllib.parse.urlencode(query)
    request = urllib.request.Request(url, json.dumps(body).encode() if posts else None, {"Content-Type": "application/json"})
    deadline = time.time() + (0 if path.endswith(".do") else patience)
    while True:
        answer = {}
        try:
            answer = json.load(http.open(request, timeout=90))
            works = answer["status"] == 0 and bool(holds(answer["data"]))
        except (OSError, LookupError, TypeError, ValueError) as error:
            works, answer["error"] = False, repr(error)
        if works or time.time() > deadline:
            break
        time.sleep(2)
    if not works:
        print(f"{path}: {json.dumps(answer)[:400]}", flush=True)
    endpoints.setdefault(path, {"works": True, "data": answer.get("data")})["works"] &= works
    return answer.get("data")


def total(rows, field):
    return sum(row[field] for row in rows)


def create():
    """Returns the name and the address of the broker."""
    cluster = ask("cluster/list.query", lambda d: [group["0"]["putTps"] for group in d["brokerServer"].values()], patience=300)
    [broker] = cluster["brokerServer"]
    address = cluster["clusterInfo"]["brokerAddrTable"][broker]["brokerAddrs"]["0"]
    ask("cluster/brokerConfig.query", lambda d: d["flushDiskType"] == "ASYNC_FLUSH", brokerAddr=address)
    for topic, kind in {"orders": "NORMAL", "ticks": "NORMAL", "notes": "NORMAL", "payments": "TRANSACTION"}.items():
        config = {"topicName": topic, "readQueueNums": 4, "writeQueueNums": 4, "perm": 6, "messageType": kind}
        ask("topic/createOrUpdate.do", bool, CLUSTER | config)
        ask("topic/route.query", lambda d: d["queueDatas"][0]["writeQueueNums"] == 4, topic=topic)
    for group in ["billing", "idle"]:
        ask("consumer/createOrUpdate.do", bool, CLUSTER | {"subscriptionGroupConfig": {"groupName": group, "retryMaxTimes": 5}})
    return broker, address


def topics():
    ask("topic/stats.query", lambda d: total(d["offsetTable"].values(), "maxOffset") == 20, patience=120, **ORDERS)
    ask("topic/list.query", lambda d: "orders" in d["topicList"])
    ask("topic/list.queryTopicType", lambda d: d["messageTypeList"][d["topicNameList"].index("payments")] == "TRANSACTION")
    ask("topic/examineTopicConfig.query", lambda d: d[0]["messageType"] == "NORMAL", **ORDERS)
    consumed("billing", 20)
    ask("topic/queryTopicConsumerInfo.query", lambda d: "billing" in d["groupList"], **ORDERS)
    for topic in ["notes", "payments"]:
        ask("topic/sendTopicMessage.do", lambda d: d["sendStatus"] == "SEND_OK", {"topic": topic, "key": "k", "tag": "t", "messageBody": "b"})
        ask("topic/stats.query", lambda d: total(d["offsetTable"].values(), "maxOffset") == 1, topic=topic)


def consumed(group, count):
    ask("topic/queryConsumerByTopic.query", lambda d: total(d[group]["queueStatInfoList"], "consumerOffset") == count, patience=90, **ORDERS)


def clients(broker, address):
    ask("producer/producerConnection.query", lambda d: len(d["connectionSet"]) == 1, patience=60, producerGroup="shop", **ORDERS)
    for path in ["group.refresh.all", "groupList.query"]:
        ask("consumer/" + path, lambda d: {("billing", 1), ("idle", 0)} <= {(row["group"], row["count"]) for row in d})
    for path in ["group.refresh", "group.query"]:
        ask("consumer/" + path, lambda d: (d["count"], d["messageModel"]) == (1, "CLUSTERING"), **BILLING)
    ask("consumer/examineSubscriptionGroupConfig.query", lambda d: d[0]["subscriptionGroupConfig"]["retryMaxTimes"] == 5, **BILLING)
    ask("consumer/fetchBrokerNameList.query", lambda d: d == [broker], **BILLING)
    ask("consumer/queryTopicByConsumer.query", lambda d: ("orders", 0) in {(row["topic"], row["diffTotal"]) for row in d}, address=address, **BILLING)
    connections = ask("consumer/consumerConnection.query", lambda d: "orders" in d["subscriptionTable"], address=address, **BILLING)
    client = connections["connectionSet"][0]["clientId"]
    ask("consumer/consumerRunningInfo.query", lambda d: len(d["mqTable"]) >= 8, clientId=client, jstack="false", **BILLING)


def messages():
    now = int(time.time() * 1000)
    span = {"begin": now - 3_600_000, "end": now + 60_000}
    page = span | {"pageNum": 1, "pageSize": 20, "taskId": ""}
    ask("message/queryMessageByTopic.query", lambda d: len(d) == 20, **ORDERS, **span)
    ask("message/queryMessagePageByTopic.query", lambda d: len(d["page"]["content"]) == 20, page | ORDERS)
    found = ask("message/queryMessageByTopicAndKey.query", lambda d: [m["messageBody"] for m in d] == ["order 7"], key="key-7", **ORDERS)
    one = {"msgId": found[0]["msgId"]}
    ask("message/viewMessage.query", lambda d: "CONSUMED" in [row["trackType"] for row in d["messageTrackList"]], **one, **ORDERS)
    ask("message/consumeMessageDirectly.do", lambda d: d["consumeResult"] == "CR_SUCCESS", **one, **ORDERS, **BILLING)
    ask("messageTrace/viewMessage.query", lambda d: d["messageView"]["messageBody"] == "order 7", **one, **ORDERS)
    ask("messageTrace/viewMessageTraceDetail.query", lambda d: {"Pub", "SubAfter"} <= {row["traceType"] for row in d}, **one)
    ask("messageTrace/viewMessageTraceGraph.query", lambda d: d["producerNode"] and d["subscriptionNodeList"], **one)
    dead = ask("dlqMessage/queryDlqMessageByConsumerGroup.query", lambda d: len(d["page"]["content"]) == 1, page | {"topic": "%DLQ%billing"})
    again = [BILLING | {"topicName": "orders", "msgId": m["properties"]["ORIGIN_MESSAGE_ID"]} for m in dead["page"]["content"]]
    ask("dlqMessage/batchResendDlqMessage.do", lambda d: d[0]["consumeResult"] == "CR_LATER", again)


def charts(broker):
    """The dashboard collects once a minute. A point is a line of numbers: the time, then a rate."""
    def moves(points):
        return float(points[-1].split(",")[1]) > 0

    today = {"date": time.strftime("%Y-%m-%d"), "patience": 150}
    ask("dashboard/broker.query", lambda d: moves(d[broker + ":0"]), **today)
    ask("dashboard/topic.query", moves, topicName="ticks", **today)
    ask("dashboard/topicCurrent.query", lambda d: any(row.startswith("ticks,") for row in d))


def change_and_delete(broker):
    for group in ["idle", "billing"]:
        reset = ORDERS | {"consumerGroupList": [group], "force": True}
        ask("consumer/resetOffset.do", lambda d: d[group]["status"], reset | {"resetTime": 1})
        if group == "idle":
            consumed(group, 0)
        ask("consumer/skipAccumulate.do", lambda d: d[group]["status"], reset | {"resetTime": -1})
        consumed(group, 20)
    ask("consumer/deleteSubGroup.do", bool, {"groupName": "idle", "brokerNameList": [broker]})
    ask("consumer/group.refresh.all", lambda d: "idle" not in [row["group"] for row in d])
    ask("topic/deleteTopic.do", bool, topic="notes")
    ask("topic/list.query", lambda d: "notes" not in d["topicList"])
    ask("topic/deleteTopicByBroker.do", bool, topic="payments", brokerName=broker)


def record(file, *traffic):
    broker, address = create()
    application = subprocess.Popen(traffic)
    try:
        topics()
        clients(broker, address)
        settled = time.time()
        messages()
        charts(broker)
        # The exporter collects once a minute too, and does not say when it is done.
        time.sleep(max(0, settled + 75 - time.time()))
        metrics = http.open(EXPORTER, timeout=90).read().decode()
        change_and_delete(broker)
    finally:
        application.kill()
    with open(file, "w") as out:
        # The name is part of many keys, which are compared.
        out.write(json.dumps({"endpoints": endpoints, "metrics": metrics.splitlines()}, indent=1).replace(broker, "broker-a"))


def shape(value, path=""):
    """Returns the path and type of every value that is not null."""
    if isinstance(value, dict):
        return {leaf for key, item in value.items() for leaf in shape(item, f"{path}/{key}")}
    if isinstance(value, list):
        return {leaf for item in value for leaf in shape(item, path)}
    return set() if value is None else {f"{path}:{type(value).__name__}"}


def sums(lines, label=""):
    """Returns the sum of the samples of each metric, of those that have the label."""
    found = {}
    for sample in filter(None, (re.match(r"(\w+)\{.*\} (\S+)", line) for line in lines if label in line)):
        found[sample[1]] = found.get(sample[1], 0) + float(sample[2])
    return found


def compare(*files):
    java, other = (json.load(open(file)) for file in files)
    for path, answer in java["endpoints"].items():
        if missing := sorted(shape(answer["data"]) - shape(other["endpoints"][path]["data"])):
            print(f"{path}: {len(missing)} values only with Java:", *missing[:30])
    theirs, ours = ({path for path, answer in run["endpoints"].items() if answer["works"]} for run in (java, other))
    print(f"dashboard: {len(ours)} of {len(other['endpoints'])} endpoints work, with Java {len(theirs)}")
    worse = theirs - ours

    theirs, ours = (sums(run["metrics"]) for run in (java, other))
    print(f"exporter: {len(ours)} metrics have samples, with Java {len(theirs)}")
    print("0, but not with Java:", *sorted(name for name in ours if theirs.get(name) and not ours[name]))
    worse |= theirs.keys() - ours.keys()
    orders = sums(other["metrics"], 'topic="orders"')
    known = {"rocketmq_producer_offset": 20, "rocketmq_consumer_offset": 20, "rocketmq_group_diff": 0}
    worse |= {name for name, value in known.items() if orders.get(name) != value}
    if worse:
        sys.exit("missing or wrong: " + " ".join(sorted(worse)))


if __name__ == "__main__":
    {"record": record, "compare": compare}[sys.argv[1]](*sys.argv[2:])
