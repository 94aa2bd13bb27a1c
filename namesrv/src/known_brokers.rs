//! Asks the other name servers which brokers are running, so that a starting server knows whom to wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use daemon::tasks::Tasks;
use parking_lot::Mutex;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use remoting::CallError;

use crate::name_server::NameServer;
use crate::peers;

/// Interval between queries to one name server.
const QUERY_INTERVAL: Duration = Duration::from_millis(500);

/// The brokers that the other name servers list. They are queried until this value is dropped.
pub struct KnownBrokers {
    answers: Arc<Mutex<BTreeMap<String, Answer>>>,
    _queries: Tasks,
}

enum Answer {
    /// The name server may be running, but has not responded yet.
    Pending,
    /// Its address refuses connections or does not resolve, or it rejects the query.
    Absent,
    /// Its last list. A later failure does not show that these brokers have stopped, so the list is kept.
    Listed(BTreeSet<String>),
}

impl KnownBrokers {
    /// Starts querying `warmUpPeers`, or else `namesrvAddr`. With `warmUpMillis=0`, it queries none.
    pub fn watch(server: &Arc<NameServer>) -> KnownBrokers {
        let settings = server.settings();
        let addresses =
            if settings.warm_up_peers.is_empty() { &settings.name_servers } else { &settings.warm_up_peers };

        let answers = Arc::<Mutex<BTreeMap<_, _>>>::default();
        let mut queries = Tasks::default();
        for address in addresses.iter().filter(|_| !settings.warm_up.is_zero()) {
            answers.lock().insert(address.clone(), Answer::Pending);
            queries.spawn("warm-up", keep_querying(server.clone(), address.clone(), answers.clone()));
        }
        KnownBrokers { answers, _queries: queries }
    }

    /// Returns the listed brokers that `own` lacks.
    pub fn missing_in(&self, own: &ClusterInfo) -> Vec<String> {
        let mut listed = BTreeSet::new();
        for answer in self.answers.lock().values() {
            if let Answer::Listed(brokers) = answer {
                listed.extend(brokers.iter().cloned());
            }
        }
        listed.difference(&brokers_of(own)).cloned().collect()
    }

    /// Returns whether a name server may be running that has not responded yet.
    pub fn is_pending(&self) -> bool {
        self.answers.lock().values().any(|answer| matches!(answer, Answer::Pending))
    }
}

async fn keep_querying(
    server: Arc<NameServer>,
    address: String,
    answers: Arc<Mutex<BTreeMap<String, Answer>>>,
) {
    loop {
        let answer = query(&server, &address).await.unwrap_or_else(|error| match error {
            CallError::Connect { source, .. } if source.kind() != ErrorKind::TimedOut => Answer::Absent,
            _ => Answer::Pending,
        });
        if let Some(last) = answers.lock().get_mut(&address)
            && (matches!(answer, Answer::Listed(_)) || !matches!(last, Answer::Listed(_)))
        {
            *last = answer;
        }
        tokio::time::sleep(QUERY_INTERVAL).await;
    }
}

/// Uses a new connection each time, because the address may be a Service that also leads to a lost name server.
async fn query(server: &NameServer, address: &str) -> Result<Answer, CallError> {
    let client = peers::connect(server, address).await?;
    let response = client.call(RequestCode::GET_BROKER_CLUSTER_INFO, &NoFields, b"", peers::TIMEOUT).await?;

    let listed = ClusterInfo::decode(&response.body).ok().filter(|_| response.code == ResponseCode::SUCCESS);
    Ok(listed.map_or(Answer::Absent, |listed| Answer::Listed(brokers_of(&listed))))
}

/// Names each broker by its group and address. Its id changes in a failover.
fn brokers_of(cluster: &ClusterInfo) -> BTreeSet<String> {
    let groups = cluster.broker_addr_table.iter();
    groups
        .flat_map(|(name, group)| {
            group.broker_addrs.values().map(move |address| format!("{name} at {address}"))
        })
        .collect()
}
