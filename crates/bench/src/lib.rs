//! Benchmarks for `gantry bench`. Measures the broker's throughput and cost against a mock broker that does only the
//! unavoidable work, on the same machine in the same run.
//!
//! | Module           | Purpose                                                                    |
//! |------------------|----------------------------------------------------------------------------|
//! | [`options`]      | the command line of `gantry bench`                                         |
//! | [`costs`]        | CPU time, file reads and waits per request, compared with the floor        |
//! | [`scenarios`]    | the timed scenarios `a` to `e`                                             |
//! | [`pairs`]        | alternating runs of Gantry and the mock, one server at a time               |
//! | [`load`]         | the generator: closed loop, windows, coalesced writes                      |
//! | [`mock`]         | the mock broker, which is the floor                                        |
//! | [`servers`]      | servers as processes: pinned, ready, stopped, their files removed          |
//! | [`catchup`]      | send latency while a slave catches up (no threshold)                       |
//! | [`topics`]       | send and startup cost with 10,000 topics and 1,000 groups                  |
//! | [`scale`]        | many groups, a cold or very long backlog, many connections, quotas         |
//! | [`growth`]       | costs at ten times the subscriptions, broker groups and consumers          |
//! | [`comparison`]   | compares `topics` and `scale` results with baselines                       |
//! | [`cluster`]      | a chosen load on a cluster that is already running                         |
//! | [`access`]       | cost of TLS and ACLs, and how soon changes to them take effect             |
//! | [`instructions`] | user instructions per request, by callgrind: the only result that can fail |
//! | [`limits`]       | hardware limits of this machine                                            |
//! | [`report`]       | text and JSON output, and the check against stored thresholds              |
//! | [`cpu`], [`procfs`] | CPU pinning; process resource use                                        |
//!
//! Nothing here is linked into a server, and no server is linked here: both sides run as processes.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod catchup;
pub mod cluster;
pub mod comparison;
pub mod costs;
pub mod cpu;
pub mod growth;
pub mod instructions;
pub mod limits;
pub mod load;
pub mod mock;
pub mod options;
mod page_cache;
pub mod pairs;
pub mod procfs;
pub mod report;
pub mod scale;
pub mod scenarios;
pub mod servers;
pub mod topics;

use anyhow::{Context, Result};

use options::{Benchmark, Hidden, Options};
use report::Report;
use scenarios::Scenario;
use servers::Environment;

/// Runs `gantry bench`.
///
/// # Errors
/// Fails if a server cannot be started or measured, or if a threshold is missed with `--check`.
pub fn run(options: &Options) -> Result<()> {
    match &options.hidden {
        Some(Hidden::Mock(arguments)) => return mock::run(arguments),
        Some(Hidden::Exec { program, arguments }) => return servers::exec(program, arguments),
        Some(Hidden::MockReplica { data, leader }) => return mock::run_replica(data, *leader),
        None => {}
    }
    let env = Environment::new(&options.data, options.servers.as_deref())?;
    let names = options.names();
    let mut report = Report::new(options);
    println!("{}", report.headline());
    // This process stays off the servers' CPU, unless a benchmark moves it there.
    cpu::pin(env.load_cpu)?;
    if names.contains(&Benchmark::Limits) {
        let cpus = limits::Cpus { server: env.server_cpu, load: env.load_cpu };
        let directory = env.fresh_directory("limits")?;
        report.add_limits(limits::measure(cpus, &directory)?);
        std::fs::remove_dir(&directory).context("remove the directory of the limits benchmark")?;
    }
    for case in costs::chosen(&names, options) {
        report.add_cost(case.measure(&env, options).with_context(|| format!("measure {}", case.id))?);
    }
    for scenario in Scenario::chosen(&names, options) {
        let pairs = pairs::measure(&scenario, &env, options)
            .with_context(|| format!("measure scenario {}", scenario.id))?;
        report.add_pairs(&scenario, pairs);
    }
    if names.contains(&Benchmark::Catchup) {
        report.add_catch_ups(catchup::measure(&env, options).context("measure catching up")?);
    }
    if names.contains(&Benchmark::Topics) {
        report.add_topics(topics::measure(&env, options).context("measure many topics")?);
    }
    for name in &names {
        report.add_findings(match name {
            Benchmark::Groups => scale::groups::measure(&env, options).context("measure many groups")?,
            Benchmark::Cold => scale::cold::measure(&env, options).context("measure a cold backlog")?,
            Benchmark::Scrub => scale::scrub::measure(&env, options).context("measure the scrub")?,
            Benchmark::Backlog => scale::backlog::measure(&env, options).context("measure a long backlog")?,
            Benchmark::Connections => {
                scale::connections::measure(&env, options).context("measure many connections")?
            }
            Benchmark::Tenants => scale::tenants::measure(&env, options).context("measure quotas")?,
            _ => continue,
        });
    }
    if names.contains(&Benchmark::Growth) {
        growth::measure(&env, options, |findings| report.add_findings(findings))?;
    }
    if names.contains(&Benchmark::Access) {
        report.add_access(access::measure(&env, options).context("measure TLS and ACLs")?);
    }
    if names.contains(&Benchmark::Instructions) {
        report.add_instructions(instructions::measure(&env)?);
    }
    report.finish(options)
}
