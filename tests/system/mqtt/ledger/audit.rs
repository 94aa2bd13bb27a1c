//! Checks what the ledger's clients have received against what they have sent. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mqtt_proto::v5::Publish;

use super::client::Role;
use super::record::{Arrival, Fate, Kind, Record};

#[derive(Default)]
pub struct Report {
    pub summary: String,
    pub violations: Vec<String>,
}

impl Report {
    pub fn first_violations(&self) -> String {
        format!(
            "{} violations:\n{}",
            self.violations.len(),
            self.violations[..self.violations.len().min(40)].join("\n")
        )
    }
}

/// Succeeds once the shared subscription has delivered every message, and the late subscriber has the last values.
pub fn check_arrival(records: &[Record], produced: usize) -> Result<(), String> {
    let shared =
        BTreeSet::from_iter(arrivals(records, Role::Shared).map(|arrival| (&*arrival.from, arrival.number)));
    let in_topic = records.iter().filter(|record| matches!(record.role, Role::Publisher { root: "t", .. }));
    let expected = in_topic.flat_map(|record| reliable(record).map(|number| (record.id, number)));
    let missing = Vec::from_iter(
        expected
            .chain((0..produced).map(|number| ("producer", number)))
            .filter(|message| !shared.contains(message)),
    );
    if let Some(first) = missing.first() {
        return Err(format!("the shared subscription lacks {} messages, first {first:?}", missing.len()));
    }
    let (late, last) = (last_values(arrivals(records, Role::Late)), last_retained(records));
    if late == last { Ok(()) } else { Err(format!("the late subscriber ends at {late:?}, not at {last:?}")) }
}

/// `connections` has each client's number of connections before the last message, and `retained` is what a new
/// subscriber has got after it.
pub fn check(records: &[Record], connections: &[usize], produced: usize, retained: &[Publish]) -> Report {
    let (mut report, last) = (Report::default(), last_retained(records));
    let idle = records.iter().flat_map(|record| &record.received).filter(|arrival| arrival.from == "idle");
    let idle = BTreeSet::from_iter(idle.map(|will| will.connection));
    let mut note = |id: &str, problems: Vec<String>| {
        report.violations.extend(problems.into_iter().map(|problem| format!("at {id}: {problem}")))
    };
    for subscriber in records.iter().filter(|record| record.is_publisher()) {
        let from = |id: &str| Vec::from_iter(subscriber.received.iter().filter(|arrival| arrival.from == id));
        for (sender, connections) in records.iter().zip(connections) {
            let (arrivals, fates) = (from(sender.id), &sender.connections[..connections.saturating_sub(1)]);
            note(subscriber.id, check_messages(&arrivals, reliable(sender)));
            note(subscriber.id, check_wills(&arrivals, sender.id, fates));
        }
        // The producer's last send can have been stored without an acknowledgement.
        let acknowledged =
            Vec::from_iter(from("producer").into_iter().filter(|arrival| arrival.number < produced));
        note(subscriber.id, check_messages(&acknowledged, 0..produced));
        let wills = Vec::from_iter(from("idle").iter().map(|will| will.connection));
        note(
            subscriber.id,
            Vec::from_iter(
                (!wills.iter().eq(&idle))
                    .then(|| format!("the idle clients' wills are {wills:?}, not {idle:?}")),
            ),
        );
        note(subscriber.id, check_last_values(subscriber.received.iter(), &last));
    }
    for sender in records {
        note("late", check_late(arrivals(records, Role::Late), sender));
    }
    let retained = Vec::from_iter(retained.iter().map(|message| Arrival::read(message, 0, Duration::ZERO)));
    note("a new subscriber", check_last_values(retained.iter().filter(|arrival| arrival.retain), &last));
    Report { summary: summary(records, produced), ..report }
}

/// Checks one sender's messages: the first arrivals at QoS 1 and 2 are exactly `expected`, all first arrivals are in
/// order, and only QoS 1 repeats.
fn check_messages(arrivals: &[&Arrival], expected: impl Iterator<Item = usize>) -> Vec<String> {
    let (mut problems, mut seen) = (Vec::new(), BTreeMap::<usize, &Arrival>::new());
    for arrival in arrivals.iter().filter(|arrival| arrival.kind != Kind::Will) {
        if let Some(first) = seen.get(&arrival.number) {
            if !matches!(arrival.kind, Kind::Qos1 | Kind::Produced) {
                problems.push(format!("{arrival:?} repeats {first:?}"));
            }
            continue;
        }
        if let Some((_, newest)) = seen.last_key_value().filter(|(newest, _)| **newest > arrival.number) {
            problems.push(format!("{arrival:?} was overtaken by {newest:?}"));
        }
        seen.insert(arrival.number, arrival);
    }
    let lost = expected.filter(|number| !seen.contains_key(number));
    problems.extend(
        lost.map(|number| format!("message {number} is lost, before {:?}", seen.range(number..).next())),
    );
    problems
}

