//! `drain --ordered`: moves topics to the other side, so that no message overtakes an older one. The steps and the readers
//! are those of a move for scaling (docs/internals/queue-lists.md). But a Java broker cannot reject the sends to one
//! topic, and its name servers serve no queue list, so the user pauses the producers. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::topic_settings::list_state;
use members::backlog::Unread;
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::route::QueueData;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::{HALF_TOPIC, SCHEDULE_TOPIC};
use queue_list::declared::{self, ORDERED};
use queue_list::{Layout, LayoutState, Phase};

use super::snapshot::{Group, NameServer, Side, Snapshot, StageOptions, topics_of};
use super::step::{Action, Change, Condition, Step, abbreviate_list};
use super::{acl, copy, discovery, drain, ordered, preconditions, queues, remember};

/// Producers count as paused after this long without a message. Late messages are still drained afterwards.
const PAUSED_AFTER: Duration = Duration::from_secs(5);

type Topics<'a> = BTreeSet<&'a str>;

/// Moves the topics of `--ordered` away from one side. The backlogs of both sides must be counted, for these topics only.
pub fn decide(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Step {
    let moving = Move { snapshot, options, from, to: from.other() };
    moving
        .refuse()
        .or_else(|| remember::update(snapshot, options))
        .or_else(|| moving.prepare())
        .or_else(|| moving.close())
        .or_else(|| moving.open())
        .unwrap_or_else(|| moving.resume())
}

struct Move<'a> {
    snapshot: &'a Snapshot,
    options: &'a StageOptions,
    from: Side,
    to: Side,
}

impl<'a> Move<'a> {
    fn refuse(&self) -> Option<Step> {
        let Move { snapshot, options, to, .. } = *self;
        let obstacle = options.ordered.iter().find_map(|topic| self.describe_obstacle(topic));
        let failure = obstacle.or_else(|| preconditions::describe_incomplete_view(snapshot, options));
        failure.map(Step::Fail).or_else(|| preconditions::require_writable(snapshot, to))
    }

    fn describe_obstacle(&self, topic: &str) -> Option<String> {
        let Move { snapshot, from, .. } = *self;
        if self.copies(from, topic).next().is_none() {
            return Some(format!("the {} brokers have no topic {topic}; check --ordered", from.as_str()));
        }
        if let Some(conf) = ordered::order_configuration(snapshot, topic) {
            return Some(format!(
                "the order configuration {conf} ties topic {topic} to its brokers; pause its producers, give the topic \
                 exactly these write queues, then run mqadmin updateOrderConf -m delete -t {topic}"
            ));
        }
        if queues::total(&queues::listed(snapshot.side(from), topic)) == 0 && !self.has_queues(self.to, topic)
        {
            return Some(format!(
                "topic {topic} has no write queues; give it some, or leave it out of --ordered"
            ));
        }

        // Once the target has its queues, read-only ones are those that an interrupted move has closed.
        queues::describe_foreign_queues(snapshot, topic).or_else(|| {
            queues::describe_unused_queues(snapshot, from, topic).filter(|_| !self.is_prepared(topic))
        })
    }

    /// Returns the next step that gives the target its queues, read-only, and the consumer groups that read them.
    fn prepare(&self) -> Option<Step> {
        let Move { snapshot, options, from, to } = *self;
        let unprepared = self.select(|topic| {
            let is_due = snapshot.accepts_writes(from, topic) || !self.has_queues(to, topic);
            is_due && !snapshot.accepts_writes(to, topic)
        });
        let queues = || unprepared.iter().flat_map(|topic| self.set_queues(topic)).collect();

        let readers = snapshot.readers();
        let is_moved = |topic: &str| options.ordered.contains(topic);
        let is_reader = |group: &str| {
            options
                .ordered
                .iter()
                .any(|topic| readers.get(topic.as_str()).is_some_and(|all| all.contains(group)))
        };
        let definitions = |target: &Group| {
            let mut changes = copy::missing_groups(snapshot, from, target, &is_reader);
            if from == Side::Old && !unprepared.is_empty() {
                changes.extend(acl::missing_users(snapshot, target));
            }
            changes
        };

        Step::apply(self.remove_lists(to, &unprepared))
            .or_else(|| Step::apply(queues()))
            .or_else(|| copy::on_all(snapshot, to, &definitions))
            .or_else(|| {
                copy::on_all(snapshot, to, &|target| copy::positions(snapshot, from, target, &is_moved))
            })
    }

