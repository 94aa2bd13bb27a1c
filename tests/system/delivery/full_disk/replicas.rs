//! When all disks of a broker group are full, producers stop and nothing else does.

use protocol::bodies::controller_status::ControllerCommand;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::names::retry_topic;
use testkit::wait::until;
use tests::command::isolate_mounts;
use tests::connection::Response;
use tests::filler::Filler;
use tests::group::{Group, NAME, Setup};
use tests::ledger;
use tests::pending_messages::{message, now_ms, physical};
use tests::server::Server;
use tests::volume::Volume;

use crate::delivery::transactions::{COMMIT, end, first_check, send_half};
use crate::delivery::wire::{Received, TOPIC, Wire, bodies};

const DISK_MIB: u32 = 48;
const CONFIG: &[(&str, &str)] = &[
    // One segment is more than the 5 % between two thresholds.
    ("mappedFileSizeCommitLog", "4MiB"),
    ("maxMessageSize", "256KiB"),
    ("cleanFileForciblyEnable", "false"),
    ("diskMaxUsedSpaceRatio", "75"),
    ("diskSpaceCleanForciblyRatio", "85"),
    ("diskSpaceWarningLevelRatio", "90"),
    ("messageDelayLevel", "1s"),
    ("transactionTimeOut", "100"),
    ("transactionCheckInterval", "500"),
    ("transactionCheckMax", "1000"),
];
/// From here on, a master does not hand over to a slave that notices a new file later than it does.
const WITHOUT_ROOM_PERCENT: u64 = 76;
const BULK: &str = "Bulk";
const BULK_BYTES: usize = 100_000;

/// Three replicas with `minInSyncReplicas=2`, each on a disk of its own.
struct Replicas {
    _fillers: Vec<Filler>,
    // Dropped before the group, so that it can remove its directory.
    volumes: Vec<Volume>,
    group: Group,
}

impl Replicas {
    fn start(used_percent: u64) -> Replicas {
        let mut volumes = Vec::new();
        let mut fillers = Vec::new();
        let group = Group::start_prepared(&Setup { config: CONFIG, ..Setup::default() }, |group| {
            volumes.extend(group.brokers().map(|broker| Volume::mount(&broker.store(), DISK_MIB)));
            fillers.extend(volumes.iter().map(|volume| volume.fill_to(used_percent)));
        });
        Replicas { _fillers: fillers, volumes, group }
    }

    fn master(&self) -> &Server {
        self.group.broker(self.group.wait_healthy())
    }

    fn fill_to(&self, percent: u64) -> Vec<Filler> {
        let fillers = self.volumes.iter().map(|volume| volume.fill_to(percent)).collect();
        let is_full = |broker: &Server| broker.metric("gantry_broker_writes_refused", "") == Some(1.0);
        until("all replicas to be full", || self.group.brokers().all(is_full));
        fillers
    }

    /// Kills the master, and returns its number with a connection to its successor.
    fn fail_over(&self) -> (usize, Wire) {
        let killed = self.group.wait_healthy();
        self.group.broker(killed).kill();
        (killed, Wire::to(&self.group.broker(self.group.wait_for_successor(killed)).addr()))
    }
}

fn send_bulk(wire: &mut Wire) -> Response {
    ledger::send(&mut wire.0, BULK, 0, 1, BULK_BYTES).unwrap()
}

fn commit_bulk(wire: &mut Wire, group: &str, offset: i64) {
    let offset = offset.to_string();
    let fields = [("consumerGroup", group), ("topic", BULK), ("queueId", "0"), ("commitOffset", &offset)];
    wire.succeed(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"");
}

fn await_body(wire: &mut Wire, topic: &str, body: &str) {
    until(&format!("{body} in {topic}"), || bodies(&wire.pull("reading", topic, 0)).contains(&body));
}

