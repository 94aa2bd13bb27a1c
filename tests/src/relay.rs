//! TCP proxy for fault injection: forwards bytes to a server and can close, refuse or stall connections.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::Duration;

use testkit::wait::DEADLINE;
use testkit::wait::until;

/// Bytes forwarded at once.
const CHUNK: usize = 64 * 1024;

/// Direction of traffic through the relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the server.
    ToServer,
    /// From the server to the client.
    ToClient,
}

/// A proxied link to a server. Dropping it closes all connections.
#[derive(Debug)]
pub struct Relay {
    link: Arc<Link>,
    acceptor: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct Link {
    listens: SocketAddr,
    target: SocketAddr,
    state: Mutex<State>,
    changed: Condvar,
    forwarded: [AtomicU64; 2],
}

#[derive(Debug, Default)]
struct State {
    /// New connections are refused.
    down: bool,
    /// Per direction, whether forwarding is paused. Connections stay open.
    stalled: [bool; 2],
    listening: bool,
    shut_down: bool,
    open: Vec<Pair>,
    next: u64,
}

/// The two ends of one connection.
#[derive(Debug)]
struct Pair {
    id: u64,
    ends: [TcpStream; 2],
}

impl Relay {
    /// Listens at `listens` (port 0: any free one) and forwards to `target`, both `ip:port`.
    ///
    /// # Panics
    /// When it cannot listen there.
    pub fn start(listens: &str, target: &str) -> Relay {
        let listener = TcpListener::bind(listens).unwrap_or_else(|e| panic!("listen on {listens}: {e}"));
        let state = State { listening: true, ..State::default() };
        let link = Arc::new(Link {
            listens: listener.local_addr().expect("a bound socket has an address"),
            target: target.parse().unwrap_or_else(|e| panic!("forward to {target}: {e}")),
            state: Mutex::new(state),
            changed: Condvar::new(),
            forwarded: Default::default(),
        });
        let shared = link.clone();
        let acceptor = Some(std::thread::spawn(move || shared.keep_accepting(listener)));
        Relay { link, acceptor }
    }

    /// Returns the address to connect to.
    pub fn addr(&self) -> String {
        self.link.listens.to_string()
    }

    /// Takes the link down: closes every connection and refuses new ones.
    pub fn cut(&self) {
        let open = {
            let mut state = self.link.lock();
            state.down = true;
            std::mem::take(&mut state.open)
        };
        open.iter().for_each(Pair::close);
        self.link.changed.notify_all();
        self.wake_acceptor();
        until("a cut link to refuse connections", || (!self.link.lock().listening).then_some(()));
    }

    /// Closes every connection; new ones are accepted.
    pub fn reset(&self) {
        let open = std::mem::take(&mut self.link.lock().open);
        open.iter().for_each(Pair::close);
        self.link.changed.notify_all();
    }

    /// Silently stops forwarding in one direction. Connections stay open.
    pub fn stall(&self, direction: Direction) {
        self.link.lock().stalled[direction as usize] = true;
    }

    /// Stops forwarding both ways and leaves every connection open.
    pub fn stall_both(&self) {
        self.link.lock().stalled = [true; 2];
    }

    /// Restores the link and forwards stalled data. Closed connections stay closed.
    pub fn heal(&self) {
        {
            let mut state = self.link.lock();
            (state.down, state.stalled) = (false, [false; 2]);
        }
        self.link.changed.notify_all();
        until("a healed link to take connections", || self.link.lock().listening.then_some(()));
    }

    /// Returns how many bytes went one way so far.
    pub fn forwarded(&self, direction: Direction) -> u64 {
        self.link.forwarded[direction as usize].load(Ordering::Relaxed)
    }

    /// Returns how many connections are open.
    pub fn connections(&self) -> usize {
        self.link.lock().open.len()
    }