    /// Returns the next step until no route leads producers to the source. Nothing is closed while a consumer would
    /// prolong the pause.
    fn close(&self) -> Option<Step> {
        let Move { snapshot, options, from, to } = *self;
        let open =
            self.select(|topic| self.copies(from, topic).any(|(_, copy)| perm::is_writeable(copy.perm)));
        if open.is_empty() {
            let all = self.select(|_| true);
            return Step::apply(self.remove_lists(from, &all));
        }

        // With queues on both sides, keys also move between the queues of the target. So those are drained first.
        let shared =
            self.select(|topic| snapshot.accepts_writes(from, topic) && snapshot.accepts_writes(to, topic));
        let is_open = |topic: &str| open.contains(topic);
        let obstacle = discovery::missing_consumer(snapshot, options, to, &is_open)
            .or_else(|| discovery::unknown_consumer(snapshot, options))
            .or_else(|| self.describe_delayed(&open))
            .or_else(|| self.describe_late_reader(&open))
            .or_else(|| self.describe_unread(to, &(&open - &shared)));
        if let Some(obstacle) = obstacle {
            return Some(Step::Wait(obstacle));
        }

        let names = abbreviate_list(&open);
        if options.only_prepares {
            return Some(Step::Done(format!(
                "The move of {names} is prepared.\nNext: pause the producers, and repeat the command without --prepare"
            )));
        }

        let (side, topics) = if shared.is_empty() { (from, &open) } else { (to, &shared) };
        let close = Step::Apply(copy::set_writable(snapshot, side, false, |_, topic| topics.contains(topic)));
        let paused = Condition {
            request: Some(format!("Pause the producers of {names} now.")),
            ..Condition::quiet(
                snapshot.all(),
                &is_open,
                PAUSED_AFTER.min(options.route_time),
                "they send nothing",
            )
        };
        Some(Step::After(paused, Box::new(close)))
    }

    /// Returns the next step until the target is writable.
    fn open(&self) -> Option<Step> {
        let Move { snapshot, options, from, to } = *self;
        let closed =
            self.select(|topic| self.copies(to, topic).any(|(_, copy)| !perm::is_writeable(copy.perm)));
        let is_closed = |topic: &str| closed.contains(topic);
        if closed.is_empty() {
            return None;
        }
        if options.only_prepares {
            let names = abbreviate_list(&closed);
            return Some(Step::Fail(format!(
                "the move of {names} has begun; repeat the command without --prepare"
            )));
        }
        if let Some(route) = snapshot.writable_route(from, is_closed) {
            // An interrupted move back can leave a route that the broker corrects only when its topic changes.
            let copies = closed.iter().flat_map(|topic| self.copies(from, topic));
            let again = copies.map(|(group, copy)| Change::permission(copy, copy.perm).on(from, group));
            return Some(Step::after(options.route_time, &route, Step::Apply(again.collect())));
        }

        let protect = |topic| if to == Side::New { self.hold_sends(topic) } else { self.open_route(topic) };
        let mut actions = Vec::from_iter(closed.iter().copied().flat_map(protect));
        actions.extend(copy::set_writable(snapshot, to, true, |_, topic| is_closed(topic)));

        // A move back that is withdrawn has removed the list, and the new one may give keys other queues.
        let unlisted = self.select(|topic| {
            let has_list = self.copies(to, topic).any(|(_, copy)| list_state(copy).is_some());
            to == Side::New && is_closed(topic) && !has_list
        });
        let obstacle = self
            .describe_transaction(&closed)
            .or_else(|| self.describe_delayed(&closed))
            .or_else(|| self.describe_unread(from, &closed))
            .or_else(|| self.describe_unread(to, &unlisted))
            .or_else(|| discovery::missing_consumer(snapshot, options, to, &is_closed));

        // Consumers catch up while the last producers fetch their route.
        let what = format!("no message arrives at the {} brokers", from.as_str());
        let quiet = Condition::quiet(snapshot.side(from), &is_closed, options.route_time, &what);
        Some(Step::After(quiet, Box::new(obstacle.map_or(Step::Apply(actions), Step::Wait))))
    }