/// Checks the number of wills of each ended connection, and their places among the client's messages.
fn check_wills(arrivals: &[&Arrival], id: &str, fates: &[Fate]) -> Vec<String> {
    let (mut problems, mut wills, mut newest) =
        (Vec::new(), BTreeMap::<usize, usize>::new(), None::<&Arrival>);
    for arrival in arrivals {
        let is_confirmed = fates.get(arrival.connection) != Some(&Fate::Unconfirmed);
        if arrival.kind == Kind::Will {
            *wills.entry(arrival.connection).or_default() += 1;
            if let Some(later) =
                newest.filter(|newest| is_confirmed && newest.connection > arrival.connection)
            {
                problems.push(format!("{arrival:?} follows its successor's {later:?}"));
            }
        } else if arrival.kind == Kind::Qos0 && wills.contains_key(&arrival.connection) {
            // Only these are never sent again on a later connection.
            problems.push(format!("{arrival:?} follows the will of its connection"));
        }
        if is_confirmed && newest.is_none_or(|newest| newest.connection < arrival.connection) {
            newest = Some(arrival);
        }
    }
    for (connection, fate) in fates.iter().enumerate() {
        let allowed = match fate {
            Fate::Lost => 1..=1,
            Fate::DisconnectApplied => 0..=0,
            Fate::Unconfirmed | Fate::DisconnectSent => 0..=1,
        };
        let count = wills.get(&connection).copied().unwrap_or(0);
        if !allowed.contains(&count) {
            problems.push(format!("connection {connection} of {id} is {fate:?} and has {count} wills"));
        }
    }
    problems
}

/// Checks that each new subscription gets a sender's retained value, and then every later one once.
fn check_late<'a>(arrivals: impl Iterator<Item = &'a Arrival>, sender: &Record) -> Vec<String> {
    let arrivals = Vec::from_iter(arrivals.filter(|arrival| arrival.from == sender.id));
    let next = |after: Option<usize>| {
        (after.map_or(0, |number| number + 1)..sender.sent.len())
            .find(|number| sender.sent[*number] == Kind::Retained)
    };
    let mut problems = Vec::new();
    for connection in arrivals.chunk_by(|a, b| a.received_on == b.received_on) {
        if !connection[0].retain && Some(connection[0].number) != next(None) {
            problems.push(format!("no retained message precedes {:?}", connection[0]));
        }
        let gaps = connection.windows(2).filter(|pair| Some(pair[1].number) != next(Some(pair[0].number)));
        problems.extend(gaps.map(|pair| format!("{:?} follows {:?}", pair[1], pair[0])));
    }
    problems
}

fn check_last_values<'a>(
    arrivals: impl Iterator<Item = &'a Arrival>,
    last: &BTreeMap<&str, usize>,
) -> Vec<String> {
    let values = last_values(arrivals);
    Vec::from_iter(
        (values != *last).then(|| format!("the retained values end at {values:?}, not at {last:?}")),
    )
}

fn last_values<'a>(arrivals: impl Iterator<Item = &'a Arrival>) -> BTreeMap<&'a str, usize> {
    let mut values = BTreeMap::new();
    let retained = arrivals.filter(|arrival| arrival.kind == Kind::Retained);
    values.extend(retained.map(|arrival| (&*arrival.from, arrival.number)));
    values
}

fn last_retained(records: &[Record]) -> BTreeMap<&str, usize> {
    let last = |record: &Record| record.sent.iter().rposition(|kind| *kind == Kind::Retained);
    records.iter().filter_map(|record| Some((record.id, last(record)?))).collect()
}

/// Returns the numbers of a client's messages at QoS 1 and 2.
fn reliable(record: &Record) -> impl Iterator<Item = usize> {
    (0..record.sent.len()).filter(|number| record.sent[*number] != Kind::Qos0)
}

fn arrivals(records: &[Record], role: Role) -> impl Iterator<Item = &Arrival> {
    records.iter().filter(move |record| record.role == role).flat_map(|record| &record.received)
}

fn summary(records: &[Record], produced: usize) -> String {
    let subscribers = Vec::from_iter(records.iter().filter(|record| record.is_publisher()));
    let mut lines = vec![
        format!("published: {:?}", count(records.iter().flat_map(|record| record.sent.iter().copied()))),
        format!("acknowledged to the RocketMQ producer: {produced}"),
        format!("packets sent again: {}", records.iter().map(|record| record.resent).sum::<usize>()),
        format!(
            "connections: {:?}",
            count(records.iter().flat_map(|record| record.connections.iter().copied()))
        ),
    ];
    let kinds = |arrivals: &mut dyn Iterator<Item = &Arrival>| count(arrivals.map(|arrival| arrival.kind));
    lines.extend(
        subscribers
            .iter()
            .map(|one| format!("received by {}: {:?}", one.id, kinds(&mut one.received.iter()))),
    );
    lines.push(format!(
        "received by the shared subscription: {:?}",
        kinds(&mut arrivals(records, Role::Shared))
    ));
    lines.push(format!("received by late subscribers: {:?}", kinds(&mut arrivals(records, Role::Late))));
    lines.join("\n")
}

fn count<T: Ord>(values: impl Iterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_default() += 1);
    counts
}