    fn wake_acceptor(&self) {
        // A failure means the acceptor is not listening, so it needs no wakeup.
        let _ = TcpStream::connect(self.link.listens);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        let open = {
            let mut state = self.link.lock();
            state.shut_down = true;
            std::mem::take(&mut state.open)
        };
        open.iter().for_each(Pair::close);
        self.link.changed.notify_all();
        self.wake_acceptor();
        if let Some(acceptor) = self.acceptor.take() {
            let _ = acceptor.join();
        }
    }
}

impl Link {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|e| e.into_inner())
    }

    fn keep_accepting(self: Arc<Self>, first: TcpListener) {
        let mut listener = Some(first);
        loop {
            // Taken out, so that the socket is closed before a link that is down is waited for.
            let Some(socket) = listener.take().or_else(|| TcpListener::bind(self.listens).ok()) else {
                std::thread::sleep(Duration::from_millis(1));
                continue;
            };
            self.lock().listening = true;
            let accepted = socket.accept();
            if self.is_down() {
                drop((socket, accepted));
                self.lock().listening = false;
                self.wait_while_down();
            } else {
                listener = Some(socket);
                if let Ok((from, _)) = accepted {
                    let link = self.clone();
                    // Connecting may take long; others must not wait for it.
                    std::thread::spawn(move || link.open(from));
                }
            }
            if self.lock().shut_down {
                return;
            }
        }
    }

    fn is_down(&self) -> bool {
        let state = self.lock();
        state.down || state.shut_down
    }

    fn wait_while_down(&self) {
        let state = self.lock();
        drop(self.changed.wait_while(state, |state| state.down && !state.shut_down));
    }

    /// Connects to the server and forwards until either side closes.
    fn open(self: Arc<Self>, from: TcpStream) {
        let Ok(to) = TcpStream::connect_timeout(&self.target, DEADLINE) else { return };
        let (Ok(pair), Ok(pumps)) = (ends(&from, &to), ends(&from, &to)) else { return };
        let id = {
            let mut state = self.lock();
            if state.down || state.shut_down {
                return;
            }
            let id = state.next;
            state.next += 1;
            state.open.push(Pair { id, ends: pair });
            id
        };
        let [from_copy, to_copy] = pumps;
        let link = self.clone();
        std::thread::spawn(move || link.pump(id, Direction::ToClient, to_copy, from_copy));
        self.pump(id, Direction::ToServer, from, to);
    }

    fn pump(&self, id: u64, direction: Direction, mut source: TcpStream, mut sink: TcpStream) {
        let mut chunk = vec![0; CHUNK];
        while let Ok(length @ 1..) = source.read(&mut chunk) {
            if !self.may_pass(id, direction) || sink.write_all(&chunk[..length]).is_err() {
                break;
            }
            self.forwarded[direction as usize].fetch_add(length as u64, Ordering::Relaxed);
        }
        // A stall also delays the close of the connection.
        self.may_pass(id, direction);
        self.close(id);
    }

    /// Blocks while the direction is stalled. Returns false if the connection was closed meanwhile.
    fn may_pass(&self, id: u64, direction: Direction) -> bool {
        let is_open = |state: &State| state.open.iter().any(|pair| pair.id == id);
        let state = self.lock();
        let state =
            self.changed.wait_while(state, |state| state.stalled[direction as usize] && is_open(state));
        is_open(&state.unwrap_or_else(|e| e.into_inner()))
    }

    fn close(&self, id: u64) {
        let mut state = self.lock();
        state.open.iter().filter(|pair| pair.id == id).for_each(Pair::close);
        state.open.retain(|pair| pair.id != id);
        drop(state);
        self.changed.notify_all();
    }
}

impl Pair {
    fn close(&self) {
        // The socket may be closed already.
        self.ends.iter().for_each(|end| drop(end.shutdown(Shutdown::Both)));
    }
}

fn ends(from: &TcpStream, to: &TcpStream) -> io::Result<[TcpStream; 2]> {
    for end in [from, to] {
        end.set_nodelay(true)?;
    }
    Ok([from.try_clone()?, to.try_clone()?])
}

#[cfg(test)]
mod tests {
    use testkit::ports::reserve;

    use super::*;

    /// A server that sends back what it gets.
    fn echo() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut copy = stream.try_clone().unwrap();
                std::thread::spawn(move || std::io::copy(&mut copy, &mut stream));
            }
        });
        addr
    }

    fn connect(relay: &Relay) -> TcpStream {
        let stream = TcpStream::connect(relay.addr()).unwrap();
        stream.set_read_timeout(Some(testkit::wait::DEADLINE)).unwrap();
        stream
    }

    /// Sends a byte and returns what comes back.
    fn round_trip(stream: &mut TcpStream, byte: u8) -> Option<u8> {
        stream.write_all(&[byte]).ok()?;
        let mut response = [0];
        stream.read_exact(&mut response).ok()?;
        Some(response[0])
    }

    #[test]
    fn cut_link_closes_and_refuses_connections_until_healed() {
        let relay = Relay::start(&reserve().to_string(), &echo());
        let mut stream = connect(&relay);
        assert_eq!(round_trip(&mut stream, 1), Some(1));
        for _ in 0..3 {
            relay.cut();
            assert_eq!(round_trip(&mut stream, 2), None);
            assert!(TcpStream::connect(relay.addr()).is_err());
            relay.heal();
            stream = connect(&relay);
            assert_eq!(round_trip(&mut stream, 3), Some(3));
        }
    }

    #[test]
    fn stall_blocks_one_direction_and_heal_delivers_the_buffered_data() {
        for direction in [Direction::ToServer, Direction::ToClient] {
            let relay = Relay::start(&reserve().to_string(), &echo());
            let mut stream = connect(&relay);
            assert_eq!(round_trip(&mut stream, 1), Some(1));
            relay.stall(direction);
            stream.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
            assert_eq!(round_trip(&mut stream, 2), None);
            assert_eq!(relay.connections(), 1);
            let expected = if direction == Direction::ToServer { 1 } else { 2 };
            until("the bytes that may pass", || relay.forwarded(Direction::ToServer) == expected);
            relay.heal();
            let mut response = [0];
            until("what was held back", || stream.read_exact(&mut response).ok());
            assert_eq!(response, [2]);
        }
    }

    #[test]
    fn unreachable_server_closes_the_client_connection() {
        let gone = reserve().to_string();
        let relay = Relay::start(&reserve().to_string(), &gone);
        assert_eq!(round_trip(&mut connect(&relay), 1), None);
    }
}