    /// A producer that fetched the route while only some groups were writable would choose other queues later.
    fn resume(&self) -> Step {
        let Move { snapshot, options, from, to } = *self;
        if let Some(route) = snapshot.missing_route(to, perm::WRITE, &|topic| options.ordered.contains(topic))
        {
            return Step::Wait(route);
        }

        let mut admissions = Vec::new();
        for (group, copy) in options.ordered.iter().flat_map(|topic| self.copies(to, topic)) {
            if let Some(state) =
                list_state(copy).filter(|state| matches!(state.phase, Phase::Settling { .. }))
            {
                let stable = LayoutState { phase: Phase::Stable, ..state };
                admissions.push(set_list(copy, Some(stable)).on(to, group));
            }
        }

        let next = if from == Side::Old { "drain" } else { "join --undo" };
        let done = Step::Done(format!(
            "The {} brokers now accept the messages of {}. Resume the producers.\n\
             Next, once all ordered topics have moved: gantry migrate {next}, without --ordered",
            to.as_str(),
            abbreviate_list(&options.ordered)
        ));
        Step::after(
            options.route_time,
            "producers fetch the complete route",
            Step::apply(admissions).unwrap_or(done),
        )
    }

    /// Returns whether the target has as many queues as the source. The old cluster keeps its own distribution.
    fn is_prepared(&self, topic: &str) -> bool {
        let source = queues::listed(self.snapshot.side(self.from), topic);
        let target = queues::declared(self.snapshot.side(self.to), topic);
        match self.to {
            Side::Old => queues::total(&source) == queues::total(&target),
            Side::New => queues::is_equivalent(&source, &target),
        }
    }

    /// Returns the actions that give the target the topic's queues. A new broker group without any gets the topic all the
    /// same: it keeps the route while the others are down, when a producer would otherwise recreate the topic.
    fn set_queues(&self, topic: &str) -> Vec<Action> {
        let Move { snapshot, from, to, .. } = *self;
        let targets = snapshot.side(to);
        let counts = if self.is_prepared(topic) {
            queues::declared(targets, topic)
        } else {
            queues::placed(&queues::listed(snapshot.side(from), topic), targets.len())
        };
        let template = copy::portable(topics_of(snapshot.side(from))[topic]);

        let mut actions = Vec::new();
        for (group, count) in targets.iter().zip(counts) {
            let existing = group.topics.get(topic);
            let count = count.cast_signed();
            let is_marked = existing.is_some_and(|copy| declared::ordered(&copy.attributes) == Some(true));
            if existing.map_or(0, |copy| copy.write_queue_nums) == count && (is_marked || to == Side::Old) {
                continue;
            }

            let with_history = existing.filter(|_| !group.never_written.contains(topic));
            let mut config = existing.map_or_else(|| template.clone(), Change::without_attributes);
            config.write_queue_nums = count;
            config.read_queue_nums = with_history.map_or(count, |copy| copy.read_queue_nums.max(count));
            config.perm &= !perm::WRITE;
            if to == Side::New {
                config.attributes.insert(ORDERED.to_owned(), true.to_string());
            }
            actions.push(Change::Queues(config).on(to, group));
        }
        actions
    }

    /// Returns the actions that give a topic its fixed queue list on the new brokers. In this phase they reject sends, so a
    /// producer that is not paused cannot use a route in which only some of them are writable.
    fn hold_sends(&self, topic: &str) -> Vec<Action> {
        let names = self.snapshot.new.iter().map(|group| group.name.clone());
        let first =
            Layout::first(BTreeMap::from_iter(names.zip(queues::declared(&self.snapshot.new, topic))));
        let Some(first) = first else { return Vec::new() };

        let mut actions = Vec::new();
        for (group, copy) in self.copies(Side::New, topic) {
            let phase = Phase::Settling { since: None };
            let state = match list_state(copy) {
                Some(state) if state.phase == phase => continue,
                Some(state) => LayoutState { phase, ..state },
                None => LayoutState { group: group.name.clone(), current: first.clone(), phase },
            };
            actions.push(set_list(copy, Some(state)).on(Side::New, group));
        }
        actions
    }

    /// Returns the actions that put all old queues of a topic into its routes before the first becomes writable. Java brokers
    /// accept any send, so a producer that is not paused must never get a part of them.
    fn open_route(&self, topic: &str) -> Vec<Action> {
        let used = self.copies(Side::Old, topic).filter(|(_, copy)| copy.write_queue_nums > 0);
        let queues = Vec::from_iter(used.map(|(group, copy)| QueueData {
            broker_name: group.name.clone(),
            perm: copy.perm | perm::WRITE,
            read_queue_nums: copy.read_queue_nums,
            topic_sys_flag: copy.topic_sys_flag,
            write_queue_nums: copy.write_queue_nums,
        }));
        // The queues of one broker group enter the route together.
        if queues.len() < 2 {
            return Vec::new();
        }

        let change = Change::Route { topic: topic.to_owned(), queues };
        let at = |server: &NameServer| Action {
            side: Side::Old,
            address: server.address.clone(),
            change: change.clone(),
        };
        self.snapshot.name_servers.iter().map(at).collect()
    }

