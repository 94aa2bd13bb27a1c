//! The connection to the master on behalf of one client: made when it is first needed, and anew for each epoch. A
//! request is sent once. If its answer does not come, the client decides about sending it again.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use protocol::codes::RequestCode;
use protocol::frame::{FrameView, OwnedFrame};
use protocol::requests::ForwardedFor;
use remoting::{Client, ClientOptions, Reply, Response};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{Released, producers, unavailable};
use crate::caller::Caller;
use crate::owed::Answer;
use crate::role::elected::{Route, Standing};

/// A master that takes no connection is tried again after this.
const RETRY: Duration = Duration::from_millis(50);
/// No answer is waited for longer; clients have given up by then, also on pulls that are held.
pub(super) const PATIENCE: Duration = Duration::from_secs(90);
/// Bytes of a heartbeat that is kept for a later connection. After a larger one the master waits for the next.
const MAX_KEPT_HEARTBEAT: usize = 64 << 10;

/// An answer, and the bytes that its request had.
type Answered = (Released, usize);

pub(super) struct Upstream {
    standing: watch::Receiver<Standing>,
    options: ClientOptions,
    /// The epoch whose master `client` and `connecting` are about.
    epoch: u64,
    client: Option<Client>,
    /// One at most.
    connecting: JoinSet<Option<Client>>,
    calls: JoinSet<Answered>,
    bytes: usize,
    /// What [`Upstream::progress`] has taken out of `calls`.
    first: Option<Answered>,
    /// The client's last heartbeat, and whether its signature may matter.
    heartbeat: Option<(OwnedFrame, bool)>,
}

impl Upstream {
    pub fn new(standing: watch::Receiver<Standing>, options: ClientOptions) -> Upstream {
        let (connecting, calls) = (JoinSet::new(), JoinSet::new());
        Upstream {
            standing,
            options,
            epoch: 0,
            client: None,
            connecting,
            calls,
            bytes: 0,
            first: None,
            heartbeat: None,
        }
    }

    /// Takes a heartbeat or an unregistration for the master, now or once there is a connection. It opens none: consumers
    /// send heartbeats to every member.
    #[cold]
    pub fn announce(&mut self, frame: &FrameView<'_>, may_be_signed: bool) {
        let is_kept = RequestCode(frame.header.code) == RequestCode::HEART_BEAT
            && frame.body.len() <= MAX_KEPT_HEARTBEAT;
        let frame = OwnedFrame::of(frame);
        self.client.iter().for_each(|master| producers::announce(master, &frame, may_be_signed));
        self.heartbeat = is_kept.then_some((frame, may_be_signed));
    }

    fn on_connected(&mut self, client: Option<Client>) {
        if let Some((master, (heartbeat, may_be_signed))) = client.as_ref().zip(self.heartbeat.as_ref()) {
            producers::announce(master, heartbeat, *may_be_signed);
        }
        self.client = client;
    }

    /// Returns the connection to the master of an epoch, or begins to make it.
    pub fn to(&mut self, epoch: u64, address: &str, client: SocketAddr, source: IpAddr) -> Option<Client> {
        if self.epoch != epoch {
            (self.epoch, self.client, self.connecting) = (epoch, None, JoinSet::new());
        }
        if let Some(connected) = self.connecting.try_join_next() {
            self.on_connected(connected.ok().flatten());
        }
        self.client.take_if(|client| client.is_lost() || client.is_outdated());
        if self.client.is_none() && self.connecting.is_empty() {
            self.connecting.spawn(connect(address.to_owned(), epoch, client, source, self.options.clone()));
        }
        self.client.clone()
    }

    /// Sends a request. A master that is replaced may answer until `grace` after the request came: after a switchover it
    /// forwards it in turn.
    pub fn forward(&mut self, master: &Client, frame: &OwnedFrame, begun: Instant, grace: Duration) {
        let (request, size) = (frame.view(), frame.size());
        let caller = Caller::of(&request);
        // One-way requests are answered too, to nobody: so they count against the bounds until they have arrived.
        // The client's own signature goes along: the master judges again, with the latest rights and the whole log.
        let call = master.start_verbatim(caller.code, &request.header.ext, request.body, PATIENCE);
        let (mut standing, ours) = (self.standing.clone(), self.epoch);
        let replaced = async move {
            let _ = standing.wait_for(|s| !matches!(s.route, Route::To { epoch, .. } if epoch == ours)).await;
            sleep(grace.saturating_sub(begun.elapsed())).await;
        };
        self.bytes += size;
        self.calls.spawn(async move {
            let answer = tokio::select! {
                response = call => response.map(answer).map_err(unavailable),
                () = replaced => Err(unavailable("the master was lost before it answered")),
            };
            (Released::Answer(caller, begun, answer), size)
        });
    }

    /// Returns an answer that has come.
    pub fn answered(&mut self) -> Option<Released> {
        let (answer, size) = self.first.take().or_else(|| self.calls.try_join_next()?.ok())?;
        self.bytes -= size;
        Some(answer)
    }

    /// Resolves when an answer has come, or an attempt to connect has ended. Safe to cancel.
    pub async fn progress(&mut self) {
        tokio::select! {
            Some(done) = self.calls.join_next(), if self.first.is_none() => self.first = done.ok(),
            Some(connected) = self.connecting.join_next() => self.on_connected(connected.ok().flatten()),
            else => std::future::pending().await,
        }
    }

    /// Returns the requests without an answer, and their bytes.
    pub fn load(&self) -> (usize, usize) {
        (self.calls.len() + usize::from(self.first.is_some()), self.bytes)
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        // A consumer that stops commits its offsets without waiting, and closes.
        self.calls.detach_all();
    }
}

async fn connect(
    address: String,
    epoch: u64,
    client: SocketAddr,
    source: IpAddr,
    options: ClientOptions,
) -> Option<Client> {
    let Ok(master) = Client::connect(&address, options).await else {
        sleep(RETRY).await;
        return None;
    };
    let introduction = ForwardedFor {
        client: client.to_string().into(),
        source: Some(source.to_string().into()),
        epoch: epoch as i64,
    };
    master.oneway(RequestCode::FORWARDED_FOR, &introduction, &[]).ok().map(|()| master)
}

fn answer(response: Response) -> Answer {
    let mut reply = Reply::default();
    (reply.code, reply.remark, reply.body) = (response.code, response.remark.clone(), response.body.to_vec());
    reply.set_ext(response);
    Answer::Now(reply)
}
