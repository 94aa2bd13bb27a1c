//! Ordered producers in every language under `gantry up`: scaling, restarts, outages and an upgrade.

use std::fs;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use testkit::campaign::seed;
use tests::application_ledger::ordered::steps::{Expected, Pauses};
use tests::application_ledger::ordered::{
    CLUSTER, INTERVAL, Platform, ROUTE_TIME, Run, Topic, broker_name, manifest, results_dir, scaling, spec,
};
use tests::application_ledger::workload::local_command;
use tests::cluster::Cluster;
use tests::command::{Environment, gantry, previous_release};

/// Name servers keep a group without a master writable for 30 s, which is also how often clients fetch their routes.
const ELECTION_TIME: Duration = Duration::from_secs(17);
/// Two and a half of those periods, so that every producer fetches a route during one of two elections.
const BETWEEN_ELECTIONS: Duration = Duration::from_secs(75);

#[test]
fn order_survives_a_scale_out_and_a_spread_with_a_failover() {
    Case::new("short", scaling::quick_spec()).run(scaling::short);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn order_survives_kills_during_each_step_of_scaling() {
    Case::new("kills", scaling::quick_spec()).run(|run| scaling::with_kills(run, seed()));
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn only_moving_keys_pause() {
    // A measured pause is too short by up to the time between two messages.
    Case { interval: INTERVAL / 4, ..Case::new("pauses", spec("Controller")) }.run(|run| {
        // A consumer falls behind while its JVM starts, which must not count as a pause of the first step.
        run.await_routes()?;
        scaling::without_faults(run)
    });
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn no_key_moves_in_a_restart_or_an_outage_in_mode_async() {
    Case::new("outage-async", spec("Async")).run(restart_and_outage);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn no_key_moves_in_a_restart_or_an_outage_in_mode_sync() {
    Case::new("outage-sync", spec("Sync")).run(restart_and_outage);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn no_key_moves_in_a_restart_or_an_outage_in_mode_controller() {
    Case::new("outage-controller", spec("Controller")).run(restart_and_outage);
}

#[test]
#[ignore = "takes minutes; make chaos runs it"]
fn no_key_of_an_ordinary_topic_moves_in_an_election() {
    Case { topic: Topic::Ordinary, ..Case::new("election", spec("Controller")) }.run(|run| {
        restart(run)?;

        let second = Instant::now() + BETWEEN_ELECTIONS;
        slow_election(run)?;
        sleep(second.saturating_duration_since(Instant::now()));
        slow_election(run)
    });
}

#[test]
#[ignore = "needs the programs of the previous release; make chaos runs it"]
fn no_key_moves_in_an_upgrade_or_a_rollback() {
    let release = previous_release();
    let environment = Environment::Release(&release);
    // Without a version, each `gantry up` accepts the manifest and runs its own servers.
    let mut spec = spec("Controller");
    spec.as_object_mut().unwrap().remove("version");

    Case { environment, ..Case::new("upgrade", spec) }.run(|run| {
        run.lag_on(&[0]);
        replace_gantry(run, "upgrade", Environment::Inherited, 2)?;

        // These would move keys if a release did not keep the list that the other has stored.
        outage(run)?;
        run.begin("scale 2 to 3", Expected::NO_MOVE);
        run.platform.scale(3);
        run.await_settled(3)?;
        run.await_routes()?;

        replace_gantry(run, "roll back", environment, 3)
    });
}

fn replace_gantry(
    run: &mut Run<'_, Local>,
    step: &'static str,
    environment: Environment<'_>,
    groups: usize,
) -> Result<(), String> {
    run.begin(step, Expected::NO_MOVE);
    run.platform.cluster.restart_all(true, environment);
    run.await_settled(groups)?;
    run.await_routes()
}

fn restart_and_outage(run: &mut Run<'_, Local>) -> Result<(), String> {
    restart(run)?;
    outage(run)
}

fn restart(run: &mut Run<'_, Local>) -> Result<(), String> {
    run.lag_on(&[0]);
    run.begin("rolling restart", Expected::NO_MOVE);
    let mut before = run.platform.cluster.members();
    before.retain(|member, _| member.contains("-broker-"));
    run.gantry(&["restart", CLUSTER])?;
    run.wait("every broker has restarted", |_| before.values().all(|process| !process.is_running()))?;

    run.await_settled(2)?;
    run.await_routes()
}

/// Takes the first broker group down. A shorter list would then move the keys of the other one too.
fn outage(run: &mut Run<'_, Local>) -> Result<(), String> {
    run.begin("group down", Expected::NO_MOVE.pausing(Pauses::AllExceptOn(1)));
    keep_down(run, ROUTE_TIME, |member| member.starts_with(&broker_name(0)))
}

fn slow_election(run: &mut Run<'_, Local>) -> Result<(), String> {
    run.begin("election", Expected::NO_MOVE);
    let master = run.platform.cluster.master(0);
    keep_down(run, ELECTION_TIME, |member| member == master || member.contains("-controller-"))
}

fn keep_down(
    run: &mut Run<'_, Local>,
    time: Duration,
    is_victim: impl Fn(&str) -> bool,
) -> Result<(), String> {
    let cluster = &run.platform.cluster;
    let mut victims = cluster.members();
    victims.retain(|member, _| is_victim(member));
    assert_eq!(victims.len(), 2, "{victims:?}");

    // Otherwise it would start them again at once.
    cluster.gantry().signal(Signal::STOP);
    victims.values().for_each(|process| process.signal(Signal::KILL));
    sleep(time);
    cluster.gantry().signal(Signal::CONT);

    run.await_routes()?;
    run.await_settled(2)
}

struct Case<'a> {
    /// Names the directory of its results.
    name: &'static str,
    spec: Value,
    topic: Topic,
    interval: Duration,
    environment: Environment<'a>,
}

impl Case<'_> {
    fn new(name: &'static str, spec: Value) -> Self {
        Case { name, spec, topic: Topic::Fifo, interval: INTERVAL, environment: Environment::Inherited }
    }

    fn run(self, schedule: impl FnOnce(&mut Run<'_, Local>) -> Result<(), String>) {
        let dir = super::create_dir();
        let cluster = Cluster::with_events(&manifest(&self.spec), &dir, self.environment);
        let command = local_command(&cluster.addresses(), self.interval, &dir);
        let mut local = Local { cluster, spec: self.spec };

        let run = Run::start(&mut local, command, self.topic, &dir);
        let results = results_dir(self.name);
        let mut failures = run.execute(&results, schedule);
        failures.extend(local.cluster.unexpected_exits());
        drop(local);

        // They explain the pauses of a run that passes.
        for file in ["record", "up.log"] {
            fs::copy(dir.join(file), results.join(file)).unwrap();
        }
        assert!(failures.is_empty(), "{}\nthe logs are in {}", failures.join("\n"), dir.display());
        fs::remove_dir_all(dir).unwrap();
    }
}

struct Local {
    cluster: Cluster,
    spec: Value,
}

impl Platform for Local {
    fn cluster(&self) -> Value {
        self.cluster.latest().unwrap_or_default()
    }

    fn scale(&mut self, groups: u32) {
        self.spec["brokers"]["groups"] = groups.into();
        self.cluster.edit(&manifest(&self.spec));
    }

    fn gantry(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(gantry());
        command.args(arguments).args(["-n", &self.cluster.addresses().name_servers]);
        command
    }

    fn kill_member(&self, member: &str) -> bool {
        self.cluster.members().get(member).inspect(|process| process.signal(Signal::KILL)).is_some()
    }

    /// No member outlives `gantry up`, so this kills them all.
    fn kill_operator(&mut self) {
        self.cluster.restart_all(false, Environment::Inherited);
    }
}
