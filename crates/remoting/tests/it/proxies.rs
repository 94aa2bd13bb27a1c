//! Tests of clients behind a load balancer that sends a PROXY header.

use remoting::Limits;

use crate::support::*;

const LINE: &[u8] = b"PROXY TCP4 203.0.113.7 10.0.0.2 4711 10911\r\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_behind_a_load_balancer_is_served_under_its_own_address() {
    let server = Server::start(Limits::default()).await;
    let binary = [
        b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c".as_slice(),
        &[203, 0, 113, 7, 10, 0, 0, 2, 0x12, 0x67, 0x2a, 0x9f],
    ]
    .concat();
    for header in [LINE, &binary] {
        // Send the header once together with the first frame, and once byte by byte.
        let mut wire = server.connect().await;
        wire.write(&[header, &request(ECHO, 1, b"hello")].concat()).await;
        assert_eq!(wire.read_response().await, Some((1, b"hello".to_vec())));
        assert_eq!(*server.observed.peers.lock().last().unwrap(), "203.0.113.7:4711".parse().unwrap());
        let mut wire = server.connect().await;
        for byte in header {
            wire.write(&[*byte]).await;
        }
        wire.echo(2).await;
        assert_eq!(*server.observed.peers.lock().last().unwrap(), "203.0.113.7:4711".parse().unwrap());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proxy_header_from_an_untrusted_address_is_rejected() {
    let limits = Limits { proxy_protocol_from: "192.0.2.0/24".parse().unwrap(), ..Limits::default() };
    let server = Server::start(limits).await;
    let mut wire = server.connect().await;
    wire.write(&[LINE, &request(ECHO, 1, b"hello")].concat()).await;
    assert_eq!(wire.read_response().await, None);
    assert_eq!(server.observed.frames.load(std::sync::atomic::Ordering::SeqCst), 0);
    server.connect().await.echo(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proxy_header_is_accepted_only_at_the_start_of_a_connection() {
    let server = Server::start(Limits::default()).await;
    for begin in [LINE, &oneway(ECHO, 1)] {
        let mut wire = server.connect().await;
        wire.write(begin).await;
        wire.echo(2).await;
        wire.write(LINE).await;
        assert_eq!(wire.read_response().await, None);
    }
}