#[test]
fn sends_leave_the_reserve_and_resume_when_the_slowest_consumer_group_has_caught_up() {
    if !isolate_mounts() {
        return;
    }
    let replicas = Replicas::start(0);
    let mut wire = Wire::to(&replicas.master().addr());
    let epoch = replicas.group.status().state.epoch;

    wire.send("popped", "");
    let popped = wire.pop("popping", &[("initMode", "0")]);
    let half = send_half(&mut wire, "ID", "committed", now_ms());
    assert_eq!(send_bulk(&mut wire).code, ResponseCode::SUCCESS);
    commit_bulk(&mut wire, "lagging", 0);

    let mut sent = 1;
    let rejected = loop {
        let response = send_bulk(&mut wire);
        if response.code != ResponseCode::SUCCESS {
            break response;
        }
        sent += 1;
    };
    assert_eq!(rejected.code, ResponseCode::SERVICE_NOT_AVAILABLE, "{}", rejected.remark);
    assert!(!rejected.remark.contains("os error"), "{}", rejected.remark);
    let used = Vec::from_iter(replicas.volumes.iter().map(Volume::used_percent));
    assert!(used.iter().all(|used| (85..=91).contains(used)), "{used:?}");

    wire.ack("popping", &popped[0]);
    end(&mut wire, &half, COMMIT);
    let committed = until("the committed message", || wire.pop("popping", &[]).pop());
    assert_eq!(committed.body, "committed");
    wire.ack("popping", &committed);

    until("the rejection to name the consumer group", || {
        let remark = send_bulk(&mut wire).remark;
        if remark.contains("lagging") { Ok(()) } else { Err(remark) }
    });
    assert_eq!(ledger::bound(&mut wire.0, RequestCode::GET_MIN_OFFSET, BULK, 0).unwrap(), 0);
    assert_eq!(replicas.group.status().state.epoch, epoch, "no replica has more room than the master");

    commit_bulk(&mut wire, "lagging", sent);
    wire.send("resumed", "");
    until("all replicas to free space", || replicas.volumes.iter().all(|volume| volume.used_percent() < 88));
}

#[test]
fn a_master_whose_consumers_keep_up_stays_although_a_slave_has_a_larger_disk() {
    if !isolate_mounts() {
        return;
    }
    let replicas = Replicas::start(0);
    let master = replicas.group.wait_healthy();
    replicas.volumes[replicas.group.next(master)].resize(4 * DISK_MIB);
    let mut wire = Wire::to(&replicas.master().addr());

    for sent in 1..=i64::from(DISK_MIB << 20) * 3 / 2 / BULK_BYTES as i64 {
        until("a send", || send_bulk(&mut wire).code == ResponseCode::SUCCESS);
        commit_bulk(&mut wire, "current", sent);

        // A burst could fill the disk between two passes of retention.
        until("the master to delete consumed messages", || replicas.volumes[master].used_percent() < 87);
    }
    assert_eq!(replicas.group.wait_healthy(), master);
}

