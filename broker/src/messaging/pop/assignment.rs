//! QUERY_ASSIGNMENT (400): assigns queues of the whole cluster to a consumer, in pull or POP mode. Clients query any
//! broker, so all brokers, including Java ones, must compute the same result.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use client::{Connections, namesrv};
use protocol::bodies::assignment::{
    MessageQueueAssignment, MessageQueueAssignments, MessageRequestMode, QueryAssignment,
};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::route::QueueData;
use protocol::bodies::topic_config::perm;
use protocol::names::{MAX_RETRY_TOPIC, RETRY_PREFIX};
use remoting::transfers::Allowance;
use tokio::task::JoinSet;

use super::PopContext;
use crate::base::budget::Reservation;
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;
use crate::catalog::tables::usage::string_bytes;
use crate::log::peers::external_options;
use crate::messaging::response::{HandlerResult, LongPoll};

/// Total timeout for the name server lookup. Clients wait 3 s.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Approximate memory of a lookup in progress.
const LOOKUP_BYTES: usize = 4096;

/// Responds once a name server has returned the topic's queues.
pub fn query(context: &Arc<PopContext>, request: QueryAssignment) -> HandlerResult {
    // All lookups share one connection, which a name server would close after an oversized request.
    if request.topic.len() > MAX_RETRY_TOPIC {
        return unknown();
    }
    HandlerResult::suspend(Query {
        context: context.clone(),
        request,
        queues: Arc::default(),
        lookup: JoinSet::new(),
        memory: Reservation::default(),
    })
}

struct Query {
    context: Arc<PopContext>,
    request: QueryAssignment,
    queues: Arc<OnceLock<Option<Vec<QueueData>>>>,
    lookup: JoinSet<()>,
    memory: Reservation,
}

impl LongPoll for Query {
    fn timeout(&self) -> Duration {
        LOOKUP_TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        let queues = self.queues.get()?.as_ref().map(|groups| readable_queues(&self.request.topic, groups));
        let assigned = queues.and_then(|queues| assign(&self.context, &self.request, &queues));
        Some(Ok(assigned.map_or_else(unknown, |assigned| HandlerResult::body(&assigned))))
    }

    fn register(&mut self, wake_handle: WakeHandle) -> bool {
        let QueryAssignment { client_id, consumer_group, strategy_name, .. } = &self.request;
        let bytes = LOOKUP_BYTES + string_bytes([client_id, consumer_group, strategy_name]);
        if self.context.budgets.memory.resize(&mut self.memory, bytes).is_err() {
            return false;
        }

        let servers = name_servers(&self.context);
        let topic = self.request.topic.clone();
        let queues = self.queues.clone();

        self.lookup.spawn(async move {
            let _ = queues.set(look_up(&servers, &topic).await);
            wake_handle.wake();
        });
        true
    }

    fn unregister(&mut self, _: &WakeHandle) {
        self.lookup.abort_all();
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        Ok(unknown())
    }
}

/// Returns a response without assignments, so that the client keeps its queues. After an error response it would never
/// query a broker again.
fn unknown() -> HandlerResult {
    HandlerResult::bytes(b"{}".to_vec())
}

struct NameServer {
    address: String,
    connections: Connections,
}

/// Returns the name servers in the order in which to query them. During a migration the external ones come first, because
/// only they know the queues of both clusters.
fn name_servers(context: &PopContext) -> Vec<NameServer> {
    let own = context.pop.name_servers.get_or_init(|| Connections::new(context.client_options()));
    let external = context.pop.external_name_servers.get_or_init(|| Connections::new(external_options()));
    let live = context.live.load();

    let first = live.external_in_effect().map(|address| (address, external));
    let then = live.name_servers.iter().map(|address| (address, own));
    first
        .chain(then)
        .map(|(address, connections)| NameServer {
            address: address.clone(),
            connections: connections.clone(),
        })
        .collect()
}

/// Returns the queue counts of a topic from the first name server that knows it.
async fn look_up(servers: &[NameServer], topic: &str) -> Option<Vec<QueueData>> {
    for NameServer { address, connections } in servers {
        let route = async { namesrv::topic_route(&connections.to(address).await.ok()?, topic).await.ok() };
        if let Ok(Some(route)) = tokio::time::timeout(LOOKUP_TIMEOUT / servers.len() as u32, route).await {
            return Some(route.queue_datas);
        }
    }
    None
}

/// Returns the readable queues of a topic, sorted.
fn readable_queues(topic: &str, groups: &[QueueData]) -> Vec<MessageQueue> {
    let mut queues = Vec::new();
    for group in groups.iter().filter(|group| perm::is_readable(group.perm)) {
        let queue = |queue_id| MessageQueue {
            broker_name: group.broker_name.clone(),
            queue_id,
            topic: topic.to_owned(),
        };
        queues.extend((0..group.read_queue_nums).map(queue));
    }

    queues.sort();
    queues
}

fn assign(
    context: &PopContext,
    r: &QueryAssignment,
    queues: &[MessageQueue],
) -> Option<MessageQueueAssignments> {
    let (mode, neighbours) = match context.request_modes.get(&r.topic, &r.consumer_group) {
        Some(set) => (set.mode, set.pop_share_queue_num.max(0) as usize),
        None if r.topic.starts_with(RETRY_PREFIX) => (MessageRequestMode::Pull, 0),
        None => (context.config.pop.default_mode, 0),
    };

    let chosen = decide(r, mode, neighbours, &context.clients.consumer_list(&r.consumer_group).ids, queues)?;
    let assignment = |message_queue| MessageQueueAssignment { attachments: None, message_queue, mode };
    Some(MessageQueueAssignments { message_queue_assignments: chosen.into_iter().map(assignment).collect() })
}

