//! Benchmark of the cost of TLS and ACLs, and of how soon certificate and ACL changes take effect.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use protocol::bodies::acl::DENY;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use serde::Serialize;

use crate::load::{self, LoadProfile, Pace, Sender, StopCondition, Stream, Target};
use crate::mock::Ack;
use crate::options::{Benchmark, Options};
use crate::pairs::{self, Run};
use crate::procfs;
use crate::report::{HEADINGS, median, row};
use crate::scenarios::{Scenario, TOPIC};
use crate::servers::{Environment, Security, Server, Side, USER, exchange, set_acl};

const TLS: Security = Security { tls: true, user: false };
const ACL: Security = Security { tls: false, user: true };
/// Within the usual limit of 1,024 open files.
const IDLE_CONNECTIONS: usize = 900;
/// Sends per second while the certificate is replaced.
const RATE: u32 = 5_000;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Results of the TLS and ACL benchmark.
#[derive(Debug, Serialize)]
pub struct Access {
    rounds: Vec<Round>,
    idle_connection_kib: f64,
    renewal: Renewal,
    withdrawal: Revocation,
}

/// Three runs of `b-64`, one after the other.
#[derive(Debug, Serialize)]
struct Round {
    plain: Run,
    tls: Run,
    #[serde(rename = "rights")]
    acl: Run,
}

#[derive(Debug, Serialize)]
struct Renewal {
    sends: u64,
    failed_sends: u64,
    seconds: f64,
}

#[derive(Debug, Serialize)]
struct Revocation {
    master_refuses_next_request: bool,
    slave_seconds: f64,
}

/// Runs the benchmark, with one round for each requested pair.
pub fn measure(env: &Environment, options: &Options) -> Result<Access> {
    let sends =
        Scenario { security: Security::default(), ..Scenario::chosen(&[Benchmark::B], options).remove(0) };
    println!("\naccess, with {}", sends.describe());
    let run = |security| pairs::run(Side::Gantry, &Scenario { security, ..sends.clone() }, env, options);
    let round = |_| Ok(Round { plain: run(Security::default())?, tls: run(TLS)?, acl: run(ACL)? });
    let rounds = (0..options.pairs()).map(round).collect::<Result<_>>()?;
    let start = |ack, security| Server::start(Side::Gantry, ack, &Environment { security, ..env.clone() });

    let server = start(Ack::Written, TLS)?;
    let idle_connection_kib = idle_connection_kib(&server).context("hold idle connections")?;
    let renewal = renew(&server, &sends).context("replace the certificate")?;
    server.stop()?;
    let server = start(Ack::Replicated, ACL)?;
    let withdrawal = revoke_permission(&server).context("revoke a permission")?;
    server.stop()?;
    Ok(Access { rounds, idle_connection_kib, renewal, withdrawal })
}

impl Access {
    /// Prints the results next to their thresholds.
    pub fn print(&self) {
        let runs = |of: fn(&Round) -> &Run| self.rounds.iter().map(of).collect::<Vec<_>>();
        let median_of = |of: fn(&Round) -> f64| median(self.rounds.iter().map(of).collect());
        println!("{HEADINGS}");
        println!("{}", row("plain", &runs(|round| &round.plain)));
        println!("{}", row("tls", &runs(|round| &round.tls)));
        println!("{}", row("acl", &runs(|round| &round.acl)));
        let acl_cpu_us = median_of(|round| round.acl.cpu_us - round.plain.cpu_us);
        let tls_cpu_us = median_of(|round| round.tls.cpu_us - round.plain.cpu_us);
        let tls_throughput = median_of(|round| round.tls.per_second / round.plain.per_second);
        let served = f64::from(!self.withdrawal.master_refuses_next_request);
        for (what, value, threshold) in [
            ("ACL: more CPU per send, us", acl_cpu_us, "<= 1"),
            ("TLS: more CPU per send, us", tls_cpu_us, "<= 1.5"),
            ("TLS: share of plain throughput", tls_throughput, ">= 0.6"),
            ("TLS: idle connection, KiB", self.idle_connection_kib, "<= 24"),
            ("new certificate: failed sends", self.renewal.failed_sends as f64, "0"),
            ("new certificate: in use after, s", self.renewal.seconds, "<= 5"),
            ("ACL revoked: still served by the master", served, "0"),
            ("ACL revoked: rejected by the slave after, s", self.withdrawal.slave_seconds, "<= 1"),
        ] {
            println!("{what:<48}{value:>9.3}  threshold {threshold}");
        }
    }
}

