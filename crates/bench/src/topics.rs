//! Measures the cost of many topics and groups: CPU per send compared with a broker that has one topic, and startup
//! time. Both brokers run at once and receive the load alternately, so that they see the same machine conditions.

use std::net::SocketAddr;
use std::time::Instant;

use anyhow::{Context, Result};
use protocol::bodies::subscription_group::{SubscriptionGroupConfig, SubscriptionGroupList};
use protocol::bodies::topic_config::{CreateTopicList, TopicConfig};
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::requests::Fields;
use serde::Serialize;

use crate::comparison::{Comparison, GROWTH, Measurement, ScenarioResults};
use crate::load::{self, LoadProfile, Messages, Sender, Slot, StopCondition, Workload, Writes};
use crate::mock::Ack;
use crate::options::Options;
use crate::pairs::UsageSnapshot;
use crate::procfs;
use crate::scenarios::QUEUES;
use crate::servers::{self, Environment, Group, Process};

/// Topics that one consumer group has offsets for.
const TOPICS_PER_GROUP: usize = 10;
/// The load profile of scenario b-64.
const PROFILE: LoadProfile = LoadProfile::pipelined(1, 64);

/// Results of the `topics` benchmark.
#[derive(Debug, Serialize)]
pub struct ManyTopics {
    /// Time to create topics, groups and offsets.
    pub set_up_seconds: f64,
    /// One per pair.
    pub rounds: Vec<Round>,
    /// The broker's resident memory after the last round.
    pub rss_mib: f64,
    /// Additional resident memory per 1,000 topics and their groups, with one message in each queue.
    pub rss_mib_per_1000: f64,
    /// Additional open files compared with a broker that has one topic.
    pub more_open_files: f64,
    /// Size of the commit log after the last round.
    pub log_gib: f64,
    /// From the start of the process until it is ready, after a kill.
    pub start_seconds: f64,
    /// Startup time without index files, which forces a scan of the whole commit log.
    pub scan_seconds: f64,
}

/// The broker's CPU time per send.
#[derive(Debug, Serialize)]
pub struct Round {
    /// On the broker with one topic.
    pub one_topic_us: f64,
    /// On the broker with many topics, when all sends go to one topic.
    pub one_of_many_us: f64,
    /// When sends are spread evenly over all queues, and consecutive sends go to different topics.
    pub spread_us: f64,
    /// When sends are spread over the topics by Zipf's law.
    pub zipf_us: f64,
    /// Fraction of total CPU capacity used by other processes.
    pub foreign_cpu: f64,
}

impl ManyTopics {
    /// Compares the results with those of the broker that has one topic.
    pub fn findings(&self) -> ScenarioResults {
        let compare = |of, cpu_us: fn(&Round) -> f64| {
            let pair = |round: &Round| {
                [round.one_topic_us, cpu_us(round)]
                    .map(|value| Measurement { value, foreign_cpu: round.foreign_cpu })
            };
            Comparison::new(of, GROWTH, self.rounds.iter().map(pair))
        };
        let comparisons = vec![
            compare("cpu per send to one of the topics, us", |round| round.one_of_many_us),
            compare("cpu per send, spread over all queues, us", |round| round.spread_us),
            compare("cpu per send, spread by Zipf's law, us", |round| round.zipf_us),
        ];
        let measurements = vec![
            ("set up, s", self.set_up_seconds),
            ("resident per 1,000 topics, MiB", self.rss_mib_per_1000),
            ("open files more than with one topic", self.more_open_files),
            ("resident at the end, MiB", self.rss_mib),
            ("log, GiB", self.log_gib),
            ("start after a kill, s", self.start_seconds),
            ("start without indexes, s per GiB (limit: 1)", self.scan_seconds / self.log_gib),
        ];
        ScenarioResults { name: "topics", comparisons, measurements }
    }
}

