//! Lets Gantry and its baseline take turns, and observes each run from outside the server.

use anyhow::Result;

use crate::pairs::UsageSnapshot;
use crate::procfs::{Counters, Work};
use crate::servers::{Environment, Metrics, Server};

/// What all scenarios are given.
pub struct Plan {
    pub env: Environment,
    pub pairs: u32,
    /// Messages of a drain. The other runs are fractions of it.
    pub size: usize,
    pub has_baseline: bool,
}

/// The runs of both sides, in order. `baseline` may be empty.
#[derive(Default)]
pub struct Rounds {
    pub gantry: Vec<Run>,
    pub baseline: Vec<Run>,
}

/// The result of one run.
pub struct Run {
    pub cpu: Figure,
    pub others: Vec<Figure>,
    /// Fraction of all CPUs that other processes used.
    pub foreign_cpu: f64,
}

/// One measured value.
#[derive(Clone, Copy)]
pub struct Figure {
    /// Its key in the report.
    pub name: &'static str,
    pub value: f64,
    /// The highest value that meets the target.
    pub target: Option<f64>,
}

impl Figure {
    pub fn new(name: &'static str, value: f64) -> Self {
        Self { name, value, target: None }
    }

    pub fn at_most(self, target: f64) -> Self {
        Self { target: Some(target), ..self }
    }
}

impl Plan {
    /// Starts the baseline unless only Gantry is to run.
    pub fn baseline(&self, start: impl FnOnce() -> Result<Server>) -> Result<Option<Server>> {
        self.has_baseline.then(start).transpose()
    }

    /// Runs a pair to warm up, then the pairs that count. Prints the progress to standard error.
    pub fn alternate(
        &self,
        gantry: &Server,
        baseline: Option<&Server>,
        run: impl Fn(&Server) -> Result<Run>,
    ) -> Result<Rounds> {
        run(gantry)?;
        baseline.map(&run).transpose()?;

        let mut rounds = Rounds::default();
        eprint!("  {} pairs ", self.pairs);
        let result = (0..self.pairs).try_for_each(|_| {
            rounds.gantry.push(run(gantry)?);
            rounds.baseline.extend(baseline.map(&run).transpose()?);
            eprint!(".");
            Ok(())
        });
        eprintln!();
        result.map(|()| rounds)
    }
}

/// What a server did during a load.
pub struct Observation {
    /// The work of the slave if there is one, and otherwise of the master.
    pub work: Work,
    foreign_cpu: f64,
    metrics_before: Metrics,
    metrics_after: Metrics,
}

impl Observation {
    /// Runs `load`. Its connections must stay open until this returns, because the mock's threads end with them.
    pub fn of(server: &Server, load: impl FnOnce() -> Result<()>) -> Result<Self> {
        let pids = server.pids();
        let observed = pids[pids.len() - 1];
        let metrics_before = server.metrics()?;
        let usage = UsageSnapshot::take(&pids)?;
        let counters = Counters::read(observed)?;

        load()?;

        let work = Counters::read(observed)?.since(&counters)?;
        let foreign_cpu = (&UsageSnapshot::take(&pids)? - &usage).foreign_cpu;
        Ok(Self { work, foreign_cpu, metrics_before, metrics_after: server.metrics()? })
    }

    /// Returns the increase of one of the master's counters, or `None` if it does not export it.
    pub fn increase(&self, name: &str) -> Option<f64> {
        self.metrics_after.increase(&self.metrics_before, name)
    }

    /// Returns a result whose CPU time is divided by `count` and reported as `cpu_name`.
    pub fn to_run(&self, cpu_name: &'static str, count: f64, others: Vec<Figure>) -> Run {
        Run { cpu: Figure::new(cpu_name, self.work.cpu_us / count), others, foreign_cpu: self.foreign_cpu }
    }
}