/// Chooses a client's queues. In POP mode it also gets those of the next `neighbours` clients, or all queues if that
/// is 0. Returns `None` if the client or its strategy is unknown.
fn decide(
    r: &QueryAssignment,
    mode: MessageRequestMode,
    neighbours: usize,
    clients: &[String],
    queues: &[MessageQueue],
) -> Option<BTreeSet<MessageQueue>> {
    let pops = mode == MessageRequestMode::Pop;
    if r.message_model == MessageModel::Broadcasting || queues.is_empty() {
        return Some(queues.iter().cloned().collect());
    }
    if pops && (neighbours == 0 || neighbours + 1 >= clients.len()) {
        return Some(queues.iter().map(|queue| MessageQueue { queue_id: -1, ..queue.clone() }).collect());
    }

    let own = clients.iter().position(|client| *client == r.client_id)?;
    if pops && clients.len() > queues.len() {
        return Some([queues[own % queues.len()].clone()].into());
    }

    let start =
        |client: usize| client * (queues.len() / clients.len()) + client.min(queues.len() % clients.len());
    let mut chosen = BTreeSet::new();
    for client in (own..=own + if pops { neighbours } else { 0 }).map(|client| client % clients.len()) {
        match r.strategy_name.as_str() {
            "AVG" => chosen.extend(queues[start(client)..start(client + 1)].iter().cloned()),
            "AVG_BY_CIRCLE" => chosen.extend(queues.iter().skip(client).step_by(clients.len()).cloned()),
            _ => return None,
        }
    }
    Some(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;
    use MessageRequestMode::{Pop, Pull};
    use daemon::tls::{self, Authorities, Identity, MemberTls, Mode, Policy, Port, Tls};
    use protocol::bodies::route::{QueueData, TopicRouteData};
    use protocol::json::JsonBody;
    use remoting::handler::{Handler, HandlerService, Reply, Request};

    /// A name server on which every topic has two queues.
    struct TwoQueues;

    impl Handler for TwoQueues {
        fn handle(&self, _: &remoting::Peer, _: &Request<'_>, reply: &mut Reply) {
            let queues = QueueData { read_queue_nums: 2, perm: 6, ..QueueData::default() };
            reply.body = TopicRouteData { queue_datas: vec![queues], ..TopicRouteData::default() }.encode();
        }
    }

    #[tokio::test]
    async fn queues_are_looked_up_on_a_name_server_that_requires_tls() {
        let authority = tls::testing::Authority::new("cluster");
        let issued = authority.issue(&[tls::MEMBER_NAME]);
        let identity = Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap();
        let trusted = Authorities::from_pem(authority.pem().as_bytes()).unwrap();
        let members = Some(MemberTls::new(&identity, &trusted));
        let tls = Tls::new(Policy {
            mode: Mode::Enforcing,
            internal: Mode::Enforcing,
            members,
            ..Policy::default()
        });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let (_stop, stopped) = tokio::sync::watch::channel(false);
        let (acceptor, service) = (tls.acceptor(Port::Main), Arc::new(HandlerService(Arc::new(TwoQueues))));
        tokio::spawn(remoting::serve_tls(
            listener,
            acceptor,
            service,
            Default::default(),
            Arc::default(),
            stopped,
        ));

        let dir = tempfile::tempdir().unwrap();
        let broker = crate::testing::broker::open_with_tls(dir.path(), &[("namesrvAddr", &addr)], tls);
        let mut query = Query {
            context: broker.pop_context.clone(),
            memory: Reservation::default(),
            request: Default::default(),
            queues: Arc::default(),
            lookup: JoinSet::new(),
        };
        query.register(WakeHandle::for_task(Arc::default()));
        query.lookup.join_all().await;
        assert_eq!(readable_queues("T", query.queues.get().unwrap().as_ref().unwrap()).len(), 2);
    }

    #[test]
    fn five_queues_are_divided_as_java_divides_them() {
        let queues: Vec<_> =
            (0..5).map(|queue_id| MessageQueue { queue_id, ..MessageQueue::default() }).collect();
        for (strategy, mode, neighbours, count, want) in [
            ("AVG", Pull, 1, 3, "01 23 4"),
            ("AVG", Pull, 0, 6, "0 1 2 3 4 "),
            ("AVG_BY_CIRCLE", Pull, 0, 3, "03 14 2"),
            ("AVG", Pop, 0, 3, "-1 -1 -1"),
            ("AVG", Pop, 2, 3, "-1 -1 -1"),
            ("AVG", Pop, 1, 3, "0123 234 014"),
            ("AVG", Pop, 1, 6, "0 1 2 3 4 0"),
            ("MACHINE_ROOM", Pull, 0, 1, "?"),
        ] {
            let clients: Vec<String> = (0..count).map(|client| client.to_string()).collect();
            let of = |client: &String| {
                let r = QueryAssignment {
                    client_id: client.clone(),
                    strategy_name: strategy.to_owned(),
                    ..Default::default()
                };
                let chosen = decide(&r, mode, neighbours, &clients, &queues);
                chosen.map_or("?".to_owned(), |all| {
                    all.iter().map(|queue| queue.queue_id.to_string()).collect()
                })
            };
            assert_eq!(clients.iter().map(of).collect::<Vec<_>>().join(" "), want);
        }
    }
}
