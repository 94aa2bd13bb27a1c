//! Large responses to other servers, which have their own memory to wait for.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use remoting::transfers::{STALL_TIMEOUT, Transfers};
use remoting::{Caller, Client, ClientOptions};

use crate::support::member::Member;
use crate::support::{pull_fields, until};

/// More than the kernel's buffers take.
const LARGE: usize = 12_000_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_waits_for_memory_keeps_its_connection() {
    let dir = tempfile::tempdir().unwrap();
    let settings =
        [("maxBufferedBytes", "32MiB"), ("maxMessageSize", "12MiB"), ("mappedFileSizeCommitLog", "64MiB")];
    let member = Member::start(dir.path(), &settings).await;
    let mut other = member.connect().await;
    assert_eq!(other.put("T", &"x".repeat(LARGE), "").await.code, ResponseCode::SUCCESS);
    until("the send has released its memory", || member.stats.buffered_bytes.load(Relaxed) == 0).await;

    let memory = Transfers::new(LARGE, Arc::default());
    let all = memory.claimant(Caller::Member).claim(LARGE);
    let options = ClientOptions { claimant: Some(memory.claimant(Caller::Member)), ..Default::default() };
    let server = Client::connect(&member.addr.to_string(), options).await.unwrap();

    let pull = pull_fields("T", "0", "*", "60000");
    let call = server.start_call(RequestCode::PULL_MESSAGE, &Fields(&pull), b"", 20 * STALL_TIMEOUT);
    until("a response waits at the broker", || member.stats.buffered_bytes.load(Relaxed) > LARGE).await;

    other.send(RequestCode::PULL_MESSAGE, &pull, b"").await;
    tokio::time::sleep(2 * STALL_TIMEOUT).await;
    drop((all, other));
    assert!(call.await.unwrap().body.len() > LARGE);
}
