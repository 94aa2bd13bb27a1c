//! Tests calls to masters that freeze, with mock servers on loopback.

use parking_lot::Mutex;
use protocol::frame::FrameView;
use remoting::{Limits, Peer, Reply, Service, Session};
use tokio::net::TcpListener;

use super::*;

const SEND: RequestCode = RequestCode::SEND_MESSAGE_V2;
const POP: RequestCode = RequestCode::POP_MESSAGE;

/// A broker and name server. It responds to everything except pops, unless it is frozen.
#[derive(Default)]
struct Mock {
    is_frozen: watch::Sender<bool>,
    received: watch::Sender<Vec<RequestCode>>,
    /// The master of the group `g` that it lists.
    master: Mutex<Option<String>>,
    shutdown: watch::Sender<bool>,
}

struct MockService(Arc<Mock>);

struct MockSession {
    mock: Arc<Mock>,
    responses: Vec<u8>,
}

impl Service for MockService {
    type Session = MockSession;

    fn accept(&self, _: &Peer) -> MockSession {
        MockSession { mock: self.0.clone(), responses: Vec::new() }
    }
}

impl Session for MockSession {
    fn on_frame(&mut self, frame: FrameView<'_>, _: &mut Vec<u8>) {
        self.mock.received.send_modify(|received| received.push(frame.code()));
        let group = BrokerData {
            broker_name: "g".to_owned(),
            broker_addrs: self.mock.master.lock().iter().map(|addr| (MASTER_ID, addr.clone())).collect(),
            ..BrokerData::default()
        };
        let info =
            ClusterInfo { broker_addr_table: [("g".to_owned(), group)].into(), ..ClusterInfo::default() };
        if frame.code() != POP {
            Reply::with_body(info.encode()).encode(&frame.header, &mut self.responses);
        }
    }

    async fn progress(&mut self) {
        let has_responses = !self.responses.is_empty();
        let _ = self.mock.is_frozen.subscribe().wait_for(|is_frozen| has_responses && !is_frozen).await;
    }

    fn on_progress(&mut self, out: &mut Vec<u8>) -> bool {
        if !*self.mock.is_frozen.borrow() {
            out.append(&mut self.responses);
        }
        false
    }
}

impl Mock {
    async fn start() -> (Arc<Mock>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let mock = Arc::<Mock>::default();
        let service = Arc::new(MockService(mock.clone()));
        tokio::spawn(remoting::serve(
            listener,
            service,
            Limits::default(),
            Arc::default(),
            mock.shutdown.subscribe(),
        ));
        (mock, addr)
    }

    fn count(&self, code: RequestCode) -> usize {
        self.received.borrow().iter().filter(|received| **received == code).count()
    }
}

/// A cluster whose first name server and whose master have frozen. The master has one send and one pop.
struct Frozen {
    cluster: Arc<Cluster>,
    lost_names: Arc<Mock>,
    names: Arc<Mock>,
    master: Arc<Mock>,
    send: tokio::task::JoinHandle<Result<Response, Failure>>,
    pop: tokio::task::JoinHandle<Result<Response, Failure>>,
}

async fn freeze() -> Frozen {
    let (master, master_addr) = Mock::start().await;
    let (lost_names, lost_addr) = Mock::start().await;
    let (names, names_addr) = Mock::start().await;
    *lost_names.master.lock() = Some(master_addr.clone());
    *names.master.lock() = Some(master_addr);
    let caching = CacheConfig { refresh: POLL_INTERVAL, capacity: 1 };
    let cluster = Arc::new(Cluster::new(&[lost_addr, names_addr], caching, ClientOptions::default()));
    tokio::spawn(cluster.clone().watch());
    cluster.all_masters().await;

    let pop = attempt(&cluster, POP);
    cluster.attempt("g", Request::new(SEND, &NoFields), far()).await.unwrap();
    master.is_frozen.send_replace(true);
    lost_names.is_frozen.send_replace(true);
    let send = attempt(&cluster, SEND);
    until(|| master.count(SEND) == 2 && master.count(POP) == 1 && !cluster.is_healthy("g")).await;
    Frozen { cluster, lost_names, names, master, send, pop }
}

fn far() -> Instant {
    Instant::now() + Duration::from_secs(3600)
}

fn attempt(cluster: &Arc<Cluster>, code: RequestCode) -> tokio::task::JoinHandle<Result<Response, Failure>> {
    let cluster = cluster.clone();
    tokio::spawn(async move { cluster.attempt("g", Request::new(code, &NoFields), far()).await })
}

async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), wait).await.expect("the condition holds");
}

#[tokio::test]
async fn a_slow_master_is_avoided_but_fails_no_call() {
    let Frozen { cluster, master, send, pop, .. } = freeze().await;
    let held = attempt(&cluster, SEND);
    sleep(liveness::MAX_SILENCE).await;
    assert_eq!(master.count(SEND), 2);

    master.is_frozen.send_replace(false);
    send.await.unwrap().unwrap();
    held.await.unwrap().unwrap();
    assert!(!pop.is_finished() && cluster.is_healthy("g"));
}

#[tokio::test]
async fn calls_leave_a_silent_master_that_the_name_servers_drop() {
    let Frozen { cluster, names, send, pop, .. } = freeze().await;
    let held = attempt(&cluster, SEND);
    *names.master.lock() = None;

    until(|| send.is_finished() && pop.is_finished() && held.is_finished()).await;
    assert!(matches!(send.await.unwrap(), Err(Failure::NoResponse(_))));
    assert!(matches!(pop.await.unwrap(), Err(Failure::NoResponse(_))));
    assert!(matches!(held.await.unwrap(), Err(Failure::Unavailable(_))));
}

#[tokio::test]
async fn a_held_call_goes_only_to_the_new_master_and_a_lost_name_server_is_left() {
    let Frozen { cluster, lost_names, names, master, .. } = freeze().await;
    let (successor, successor_addr) = Mock::start().await;
    let polls = |mock: &Mock| mock.count(RequestCode::GET_BROKER_CLUSTER_INFO);
    let elect = async {
        until(|| polls(&names) >= 10).await;
        *names.master.lock() = Some(successor_addr);
    };

    let (response, ()) =
        tokio::join!(cluster.call_with_retry("g", Request::new(SEND, &NoFields), far()), elect);
    response.unwrap();
    assert_eq!([master.count(SEND), successor.count(SEND)], [2, 1]);
    assert!(polls(&lost_names) < polls(&names), "{} polls", polls(&lost_names));
}

#[tokio::test]
async fn a_new_send_does_not_overtake_a_held_one() {
    const BATCH: RequestCode = RequestCode::SEND_BATCH_MESSAGE;
    let Frozen { cluster, master, .. } = freeze().await;
    let mut held = Box::pin(cluster.attempt("g", Request::new(SEND, &NoFields), far()));
    assert!(futures::FutureExt::now_or_never(&mut held).is_none());

    master.is_frozen.send_replace(false);
    until(|| cluster.is_healthy("g")).await;
    let (new, held) = tokio::join!(cluster.attempt("g", Request::new(BATCH, &NoFields), far()), held);
    new.and(held).unwrap();

    let mut sends = master.received.borrow().clone();
    sends.retain(|code| [SEND, BATCH].contains(code));
    assert_eq!(sends, [SEND, SEND, SEND, BATCH]);
}
