//! The course of one row: cuts a node off, waits for the clients, reconnects it, and repeats that with the same clients.

use std::fs::File;
use std::io::Write;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use tests::application_ledger::outage::LONGEST_USUAL_GAP;
use tests::application_ledger::record::now;

use super::application::{Application, Kind, Sample};
use super::rows::{Fault, Row};
use super::servers::{self, Master};
use super::table::{Cut, Outcome};
use super::{TABLE_NODES, operator};
use crate::cluster::{Cluster, LONG, is_ready, pod_name};
use crate::install::SYSTEM;
use crate::kube::{Kube, Outage, until};
use crate::{diagnostics, say};

/// A cut ends after this time even if a client still pauses. An orderly consumer waits up to 80 s for a lost one's locks.
const LONGEST_CUT: Duration = Duration::from_secs(100);
/// Reading the record takes CPU time from what is measured.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A synchronous producer that still uses a lost master fails a send every 3 s.
const WITHOUT_FAILURE: Duration = Duration::from_secs(7);
/// Clients fetch routes every 30 s. Until then they may reach a new master through another member, and so would not
/// have a connection to lose.
const BETWEEN_ELECTIONS: Duration = Duration::from_secs(35);

/// A ready cluster with its running clients.
pub struct Run<'a> {
    row: &'static Row,
    cluster: Cluster<'a>,
    application: Application,
    dir: PathBuf,
    timeline: File,
}

/// The node of a cut, and the masters on it.
struct Target {
    node: u32,
    masters: Vec<Master>,
}

/// What is stopped besides the node. The fields are dropped in this order, and the operator needs the API server.
#[derive(Default)]
struct OtherOutages<'a> {
    outages: Vec<Outage>,
    _operator: Option<operator::Restore<'a>>,
}

impl<'a> Run<'a> {
    /// Starts the cluster and the clients. The record and the timeline go into `dir`.
    pub fn start(kube: &'a Kube, namespace: &str, row: &'static Row, dir: &Path) -> Run<'a> {
        let cluster = servers::create(kube, namespace, row);
        Application::create_pods(&cluster, row);
        servers::arrange(&cluster, row);
        say!(row.name, "the cluster is ready");