    /// Returns the actions that remove the fixed queue lists of a closed side. Gantry's name servers would route producers
    /// by them.
    fn remove_lists(&self, side: Side, topics: &Topics) -> Vec<Action> {
        let copies = topics.iter().flat_map(|topic| self.copies(side, topic));
        let listed = copies.filter(|(_, copy)| list_state(copy).is_some());
        listed.map(|(group, copy)| set_list(copy, None).on(side, group)).collect()
    }

    fn describe_late_reader(&self, topics: &Topics) -> Option<String> {
        self.snapshot.side(self.from).iter().find_map(|group| {
            let backlog = group.backlog.as_ref()?;
            let is_late = |unread: &&Unread| {
                let late = backlog.late_readers.get(&unread.topic);
                unread.group.as_ref().is_none_or(|reader| late.is_some_and(|late| late.contains(reader)))
            };
            let mut unread = backlog.unread.iter().filter(|unread| topics.contains(unread.topic.as_str()));
            unread.find(is_late).map(|unread| describe(group, unread))
        })
    }

    fn describe_unread(&self, side: Side, topics: &Topics) -> Option<String> {
        let is_selected = |topic: &str| topics.contains(topic);
        self.snapshot.side(side).iter().find_map(|group| {
            let Some(backlog) = &group.backlog else {
                return Some(format!("{} has not been counted", group.name));
            };
            let unread = backlog.unread.iter().find(|unread| is_selected(&unread.topic));
            unread
                .map(|unread| describe(group, unread))
                .or_else(|| drain::describe_broadcast(self.snapshot, self.options, group, &is_selected))
        })
    }

    /// A commit appends its message to the old queue, behind which the key's next message must follow.
    fn describe_transaction(&self, topics: &Topics) -> Option<String> {
        self.snapshot.side(self.from).iter().find_map(|group| {
            let topic = topics.iter().find(|topic| group.topics_in_transactions.contains(**topic))?;
            Some(format!(
                "{} may have an open transaction of topic {topic} (--abandon {HALF_TOPIC} continues without it)",
                group.name
            ))
        })
    }

    /// A delayed message arrives in the old queue, so its key's later messages could overtake it.
    fn describe_delayed(&self, topics: &Topics) -> Option<String> {
        let groups = self.snapshot.side(self.from);
        let delayed = self.select(|topic| {
            topics.contains(topic) && groups.iter().any(|group| group.topics_with_delays.contains(topic))
        });
        (!delayed.is_empty()).then(|| {
            format!(
                "delayed messages of {} are not due (stop sending new ones; with --abandon {SCHEDULE_TOPIC}, they arrive \
                 after the move, out of order)",
                abbreviate_list(&delayed)
            )
        })
    }

    fn select(&self, is_selected: impl Fn(&str) -> bool) -> Topics<'a> {
        self.options.ordered.iter().map(String::as_str).filter(|topic| is_selected(topic)).collect()
    }

    fn copies(&self, side: Side, topic: &str) -> impl Iterator<Item = (&'a Group, &'a TopicConfig)> {
        self.snapshot.side(side).iter().filter_map(move |group| Some((group, group.topics.get(topic)?)))
    }

    fn has_queues(&self, side: Side, topic: &str) -> bool {
        self.copies(side, topic).any(|(_, copy)| copy.write_queue_nums > 0)
    }
}

fn set_list(copy: &TopicConfig, state: Option<LayoutState>) -> Change {
    Change::List(SetQueueLayout {
        topic: copy.topic_name.clone(),
        expected: list_state(copy).map(|state| state.attributes()).unwrap_or_default(),
        state: state.map(|state| state.attributes()).unwrap_or_default(),
        ..SetQueueLayout::default()
    })
}

fn describe(at: &Group, unread: &Unread) -> String {
    let Unread { topic, messages, .. } = unread;
    let held = format!("{} holds {messages} messages of topic {topic}", at.name);
    match &unread.group {
        None => format!("{held}, which has no consumer group (--abandon {topic} continues without them)"),
        Some(group) if unread.is_connected => format!("{held} that consumer group {group} has yet to read"),
        Some(group) => {
            format!(
                "{held} for consumer group {group}, which has no consumers (--abandon {group} continues without it)"
            )
        }
    }
}