/// Runs the `topics` benchmark.
pub fn measure(env: &Environment, options: &Options) -> Result<ManyTopics> {
    let topics = options.topics as usize;
    println!("\ntopics: {topics} of {QUEUES} queues, {} groups", topics.div_ceil(TOPICS_PER_GROUP));
    let start = |group: &Group<'_>| group.start_master(Ack::Written, env.broker_command());
    let small = Group::start_in(env, "one-topic")?;
    let small_broker = start(&small)?;
    set_up(small.master_address(), 1)?;
    let large = Group::start(env)?;
    let (broker, address, started) = (start(&large)?, large.master_address(), Instant::now());
    set_up(address, topics)?;
    let set_up_seconds = started.elapsed().as_secs_f64();
    let pids = [small_broker.pid(), broker.pid()];
    let resident_mib = |pid| procfs::resident(pid).map(|(now, _)| now as f64 / f64::from(1 << 20));
    let rss_mib_per_1000 = (resident_mib(pids[1])? - resident_mib(pids[0])?) * 1000.0 / topics as f64;
    let more_open_files = procfs::open_files(pids[1])? as f64 - procfs::open_files(pids[0])? as f64;

    let round = |_| {
        let before = UsageSnapshot::take(&pids)?;
        Ok(Round {
            one_topic_us: cpu_us(&small_broker, small.master_address(), options, |sender| sender)?,
            one_of_many_us: cpu_us(&broker, address, options, |sender| sender)?,
            spread_us: cpu_us(&broker, address, options, |sender| sender.spread_over(topics))?,
            zipf_us: cpu_us(&broker, address, options, |sender| sender.skewed_over(topics))?,
            foreign_cpu: (&UsageSnapshot::take(&pids)? - &before).foreign_cpu,
        })
    };
    let rounds = (0..options.pairs()).map(round).collect::<Result<_>>()?;
    let rss_mib = resident_mib(broker.pid())?;
    let log_gib = servers::log_end(address)? as f64 / f64::from(1 << 30);
    drop((small_broker, small, broker));

    let timed_start = || {
        let started = Instant::now();
        start(&large).map(|_killed| started.elapsed().as_secs_f64())
    };
    let start_seconds = timed_start()?;
    large.remove_indexes()?;
    Ok(ManyTopics {
        set_up_seconds,
        rounds,
        rss_mib,
        rss_mib_per_1000,
        more_open_files,
        log_gib,
        start_seconds,
        scan_seconds: timed_start()?,
    })
}

/// Returns a topic name with the same length as the topic of the other scenarios.
fn topic_name(number: usize) -> String {
    format!("GantryT{number:06}")
}

fn group_of(topic: usize) -> String {
    format!("Group{}", topic / TOPICS_PER_GROUP)
}

fn set_up(address: SocketAddr, topics: usize) -> Result<()> {
    let topic = |number| TopicConfig {
        topic_name: topic_name(number),
        read_queue_nums: QUEUES as i32,
        write_queue_nums: QUEUES as i32,
        ..TopicConfig::default()
    };
    let list = CreateTopicList { topic_config_list: (0..topics).map(topic).collect() };
    servers::put(address, RequestCode::UPDATE_AND_CREATE_TOPIC_LIST, &list).context("create the topics")?;
    let group = |topic| SubscriptionGroupConfig { group_name: group_of(topic), ..Default::default() };
    let list = SubscriptionGroupList {
        group_config_list: (0..topics).step_by(TOPICS_PER_GROUP).map(group).collect(),
    };
    servers::put(address, RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, &list)
        .context("create the groups")?;
    let each_queue = StopCondition::Requests((topics * QUEUES) as u64);
    let messages = Messages { topic: topic_name(0), queues: QUEUES, body: 1, header: Serialization::Binary };
    let sender = |_| Sender::new(&messages, 0).spread_over(topics);
    load::run(address, PROFILE, each_queue, sender, || Ok(()))?.ensure_no_errors()?;
    load::run(address, PROFILE, each_queue, |_| Committer(0), || Ok(()))?.ensure_no_errors().map(drop)
}

fn cpu_us(
    broker: &Process,
    address: SocketAddr,
    options: &Options,
    spread: impl Fn(Sender) -> Sender,
) -> Result<f64> {
    let messages = Messages { topic: topic_name(0), ..options.message_format() };
    let profile =
        if options.per_frame { LoadProfile { writes: Writes::PerFrame, ..PROFILE } } else { PROFILE };
    let sender = |_| spread(Sender::new(&messages, 0));
    let before = procfs::usage(broker.pid())?;
    let sent = load::run(address, profile, StopCondition::Requests(options.sends), sender, || Ok(()))?
        .ensure_no_errors()?
        .messages;
    // Flushing and sealing continue in the background, and their CPU time belongs to this run.
    std::thread::sleep(options.warm_up());
    Ok((procfs::usage(broker.pid())? - before).cpu_seconds * 1e6 / sent as f64)
}

/// Commits an offset for one queue after the other.
struct Committer(usize);

impl Workload for Committer {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let (topic, queue) = (self.0 / QUEUES, (self.0 % QUEUES).to_string());
        let (group, topic) = (group_of(topic), topic_name(topic));
        let fields =
            [("consumerGroup", &*group), ("topic", &topic), ("queueId", &queue), ("commitOffset", "1")];
        let head =
            CommandHead::request(Serialization::Binary, RequestCode::UPDATE_CONSUMER_OFFSET.0, slot.opaque());
        frame::encode(out, &head, &Fields(&fields), b"");
        self.0 += 1;
    }

    fn on_response(&mut self, _: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        load::check_success(response).map(|()| 1)
    }
}