        let application = Application::start(&cluster, row, dir);
        let timeline = File::create(dir.join("timeline")).expect("the results directory is writable");
        Run { row, cluster, application, dir: dir.to_owned(), timeline }
    }

    /// Makes the cuts and checks the ledger. Adds each result to `outcome` as soon as it is known.
    pub fn measure(mut self, cuts: usize, outcome: &mut Outcome) {
        let mut served = self.until_served();
        if served.is_ok() && self.row.fault == Fault::MasterAndRoutes {
            outcome.failures.extend(self.switch_listener());
        }

        while served.is_ok() && outcome.cuts.len() < cuts {
            let target = self.prepare(outcome.cuts.last());
            let mut cut = self.cut(&target);
            served = self.until_served();

            // Only now have the consumers shown where the messages of the cut are stored.
            let brokers = self.measured_brokers(&target);
            cut.samples = self.application.samples(cut.times.clone(), &brokers);
            cut.after_return = self.application.samples(cut.times.end..now(), &brokers);
            self.announce(&cut.to_string());

            let has_new_masters = self.row.fault.has_election() && cut.paused.is_empty();
            outcome.cuts.push(cut);
            // After an outage of the API server, a kubelet may need a minute to start the operator.
            if outcome.cuts.len() < cuts {
                self.until_recovered(if has_new_masters { &target.masters } else { &[] });
            }
        }

        outcome.failures.extend(served.err());
        self.announce("the ledger is checked");
        outcome.failures.extend(self.application.finish());
    }

    /// Returns a failure for each producer with a failed send.
    fn switch_listener(&mut self) -> Vec<String> {
        let begin = now();
        self.announce(&format!("the listener changes to {}", self.row.listener));
        servers::switch_listener(&self.cluster, self.row.listener);
        until("the clients' open connections have moved to the relay", LONG, || {
            let direct =
                self.cluster.kube.broker_connections(self.row.clients_node, &self.application.pod_ip);
            direct.is_empty().then_some(()).ok_or(direct)
        });
        let mut failures = Vec::from_iter(self.until_served().err());

        for Sample { client, effect, .. } in self.application.samples(begin..now(), &servers::brokers()) {
            if !effect.failures.is_empty() {
                failures.push(format!(
                    "{client}: sends failed {:?} after the edit of the listener: {:?}",
                    effect.failures,
                    self.application.errors(&client, begin)
                ));
            }
        }
        failures
    }

    /// Chooses the node, another than the last if possible, and waits until the clients depend on it.
    fn prepare(&mut self, last: Option<&Cut>) -> Target {
        let mut masters = servers::masters(&self.cluster);
        let nodes = masters.iter().map(|master| master.node).filter(|node| *node != self.row.clients_node);
        let node = match self.row.fault {
            Fault::Consumer { node } => Some(node),
            _ => nodes.min_by_key(|node| last.is_some_and(|cut| cut.node == *node)),
        };
        let node = node.expect("a master runs on another node than the clients");
        masters.retain(|master| master.node == node);
        assert!(self.row.fault != Fault::FixedMaster || masters.len() == 1, "node{node} has both masters");

        if self.row.fault == Fault::MasterAndOperator {
            operator::run_on(self.cluster.kube, node, TABLE_NODES);
        }
        if let Some(last) = last.filter(|_| self.row.fault.has_election()) {
            sleep((last.times.start + BETWEEN_ELECTIONS).saturating_sub(now()));
        }

        let mut remaining = servers::masters(&self.cluster);
        remaining.retain(|master| master.node == node);
        assert_eq!(remaining, masters, "the masters on node{node} have changed before its cut");
        Target { node, masters }
    }

    /// Returns the cut without its samples, once the node is connected again.
    fn cut(&mut self, target: &Target) -> Cut {
        let lost = Vec::from_iter(target.masters.iter().map(|master| master.broker.clone()));
        let pods = self.cluster.pods("");
        let on_node = pods.iter().filter(|pod| pod["spec"]["nodeName"] == format!("node{}", target.node));
        let leader = self.cluster.status()["controllers"]["leader"].take();
        self.announce(&format!(
            "node{} runs {:?}, with the masters of {lost:?}; the controllers' leader is {leader}",
            target.node,
            Vec::from_iter(on_node.map(pod_name))
        ));

        let others = self.stop_others();
        let (outage, begin) = self.cluster.kube.drop_packets(target.node);
        self.announce(&format!("node{} is cut off since {}", target.node, begin.as_millis()));

        let brokers = self.measured_brokers(target);
        sleep(self.row.shortest_cut);
        let paused = loop {
            let paused = match self.row.fault {
                Fault::FixedMaster => self.failing_producers(&brokers),
                _ => self.paused_clients(&brokers),
            };
            if paused.is_empty() || now() > begin + LONGEST_CUT {
                break paused;
            }
            sleep(POLL_INTERVAL);
        };

        let end = now();
        drop(outage);
        self.announce(&format!("node{} is connected", target.node));
        drop(others);
        Cut {
            node: target.node,
            lost,
            times: begin..end,
            paused,
            samples: Vec::new(),
            after_return: Vec::new(),
        }
    }

    fn stop_others(&mut self) -> OtherOutages<'a> {
        if !matches!(self.row.fault, Fault::MasterAndControlPlane | Fault::MasterAndRoutes) {
            return OtherOutages::default();
        }

        let kube = self.cluster.kube;
        let mut others = OtherOutages { outages: Vec::new(), _operator: Some(operator::stop(kube)) };
        others.outages.push(kube.without_dns());
        others.outages.push(kube.without_api());
        if self.row.fault == Fault::MasterAndRoutes {
            others.outages.push(kube.without_name_servers(self.row.clients_node, &self.application.pod_ip));
        }
        self.announce("the operator, the API server and DNS are stopped");
        others
    }

    /// A group whose fixed master is lost takes no sends until its node returns, so it has no pause to measure.
    fn measured_brokers(&self, target: &Target) -> Vec<String> {
        let mut brokers = servers::brokers();
        if self.row.fault == Fault::FixedMaster {
            brokers.retain(|broker| target.masters.iter().all(|master| master.broker != *broker));
        }
        brokers
    }

    /// Returns the producers that could use another broker group, but whose recent sends have not all succeeded.
    fn failing_producers(&self, brokers: &[String]) -> Vec<String> {
        let mut samples = self.application.samples(now() - WITHOUT_FAILURE..now(), brokers);
        samples.retain(|sample| matches!(sample.kind, Kind::Sync | Kind::Async | Kind::Grpc));
        samples.retain(|Sample { effect, .. }| !effect.failures.is_empty() || !effect.pause().has_ended);
        samples.into_iter().map(|sample| sample.client).collect()
    }

    /// Returns the clients that some broker group has not served recently.
    fn paused_clients(&self, brokers: &[String]) -> Vec<String> {
        let samples = self.application.samples(recently(), brokers);
        let paused = samples.into_iter().filter(|sample| !sample.effect.pause().has_ended);
        paused.map(|sample| sample.client).collect()
    }

    /// Waits until every broker group serves every client. A panic would lose the ledger, which may explain a timeout.
    fn until_served(&mut self) -> Result<(), String> {
        let deadline = now() + LONG;
        sleep(LONGEST_USUAL_GAP);
        loop {
            let mut waiting = self.paused_clients(&servers::brokers());
            if let Fault::Consumer { .. } = self.row.fault {
                let groups = self.application.unshared_groups(recently(), &servers::brokers());
                waiting.extend(groups.iter().map(|group| format!("the second consumer of {group}")));
            }

            if waiting.is_empty() {
                self.announce("every client is served");
                return Ok(());
            }
            if now() > deadline {
                return Err(format!("{waiting:?} were not served for {LONG:?}, with every node connected"));
            }
            sleep(POLL_INTERVAL);
        }
    }

    fn until_recovered(&mut self, replaced: &[Master]) {
        // A status from before the cut would also look settled.
        until("the status has the new masters, and every pod is ready", LONG, || {
            let masters = servers::masters(&self.cluster);
            let is_old = |new: &Master| {
                replaced.iter().any(|lost| lost.broker == new.broker && lost.epoch == new.epoch)
            };
            if masters.iter().any(is_old) {
                return Err("a group has its old epoch".to_owned());
            }

            let unready = self.cluster.pods("").into_iter().find(|pod| !is_ready(pod));
            unready.map_or(Ok(()), |pod| Err(format!("{} is not ready", pod_name(&pod))))
        });
        self.cluster.until_settled(LONG);
        self.announce("the cluster has recovered");

        // The next cut may replace the operator's pods.
        diagnostics::copy_logs(SYSTEM, &self.dir);
    }

    fn announce(&mut self, text: &str) {
        say!(self.row.name, "{text}");
        writeln!(self.timeline, "{} {text}", now().as_millis()).expect("the results directory is writable");
        self.application.record_event(text);
    }
}

/// Returns the time in which a client that is served has made progress on every queue.
fn recently() -> Range<Duration> {
    let end = now();
    end - LONGEST_USUAL_GAP..end
}