/// Sends a send-sized request that needs a permission but stores nothing. Returns whether it was authorized.
fn is_authorized(stream: &mut Stream, target: &Target) -> Result<bool> {
    let fields = Fields(&[("topic", TOPIC), ("queueId", "0")]);
    let response = exchange(stream, target.user.as_ref(), RequestCode::GET_MAX_OFFSET, &fields, &[0; 1024])?;
    Ok(response.view().header.code != ResponseCode::NO_PERMISSION.0)
}

fn idle_connection_kib(server: &Server) -> Result<f64> {
    let resident = || procfs::resident(server.pids()[0]).map(|(now, _)| now as f64);
    let open = |_| {
        let mut stream = server.target.connect(TIMEOUT)?;
        is_authorized(&mut stream, &server.target).map(|_| stream)
    };
    // The first connection also pages in the code, so it is not counted.
    let (_first, before) = (open(0)?, resident()?);
    let _idle = (0..IDLE_CONNECTIONS).map(open).collect::<Result<Vec<_>>>()?;
    Ok((resident()? - before) / 1024.0 / IDLE_CONNECTIONS as f64)
}

fn renew(server: &Server, sends: &Scenario) -> Result<Renewal> {
    let profile = LoadProfile { pace: Pace::PerSecond(RATE), ..sends.profile };
    let sender = |i| Sender::new(&sends.messages, i);
    let stop = StopCondition::Time { warm_up: Duration::from_secs(1), measured: Duration::from_secs(5) };
    let replace = || {
        let target = server.replace_certificate()?;
        seconds_until(|| Ok(target.connect(TIMEOUT).is_ok()))
    };
    thread::scope(|scope| {
        let mut replacing = None;
        let begin = || {
            replacing.get_or_insert_with(|| scope.spawn(replace));
            Ok(())
        };
        let outcome = load::run(server.target.clone(), profile, stop, sender, begin)?;
        let seconds =
            replacing.context("the load never began")?.join().map_err(|_| anyhow!("a thread panicked"))??;
        Ok(Renewal { sends: outcome.messages, failed_sends: outcome.errors, seconds })
    })
}

fn revoke_permission(server: &Server) -> Result<Revocation> {
    let master = &server.target;
    let slave = Target { address: server.replica.context("there is no slave")?, ..master.clone() };
    let (mut to_master, mut to_slave) = (master.connect(TIMEOUT)?, slave.connect(TIMEOUT)?);
    seconds_until(|| Ok(is_authorized(&mut to_master, master)? && is_authorized(&mut to_slave, &slave)?))?;
    set_acl(master.address, USER, DENY)?;
    let revoked_at = Instant::now();
    let master_refuses_next_request = !is_authorized(&mut to_master, master)?;
    seconds_until(|| Ok(!is_authorized(&mut to_slave, &slave)?))?;
    Ok(Revocation { master_refuses_next_request, slave_seconds: revoked_at.elapsed().as_secs_f64() })
}

fn seconds_until(mut condition: impl FnMut() -> Result<bool>) -> Result<f64> {
    let started = Instant::now();
    while !condition()? {
        ensure!(started.elapsed() < TIMEOUT, "no effect within {TIMEOUT:?}");
        thread::sleep(Duration::from_millis(10));
    }
    Ok(started.elapsed().as_secs_f64())
}