#[test]
fn consumers_administrators_and_elections_work_while_sends_are_rejected() {
    if !isolate_mounts() {
        return;
    }
    let replicas = Replicas::start(WITHOUT_ROOM_PERCENT);
    let address = replicas.master().addr();
    let mut wire = Wire::to(&address);

    ["retried", "dead", "third"].iter().for_each(|body| _ = wire.send(body, ""));
    wire.commit("pulling", 0);
    wire.commit("reset", 3);
    let pulled = wire.pull("pulling", TOPIC, 0);
    let popped = wire.pop("popping", &[("initMode", "0")]);
    let half = send_half(&mut wire, "ID", "checked", now_ms());
    wire.succeed(RequestCode::SEND_MESSAGE_V2, &message("Unused", "0", "1", ""), b"x");
    wire.send("timer", "TIMER_DELAY_MS\u{1}3000\u{2}");

    let _fillers = replicas.fill_to(92);
    assert_eq!(wire.try_send("new", "", now_ms()).code, ResponseCode::SERVICE_NOT_AVAILABLE);

    let [retried, dead] = [0, 1].map(|index| pulled[index].physical.to_string());
    let send_back = |offset, level| vec![("group", "pulling"), ("offset", offset), ("delayLevel", level)];
    let reset = vec![("topic", TOPIC), ("group", "reset"), ("timestamp", "0"), ("isForce", "true")];
    let new_group = SubscriptionGroupConfig { group_name: "new".to_owned(), ..Default::default() };
    let retries = retry_topic("orderly");
    let requests = [
        (RequestCode::SEND_MESSAGE_V2, message(&retries, "0", "1", "").to_vec(), b"given up".to_vec()),
        (RequestCode::INVOKE_BROKER_TO_RESET_OFFSET, reset, Vec::new()),
        (RequestCode::DELETE_TOPIC_IN_BROKER, vec![("topic", "Unused")], Vec::new()),
        (RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, Vec::new(), new_group.encode()),
        (RequestCode::CONSUMER_SEND_MSG_BACK, send_back(&*retried, "1"), Vec::new()),
        (RequestCode::CONSUMER_SEND_MSG_BACK, send_back(&*dead, "-1"), Vec::new()),
    ];
    let responses = requests.iter().map(|(code, fields, body)| (code, wire.call(*code, fields, body)));
    let rejected = Vec::from_iter(responses.filter(|(_, response)| response.code != ResponseCode::SUCCESS));
    assert!(rejected.is_empty(), "{rejected:?}");

    await_body(&mut wire, &retry_topic("pulling"), "retried");
    await_body(&mut wire, "%DLQ%pulling", "dead");
    await_body(&mut wire, TOPIC, "timer");

    assert_eq!(first_check(&address), physical(&half));
    end(&mut wire, &half, COMMIT);
    await_body(&mut wire, TOPIC, "checked");

    wire.fail("popping", &popped[0]);
    let is_revived = |message: &Received| message.body == "retried";
    let revived = until("the revived message", || wire.pop("popping", &[]).into_iter().find(is_revived));
    assert_eq!(revived.attempts, 1);

    wire.commit("late", 2);
    let has_offset = |broker: &Server| {
        let table = std::fs::read_to_string(broker.store().join("config/offsets.jsonl"));
        table.is_ok_and(|table| table.contains("late"))
    };
    until("all replicas to have the offset", || replicas.group.brokers().all(has_offset));

    let (killed, mut wire) = replicas.fail_over();
    assert_eq!(["late", "reset"].map(|group| wire.start_offset(group, TOPIC)), [Some(2), Some(0)]);
    wire.ack("popping", &popped[1]);

    // A rolling restart needs a replica that becomes ready, and a switchover.
    replicas.group.broker(killed).start();
    replicas.group.wait_healthy();
    let to = Some(killed as u32);
    let switchover = ControllerCommand::Switchover { group: NAME.to_owned(), from: None, to };
    until("a switchover", || replicas.group.quorum.order(&switchover));
    assert_eq!(replicas.group.wait_healthy(), killed);
}

#[test]
fn without_any_free_space_a_master_is_elected_and_a_broker_restarts() {
    if !isolate_mounts() {
        return;
    }
    let replicas = Replicas::start(WITHOUT_ROOM_PERCENT);
    let mut wire = Wire::to(&replicas.master().addr());
    ["first", "second"].iter().for_each(|body| _ = wire.send(body, ""));
    wire.commit("pulling", 0);
    let first = wire.pop("popping", &[("initMode", "0"), ("maxMsgNums", "1")]);
    wire.ack("popping", &first[0]);

    let fillers = replicas.fill_to(100);
    let (killed, mut wire) = replicas.fail_over();
    assert_eq!(bodies(&wire.pull("pulling", TOPIC, 0)), ["first", "second"]);
    wire.commit("pulling", 2);
    let second = until("a popped message", || wire.pop("popping", &[]).pop());
    assert_eq!(second.body, "second");
    wire.ack("popping", &second);

    replicas.group.broker(killed).start();
    replicas.group.wait_healthy();

    drop(fillers);
    wire.send("third", "");
    replicas.group.assert_logs_identical();
}
