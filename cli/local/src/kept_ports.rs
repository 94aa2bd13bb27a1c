//! Keeps a broker's client ports open between a crash and the restart, so that connections wait instead of being
//! refused. A Java producer uses up its retries within milliseconds, and may not learn another address of the group for
//! 30 s.
//!
//! The broker's standard input is a Unix socket that carries one message each way. The runner sends the previous
//! process's listening sockets, if any. The broker sends copies of its own, which stay open as long as the message is
//! unread.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use broker::{Config, RunError, Sockets};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Inherited sockets are closed if the broker has not claimed them by then. It is probably waiting for an
/// administrator, for example after a lost volume, and clients should fail fast.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);
/// Size of the ancillary buffer for the two client sockets.
const SPACE: usize = rustix::cmsg_space!(ScmRights(2));

/// The listening sockets that a broker inherits from its previous process.
pub(crate) struct InheritedSockets {
    claim: oneshot::Sender<()>,
    sockets: JoinHandle<Option<Vec<OwnedFd>>>,
}

impl InheritedSockets {
    /// Returns `None` unless the runner keeps this member's ports. Call it before anything else reads standard input.
    pub(crate) fn from_runner() -> Option<InheritedSockets> {
        receive(io::stdin()).map(InheritedSockets::of)
    }

    fn of(sockets: Vec<OwnedFd>) -> InheritedSockets {
        let (claim, claimed) = oneshot::channel();
        let sockets =
            tokio::spawn(async move { timeout(CLAIM_TIMEOUT, claimed).await.ok().map(|_| sockets) });
        InheritedSockets { claim, sockets }
    }

    /// Listens on the inherited sockets or binds new ones, and passes copies to the runner.
    pub(crate) async fn listen(self, config: &Config) -> Result<Sockets, RunError> {
        let sockets = match self.claim().await {
            Some(clients) => Sockets::with_clients(config, clients).await?,
            None => Sockets::bind(config).await?,
        };
        if let Err(error) = send(io::stdin(), &sockets.clients) {
            tracing::info!("the ports for clients will close with this process: {error}");
        }
        Ok(sockets)
    }

    async fn claim(self) -> Option<[TcpListener; 2]> {
        drop(self.claim);
        let sockets = self.sockets.await.ok()??.into_iter();
        let listeners: Vec<_> =
            sockets.filter_map(|socket| TcpListener::from_std(socket.into()).ok()).collect();
        listeners.try_into().ok()
    }
}

/// Sends copies of up to two sockets.
pub(crate) fn send(channel: impl AsFd, sockets: &[impl AsFd]) -> io::Result<()> {
    let sockets: Vec<BorrowedFd<'_>> = sockets.iter().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); SPACE];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    ancillary.push(SendAncillaryMessage::ScmRights(&sockets));
    sendmsg(channel, &[IoSlice::new(b"\n")], &mut ancillary, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Returns the sockets of a pending message, if any. Never blocks.
pub(crate) fn receive(channel: impl AsFd) -> Option<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); SPACE];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC;
    recvmsg(channel, &mut [IoSliceMut::new(&mut [0])], &mut ancillary, flags)
        .ok()
        .filter(|got| got.bytes > 0)?;
    match ancillary.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(sockets)) => Some(sockets.collect()),
        _ => Some(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;
    use std::os::unix::net::UnixStream;

    use super::*;

    /// Returns the runner's end after a broker has died, and a client that has connected since.
    async fn simulate_crash() -> (UnixStream, TcpStream) {
        let (runner, broker) = UnixStream::pair().unwrap();
        let bind = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ports = [bind().await, bind().await];
        let address = ports[0].local_addr().unwrap();
        send(broker, &ports).unwrap();
        drop(ports);
        (runner, TcpStream::connect(address).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn client_connecting_during_restart_is_accepted_by_the_new_process() {
        let (runner, client) = simulate_crash().await;
        let [port, _] = InheritedSockets::of(receive(runner).unwrap()).claim().await.unwrap();
        assert_eq!(port.accept().await.unwrap().1, client.local_addr().unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn unclaimed_sockets_are_closed_after_the_timeout() {
        let inherited = InheritedSockets::of(receive(simulate_crash().await.0).unwrap());
        tokio::time::sleep(CLAIM_TIMEOUT * 2).await;
        assert!(inherited.claim().await.is_none());
    }
}
