//! The cost of a request in CPU time, system calls and waits, compared with a baseline that is usually the mock.
//!
//! Both servers stay up and take turns. A run is a fixed number of requests with one write in flight, and the client
//! runs on the server's CPU. Runs therefore do the same work, and do not include wake-ups of an idle CPU, whose cost
//! varies widely.

mod drain;
mod lagging;
mod layout;
mod results;
mod rounds;
mod send;
mod workers;

use anyhow::Result;
use protocol::header::Serialization;

use crate::cpu;
use crate::load::{Messages, Sender};
use crate::options::{Against, Benchmark, Options};
use crate::scenarios::TOPIC;
use crate::servers::Environment;
pub use results::Cost;
use rounds::{Plan, Rounds};

const DEFAULT_PAIRS: u32 = 9;
const BODY_BYTES: usize = 1024;
/// The target for the CPU time, relative to the mock's.
const NEAR_FLOOR: Option<f64> = Some(1.5);
/// The target for the CPU time of eight workers, relative to that of one.
const NEAR_ONE_WORKER: Option<f64> = Some(1.15);

/// One scenario.
pub struct Case {
    benchmark: Benchmark,
    /// Its name in `--only`.
    pub id: &'static str,
    conditions: &'static str,
    max_cpu_ratio: Option<f64>,
    run: fn(&Plan) -> Result<Rounds>,
}

const CASES: &[Case] = &[
    Case {
        benchmark: Benchmark::Send,
        id: "send-1",
        conditions: "1 frame per write",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| send::master(plan, 1),
    },
    Case {
        benchmark: Benchmark::Send,
        id: "send-7",
        conditions: "7 frames per write",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| send::master(plan, 7),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-tail",
        conditions: "pulls of 32 from the tail cache",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::TAIL),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-1",
        conditions: "pulls of 32 from the page cache, 1 queue",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::ONE_QUEUE),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-runs",
        conditions: "pulls of 32 from the page cache, 8 queues in runs of 16",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::RUNS),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-8",
        conditions: "pulls of 32 from the page cache, 8 alternating queues",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::ALTERNATING),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-1of8",
        conditions: "pulls of 32 from the page cache, 8 alternating queues, read one at a time",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::ONE_OF_EIGHT),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-1000",
        conditions: "pulls of 32 from the page cache, 1,000 queues",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| drain::measure(plan, layout::MANY_QUEUES),
    },
    Case {
        benchmark: Benchmark::Drain,
        id: "drain-large",
        conditions: "pulls of up to 1,024 messages and 256 KiB, 8 queues in runs of 16",
        max_cpu_ratio: None,
        run: drain::large,
    },
    Case {
        benchmark: Benchmark::Lagging,
        id: "lagging",
        conditions: "pulls of 32 from the disk, 8 of 1,000 queues, four workers",
        max_cpu_ratio: None,
        run: lagging::measure,
    },
    Case {
        benchmark: Benchmark::Workers,
        id: "workers-pull",
        conditions: "pulls as in drain-runs, eight workers on all CPUs",
        max_cpu_ratio: NEAR_ONE_WORKER,
        run: workers::pulls,
    },
    Case {
        benchmark: Benchmark::Workers,
        id: "workers-send",
        conditions: "sends to four waiting groups, eight workers on all CPUs",
        max_cpu_ratio: NEAR_ONE_WORKER,
        run: workers::sends,
    },
    Case {
        benchmark: Benchmark::Slave,
        id: "slave-1",
        conditions: "a synchronous slave, 1 frame per write to its master",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| send::slave(plan, 1),
    },
    Case {
        benchmark: Benchmark::Slave,
        id: "slave-7",
        conditions: "a synchronous slave, 7 frames per write to its master",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| send::slave(plan, 7),
    },
    Case {
        benchmark: Benchmark::Slave,
        id: "slave-64",
        conditions: "a synchronous slave, 64 frames per write to its master",
        max_cpu_ratio: NEAR_FLOOR,
        run: |plan| send::slave(plan, 64),
    },
    Case {
        benchmark: Benchmark::Slave,
        id: "slave-tls-7",
        conditions: "as slave-7, with TLS",
        max_cpu_ratio: None,
        run: |plan| send::slave_with_tls(plan, 7),
    },
    Case {
        benchmark: Benchmark::Slave,
        id: "slave-tls-64",
        conditions: "as slave-64, with TLS",
        max_cpu_ratio: None,
        run: |plan| send::slave_with_tls(plan, 64),
    },
];

/// Returns the names of all scenarios.
pub fn ids() -> Vec<&'static str> {
    CASES.iter().map(|case| case.id).collect()
}

/// Returns the selected scenarios.
pub fn chosen(names: &[Benchmark], options: &Options) -> impl Iterator<Item = &'static Case> {
    CASES.iter().filter(|case| names.contains(&case.benchmark) && options.includes(case.id))
}

impl Case {
    /// Starts the servers, runs the pairs and removes the files.
    pub fn measure(&self, env: &Environment, options: &Options) -> Result<Cost> {
        println!("\n{}: {}", self.id, self.conditions);
        let plan = Plan {
            // The scrub's reads depend on the duration of a run, not on its requests.
            env: env.with_workers(1).with_variable("GANTRY_SCRUB_BYTES_PER_SECOND", 0),
            pairs: options.pairs.unwrap_or(DEFAULT_PAIRS),
            size: options.size as usize,
            has_baseline: options.against == Against::Mock,
        };

        let rounds = cpu::pinned_to(&[env.server_cpu], || (self.run)(&plan))?;
        Ok(Cost::new(self, &rounds))
    }
}

/// Returns a producer with the headers that Java clients write by default.
fn sender(queues: usize, body: usize) -> Sender {
    Sender::new(&Messages { topic: TOPIC.to_owned(), queues, body, header: Serialization::Json }, 0)
}
