//! Lists and searches over a slow network, with many topics and consumer groups on four broker groups. The number of
//! requests must not grow with them. The times are printed for docs/reference/performance.md.

mod link;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use link::Link;
use protocol::bodies::subscription_group::{SubscriptionGroupConfig, SubscriptionGroupList};
use protocol::bodies::topic_config::{CreateTopicList, TopicConfig};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::{Fields, NoFields};
use serde_json::Value;
use testkit::campaign::size;
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::options::Options;
use tests::process::KillOnDrop;

const BROKER_GROUPS: u32 = 4;
/// Fewer than the smallest number of topics. A loaded broker ends a page early, so the number varies.
const MAX_REQUESTS: usize = 100;

struct FarCluster {
    name_server: String,
    link: Arc<Link>,
}

impl Cli for FarCluster {
    fn name_servers(&self) -> String {
        self.name_server.clone()
    }
}

#[test]
fn lists_and_searches_take_few_requests_and_agree_with_those_of_older_brokers() {
    let count = size(150, 10_000);
    let cluster = Cluster::start("large", &Options { groups: BROKER_GROUPS, ..Options::default() });
    let link = Arc::new(Link::default());
    for group in 0..BROKER_GROUPS {
        fill(&cluster.broker(group), count);
        link.serve(cluster.broker(group), false);
    }
    let far = FarCluster { name_server: link.serve(cluster.name_server(0), true), link };
    until("all routes", || {
        cluster.json("topic list").iter().filter(|topic| topic["read_queues"] == 16).count() == count
    });

    let last_key = format!("message find --key key-{}", count - 1);
    let commands = [("group list", count), ("topic list", count), (&last_key, BROKER_GROUPS as usize)];
    for (line, rows) in commands {
        assert_eq!(far.measure(line, || far.run_ok(line)).lines().count(), 1 + rows);
    }
    check_console(&far, count);

    for (line, _) in commands {
        let [new, old] = [false, true].map(|is_old| {
            far.link.is_old.store(is_old, Relaxed);
            let started = Instant::now();
            let mut rows = far.json(line);
            println!("{line} as JSON, with older servers {is_old}: {:.2?}", started.elapsed());
            rows.iter_mut().for_each(|row| row["waits_ms"] = row["waits_ms"].is_number().into());
            rows
        });
        assert!(new == old, "{line}: {:?}", new.iter().zip(&old).find(|(new, old)| new != old));
    }
}

impl FarCluster {
    fn measure<T>(&self, what: &str, run: impl FnOnce() -> T) -> T {
        self.link.requests.store(0, Relaxed);
        let started = Instant::now();
        let result = run();

        let requests = self.link.requests.load(Relaxed);
        println!("{what}: {:.2?}, {requests} requests", started.elapsed());
        assert!((1..=MAX_REQUESTS).contains(&requests), "{what} took {requests} requests");
        result
    }
}

/// Creates topics with one message each, and a consumer group for each topic that has not read it.
fn fill(broker: &str, count: usize) {
    let mut connection = Connection::connect(broker).unwrap();
    let topic = |n| TopicConfig {
        topic_name: format!("topic-{n}"),
        read_queue_nums: 4,
        write_queue_nums: 4,
        perm: 6,
        ..TopicConfig::default()
    };
    let group = |n| SubscriptionGroupConfig {
        group_name: format!("group-{n}"),
        ..SubscriptionGroupConfig::default()
    };
    let topics = CreateTopicList { topic_config_list: (0..count).map(topic).collect() };
    let groups = SubscriptionGroupList { group_config_list: (0..count).map(group).collect() };
    for (code, body) in [
        (RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, topics.encode()),
        (RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, groups.encode()),
    ] {
        assert_eq!(connection.call(code, &NoFields, &body).unwrap().code, ResponseCode::SUCCESS);
    }

    for n in 0..count {
        let commit = format!("consumerGroup=group-{n}&topic=topic-{n}&queueId=0&commitOffset=0");
        let send = format!("a=P&b=topic-{n}&c=TBW102&d=4&e=0&f=0&g=1&h=0&i=KEYS\u{1}key-{n}");
        for (code, fields) in
            [(RequestCode::UPDATE_CONSUMER_OFFSET, commit), (RequestCode::SEND_MESSAGE_V2, send)]
        {
            let fields = Vec::from_iter(fields.split('&').filter_map(|field| field.split_once('=')));
            assert_eq!(connection.call(code, &Fields(&fields), b"{}").unwrap().code, ResponseCode::SUCCESS);
        }
    }
}

/// Each page is the first of its console, so nothing is cached.
fn check_console(far: &FarCluster, count: usize) {
    let first_page = |path: &str, accept: &str| {
        let mut console =
            KillOnDrop(far.command("console --listen 127.0.0.1:0").stdout(Stdio::piped()).spawn().unwrap());
        let line = BufReader::new(console.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let url = line.split_whitespace().find_map(|word| word.strip_prefix("http://")).unwrap();
        let (host, login) = url.split_at(url.find('/').unwrap());

        let response = get(host, login, "");
        let cookie =
            response.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next()).unwrap();
        let headers = format!("Cookie: {cookie}\r\nAccept: {accept}\r\n");
        let response = far.measure(&format!("console {path} as {accept}"), || get(host, path, &headers));
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    };
    let json = |path: &str| serde_json::from_str::<Value>(&first_page(path, "application/json")).unwrap();

    assert_eq!(json("/")["lag"], count * BROKER_GROUPS as usize);
    let found = json(&format!("/messages?q=key-{}", count - 1));
    assert_eq!(found["messages"].as_array().unwrap().len(), BROKER_GROUPS as usize);
    assert!(first_page("/", "text/html").contains("The cluster is healthy"));
}

fn get(host: &str, path: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(host).unwrap();
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n{headers}\r\n").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}
