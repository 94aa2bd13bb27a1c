//! Gantry on a real Kubernetes: three nodes on this host (`tests/kube`), the shipped charts, and the official Java clients in
//! pods. Each scenario has its own namespace. Run it with `make e2e`.
//!
//! `E2E=name` runs one scenario, or several with commas. `E2E_KEEP=1` leaves everything up. A Kubernetes that is already up is
//! used and left running; with `E2E_AS_IS=1` nothing is built or installed on it. The argument `up` starts the nodes and the
//! operator and runs no scenario.

mod access;
mod addresses;
mod admission;
mod archive;
mod children;
mod cluster;
mod container;
mod defaults;
mod deleted_node;
mod diagnostics;
mod documents;
mod drains;
mod examples;
mod failover;
mod gateway;
mod helm;
mod install;
mod kills;
mod kube;
mod leftovers;
mod lifecycle;
mod load;
mod lost_node;
mod migrate;
mod modes;
mod operators;
mod ordered;
mod orphans;
mod production;
mod proxy;
mod queue;
mod refusals;
mod restore;
mod rolling;
mod rules;
mod scaling;
mod stored_defaults;
mod takeover;
mod tools;
mod upgrade;
mod volumes;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use kube::Kube;
use queue::Queue;
use testkit::timed::is_timed;

/// An end-to-end test scenario.
struct Scenario {
    name: &'static str,
    /// Scenarios of one round run concurrently, longest first; see [`Queue`]. Those that disrupt the whole Kubernetes
    /// cluster get their own round.
    round: u32,
    /// Runs in the given namespace and returns a summary. Panics on failure.
    run: fn(&Kube, &str) -> String,
}

const SCENARIOS: &[Scenario] = &[
    Scenario { name: "examples", round: 1, run: examples::checks },
    Scenario { name: "container", round: 1, run: container::container },
    Scenario { name: "proxy", round: 1, run: proxy::proxy },
    Scenario { name: "documents", round: 1, run: documents::documents },
    Scenario { name: "refusals", round: 1, run: refusals::refusals },
    Scenario { name: "addresses", round: 1, run: addresses::addresses },
    Scenario { name: "helm", round: 1, run: helm::helm },
    Scenario { name: "ready", round: 1, run: examples::ready },
    Scenario { name: "gateway", round: 1, run: gateway::gateway },
    Scenario { name: "rules", round: 1, run: rules::rules },
    Scenario { name: "leftovers", round: 1, run: leftovers::leftovers },
    Scenario { name: "tools", round: 1, run: tools::tools },
    Scenario { name: "stored-defaults", round: 1, run: stored_defaults::from_stored_object },
    Scenario { name: "rolling", round: 1, run: rolling::rolling },
    Scenario { name: "scaling", round: 1, run: scaling::groups },
    Scenario { name: "volumes", round: 1, run: volumes::volumes },
    Scenario { name: "access", round: 1, run: access::access },
    Scenario { name: "admission", round: 1, run: admission::admission },
    Scenario { name: "lifecycle", round: 1, run: lifecycle::lifecycle },
    Scenario { name: "restore", round: 1, run: restore::restore },
    Scenario { name: "children", round: 1, run: children::children },
    Scenario { name: "orphans", round: 1, run: orphans::orphans },
    Scenario { name: "migration", round: 1, run: failover::migration },
    Scenario { name: "kills", round: 2, run: kills::kills },
    Scenario { name: "archive", round: 3, run: archive::archive },
    Scenario { name: "operators", round: 3, run: operators::two },
    Scenario { name: "drains", round: 3, run: drains::drains },
    Scenario { name: "failover", round: 4, run: failover::failover },
    Scenario { name: "lost-node", round: 5, run: lost_node::short },
    Scenario { name: "migrate", round: 6, run: migrate::migrate },
    Scenario { name: "takeover", round: 6, run: takeover::takeover },
    Scenario { name: "production", round: 7, run: production::production },
    Scenario { name: "deleted-node", round: 8, run: deleted_node::deleted_node },
    Scenario { name: "ordered", round: 9, run: ordered::kills },
    Scenario { name: "ordered-upgrade", round: 10, run: ordered::upgrade },
    Scenario { name: "upgrade", round: 11, run: upgrade::upgrade },
    Scenario { name: "upgrade-defaults", round: 12, run: stored_defaults::from_release },
    Scenario { name: PAUSES, round: 13, run: lost_node::table },
];

/// `E2E` has to name these, as `make chaos` does.
const ON_REQUEST: &[&str] = &[
    // `failover` and `lost-node` have most of these faults in the default mode, and the planner's model kills operators.
    "kills",
    "drains",
    // `stored-defaults` makes the same change of mode.
    "migration",
    // `failover` upgrades a cluster in the default mode, and the planner's model checks the order of restarts.
    "rolling",
    // The planner's tests have these edits and faults, and `orphans` deletes and adopts a cluster.
    "admission",
    "children",
    "lifecycle",
    "restore",
    // `rules` checks each validation rule on the API server, and the tests of `manifest` check the operator's.
    "refusals",
    // `helm` serves clients from the default cluster, and `make test` starts every example under `gantry up`.
    "examples",
    "ready",
    "container",
    // Too long for every run.
    "migrate",
    "takeover",
    "production",
    "deleted-node",
    "ordered",
    "ordered-upgrade",
    "upgrade",
    "upgrade-defaults",
    PAUSES,
];

