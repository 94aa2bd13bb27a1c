//! Tests the data that consoles, exporters and `mqadmin` read from a broker, parsed as their code parses it.

use std::time::{Duration, Instant};

use protocol::bodies::broker_stats::BrokerStatsData;
use protocol::bodies::kv_table::KvTable;
use protocol::bodies::stats::ConsumeStats;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::{message, properties};

use crate::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rocketmq_exporter_can_read_every_key_it_asks_for() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for sent in 0..2 {
        let info = wire.call(RequestCode::GET_BROKER_RUNTIME_INFO, &[], b"").await;
        let table = KvTable::decode(&info.body).unwrap().table;
        let text = |key: &str| table.get(key).unwrap_or_else(|| panic!("no {key}")).as_str();
        let long =
            |key: &str| text(key).parse::<i64>().unwrap_or_else(|e| panic!("{key} {}: {e}", text(key)));
        for day in ["TodayNow", "TodayMorning", "YesterdayMorning"] {
            let total = [long(&format!("msgPutTotal{day}")), long(&format!("msgGetTotal{day}"))];
            assert_eq!(total, [if day == "TodayNow" { sent } else { 0 }, 0], "{day}");
        }
        for pool in ["send", "pull", "query"] {
            for what in ["Size", "Capacity", "HeadWaitTimeMills"] {
                assert!(long(&format!("{pool}ThreadPoolQueue{what}")) >= 0);
            }
        }
        for key in [
            "bootTimestamp",
            "brokerVersion",
            "commitLogMaxOffset",
            "commitLogMinOffset",
            "dispatchBehindBytes",
            "dispatchMaxBuffer",
            "earliestMessageTimeStamp",
            "getMessageEntireTimeMax",
            "pageCacheLockTimeMills",
            "putMessageEntireTimeMax",
            "putMessageSizeTotal",
            "putMessageTimesTotal",
            "remainTransientStoreBufferNumbs",
            "startAcceptSendRequestTimeStamp",
        ] {
            long(key);
        }
        assert_eq!(long("earliestMessageTimeStamp") > 0, sent > 0);
        for key in ["putTps", "getMissTps", "getTransferedTps", "getTotalTps", "getFoundTps"] {
            let rates: Vec<f64> = text(key).split(' ').map(|rate| rate.parse().unwrap()).collect();
            assert_eq!(rates.len(), 3, "{key}");
        }
        for key in ["consumeQueueDiskRatio", "commitLogDiskRatio", "putMessageAverageSize"] {
            text(key).parse::<f64>().unwrap();
        }
        // The exporter parses "Total : 1.0 GiB, Free : 1.0 GiB." by word position.
        let capacity: Vec<_> = text("commitLogDirCapacity").split(' ').collect();
        assert!([2, 6].iter().all(|at| capacity[*at].parse::<f64>().unwrap() > 0.0), "{capacity:?}");
        assert!([3, 7].iter().all(|at| capacity[*at].contains("iB")), "{capacity:?}");
        let times = text("putMessageDistributeTime").split(' ').map(|part| part.split_once(':').unwrap().1);
        assert_eq!(times.map(|count| i64::from(count.parse::<i32>().unwrap())).sum::<i64>(), sent);
        assert!(!text("runtime").is_empty() && !text("brokerVersionDesc").is_empty());
        assert!(text("remainHowManyDataToFlush").split_once(' ').unwrap().0.parse::<f64>().unwrap() >= 0.0);
        wire.put("T", "x", "").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recent_traffic_is_reported_under_java_stat_names() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), &[]).await;
    let (mut wire, begun) = (broker.connect().await, Instant::now());
    broker.broker.stats.sample(&broker.broker, begun);
    for _ in 0..25 {
        wire.put("T", "x", "").await;
    }
    broker.broker.stats.sample(&broker.broker, begun + Duration::from_secs(10));
    for (name, key, sum) in [
        ("TOPIC_PUT_NUMS", "T", Some(25)),
        ("BROKER_PUT_NUMS", "DefaultCluster", Some(25)),
        ("TOPIC_PUT_NUMS", "U", None),
        ("NO_SUCH_STATS", "T", None),
    ] {
        let fields = [("statsName", name), ("statsKey", key)];
        let response = wire.call(RequestCode::VIEW_BROKER_STATS_DATA, &fields, b"").await;
        match sum {
            Some(sum) => {
                let data = BrokerStatsData::decode(&response.body).unwrap();
                assert_eq!(
                    (data.stats_minute.sum, data.stats_minute.tps),
                    (sum, sum as f64 / 10.0),
                    "{name}"
                );
            }
            None => {
                let remark = format!("The stats <{name}> <{key}> not exist");
                assert_eq!((response.code, response.remark), (ResponseCode::SYSTEM_ERROR, remark));
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consume_stats_cover_the_requested_topics() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    for topic in ["A", "B", "C"] {
        wire.create_topic(topic, "1", "6").await;
        let commit = [("consumerGroup", "G"), ("topic", topic), ("queueId", "0"), ("commitOffset", "0")];
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
    }
    for (topic, list, want) in [
        ("", "", "ABC"),
        ("B", "", "B"),
        ("", "A;C;", "AC"),
        ("B", "A;C", "AC"),
        ("B", ";", "B"),
        ("", "A;Gone", "A"),
    ] {
        let fields = [("consumerGroup", "G"), ("topic", topic), ("topicList", list)];
        let response = wire.call(RequestCode::GET_CONSUME_STATS, &fields, b"").await;
        let stats = ConsumeStats::decode(&response.body).unwrap();
        let mut topics: Vec<_> = stats.offset_table.keys().map(|queue| queue.topic.clone()).collect();
        topics.sort();
        assert_eq!(topics.concat(), want, "{topic:?} {list:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topics_created_in_unit_mode_are_flagged() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    wire.put("Plain", "x", "").await;
    let fields = with(message_fields("Unit", "0", ""), "k", "true");
    wire.call(RequestCode::SEND_MESSAGE_V2, &fields, b"x").await;
    let beat = br#"{"clientID":"c","consumerDataSet":[{"groupName":"G","unitMode":true},{"groupName":"H"}]}"#;
    wire.call(RequestCode::HEART_BEAT, &[], beat).await;
    for (topic, flags) in [("Plain", 0), ("Unit", 1), ("%RETRY%G", 2), ("%RETRY%H", 0)] {
        let response = wire.call(RequestCode::GET_TOPIC_CONFIG, &[("topic", topic)], b"").await;
        assert_eq!(TopicConfig::decode(&response.body).unwrap().topic_sys_flag, flags, "{topic}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_message_gets_broker_properties_and_loses_its_pop_handle() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("regionId", "north")]).await;
    let mut wire = broker.connect().await;
    wire.put("T", "x", "TAGS\u{1}a\u{2}POP_CK\u{1}0 1 2\u{2}MSG_REGION\u{1}south\u{2}k\u{1}v").await;
    let pulled = wire.pull("T", "0", "a", "0").await;
    let message::Decoded::Record(record) = message::decode(&pulled.body, pulled.body.len()) else { panic!() };
    let get = |name| properties::get(record.properties, name);
    assert_eq!(["MSG_REGION", "TRACE_ON", "CLUSTER"].map(get), ["north", "true", "DefaultCluster"].map(Some));
    assert_eq!(["TAGS", "k", "POP_CK"].map(get), [Some("a"), Some("v"), None]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_info_request_is_relayed_to_the_consumer() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let (mut consumer, mut tool) = (broker.connect().await, broker.connect().await);
    let beat = br#"{"clientID":"c","consumerDataSet":[{"groupName":"G"}]}"#;
    consumer.call(RequestCode::HEART_BEAT, &[], beat).await;
    let code = RequestCode::GET_CONSUMER_RUNNING_INFO;
    let of = |client| [("consumerGroup", "G"), ("clientId", client), ("jstackEnable", "false")];
    let offline = tool.call(code, &of("d"), b"").await;
    assert_eq!(offline.remark, "The Consumer <G> <d> not online");
    for (response, body) in [(ResponseCode::SUCCESS, "{\"mqTable\":{}}"), (ResponseCode::SYSTEM_ERROR, "")] {
        let opaque = tool.send(code, &of("c"), b"").await;
        let fields = consumer.request(code).await;
        assert!(fields.contains(&("clientId".to_owned(), "c".to_owned())), "{fields:?}");
        consumer.reply(response, body.as_bytes()).await;
        let passed = tool.response().await;
        assert_eq!((passed.opaque, passed.code, passed.body), (opaque, response, body.as_bytes().to_vec()));
    }
    // A tool that disconnects before the response leaves no state behind.
    tool.send(code, &of("c"), b"").await;
    consumer.request(code).await;
    drop(tool);
    consumer.reply(ResponseCode::SUCCESS, b"{}").await;
    assert_eq!(consumer.put("T", "x", "").await.code, ResponseCode::SUCCESS);
    broker.stop().await;
}