/// The scenario that needs a fourth node. The others expect three.
const PAUSES: &str = "pauses";

/// Result of a scenario.
struct Outcome {
    name: &'static str,
    summary: Result<String, String>,
    time: Duration,
}

fn main() -> ExitCode {
    let has_argument = |word: &str| std::env::args().any(|argument| argument == word);
    if has_argument("--list") {
        let listed = SCENARIOS
            .iter()
            .filter(|scenario| !has_argument("--ignored") || ON_REQUEST.contains(&scenario.name));
        listed.for_each(|scenario| println!("{}: test", scenario.name));
        return ExitCode::SUCCESS;
    }
    let chosen = std::env::var("E2E").unwrap_or_default();
    let chosen: Vec<&str> = chosen.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
    let names: Vec<&str> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
    if let Some(unknown) = chosen.iter().find(|name| !names.contains(name)) {
        eprintln!("E2E: there is no scenario {unknown}; choose from {}", names.join(", "));
        return ExitCode::FAILURE;
    }
    if chosen.contains(&PAUSES) && chosen.len() > 1 {
        eprintln!("E2E: the scenario {PAUSES} needs another number of nodes than the others; run it alone");
        return ExitCode::FAILURE;
    }
    let nodes = if chosen == [PAUSES] { lost_node::TABLE_NODES } else { 3 };
    let stay = has_argument("up");
    let (kube, down) = install::up(nodes, stay || std::env::var_os("E2E_KEEP").is_some());
    if stay {
        return ExitCode::SUCCESS;
    }
    let mut outcomes = Vec::new();
    for round in 1..=SCENARIOS.iter().map(|scenario| scenario.round).max().unwrap_or(0) {
        let wanted = |scenario: &&Scenario| {
            let is_usual = chosen.is_empty() && !ON_REQUEST.contains(&scenario.name);
            scenario.round == round && (is_usual || chosen.contains(&scenario.name))
        };
        outcomes.extend(run_concurrently(&kube, SCENARIOS.iter().filter(wanted)));
    }
    let operator_errors = diagnostics::operator_errors(&kube);
    drop(kube);
    drop(down);
    print_results(&outcomes);
    operator_errors.iter().take(20).for_each(|line| println!("operator error: {line}"));
    let passed = outcomes.iter().all(|outcome| outcome.summary.is_ok()) && operator_errors.is_empty();
    if passed && !outcomes.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_concurrently(kube: &Kube, scenarios: impl Iterator<Item = &'static Scenario>) -> Vec<Outcome> {
    let queue = Queue::new(scenarios.collect());
    let lane = || {
        let mut outcomes = Vec::new();
        while let Some(scenario) = queue.start_next() {
            outcomes.push(run_scenario(kube, scenario));
            queue.finish(scenario);
        }
        outcomes
    };

    let count = if is_timed() { 1 } else { queue::LANES };
    std::thread::scope(|scope| {
        let lanes = Vec::from_iter((0..count).map(|_| scope.spawn(lane)));
        lanes.into_iter().flat_map(|lane| lane.join().expect("a scenario's panic is caught")).collect()
    })
}

fn run_scenario(kube: &Kube, scenario: &'static Scenario) -> Outcome {
    let Scenario { name, run, .. } = scenario;
    let namespace = format!("e2e-{name}");
    let begin = Instant::now();
    say!(name, "begins");
    let summary = catch_unwind(AssertUnwindSafe(|| {
        diagnostics::remove(kube, &namespace);
        kube.volumes();
        kube.namespace(&namespace);
        run(kube, &namespace)
    }));
    let summary = summary.map_err(panic_message);
    match &summary {
        Ok(summary) => say!(name, "ok: {summary}"),
        Err(why) => {
            say!(name, "FAILED: {why}");
            diagnostics::describe(kube, &namespace);
        }
    }
    // The load of a failed scenario would slow down those that follow until they fail too.
    if summary.is_ok() || std::env::var_os("E2E_KEEP").is_none() {
        kube.ctl(&format!("delete namespace {namespace} --wait=false --ignore-not-found"));
    }
    Outcome { name, summary, time: begin.elapsed() }
}

fn panic_message(panic: Box<dyn Any + Send>) -> String {
    match panic.downcast::<String>() {
        Ok(text) => *text,
        Err(panic) => {
            panic.downcast_ref::<&str>().map_or("a panic without a message", |text| *text).to_owned()
        }
    }
}

fn print_results(outcomes: &[Outcome]) {
    println!();
    for Outcome { name, summary, time } in outcomes {
        let (status, text) = match summary {
            Ok(text) => ("ok", text.as_str()),
            Err(why) => ("FAILED", why.lines().next().unwrap_or_default()),
        };
        println!("{status:6} {name:16} {:4.0} s  {text}", time.as_secs_f64());
    }
    let failed = outcomes.iter().filter(|outcome| outcome.summary.is_err()).count();
    println!("{} passed, {failed} failed", outcomes.len() - failed);
}

/// Returns the time since the first call, for the lines of progress.
pub fn clock() -> f64 {
    static START: OnceLock<Instant> = OnceLock::new();
    START.get_or_init(Instant::now).elapsed().as_secs_f64()
}

/// Prints a progress line with the elapsed time and the scenario name.
#[macro_export]
macro_rules! say {
    ($who:expr, $($what:tt)*) => {
        println!("[{:6.1}] {}: {}", $crate::clock(), $who, format_args!($($what)*))
    };
}
