//! Tests request-reply between clients whose routes name different members, as they do for up to 30 s after the master
//! changes.

use std::io::Result;

use protocol::codes::ResponseCode;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::replies::{expect, reply, request, take};

use crate::failover::TOPIC;
use crate::failover::fault::switch_over;

#[test]
fn a_reply_finds_its_requester_through_members_that_forward() {
    let group = Group::start(&Setup::default());
    for (requests_at, replies_at) in (0..3).flat_map(|one| (0..3).map(move |other| (one, other))) {
        until(&format!("a reply from member {replies_at} to reach member {requests_at}"), || {
            exchange(&group, [requests_at, replies_at], "asks", || ()).map_err(|e| e.to_string())
        });
    }
    until("a reply to reach a client that only the former master knows", || {
        let master = group.wait_healthy();
        let change = || {
            switch_over(&group, group.next(master));
            group.wait_for_successor(master);
        };
        exchange(&group, [master, master], "asked-before", change).map_err(|e| e.to_string())
    });
}

/// Sends a request through one member and two replies through another. The requester accepts the first reply and
/// rejects the second.
fn exchange(group: &Group, members: [usize; 2], client: &str, between: impl FnOnce()) -> Result<()> {
    let [requester, replier] = members.map(|member| Connection::connect(&group.broker(member).addr()));
    let (mut requester, mut replier) = (requester?, replier?);
    request(&mut requester, TOPIC, client)?;
    between();
    for code in [ResponseCode::SUCCESS, ResponseCode::SYSTEM_ERROR] {
        reply(&mut replier, TOPIC, client, b"reply")?;
        assert_eq!(take(&mut requester, code)?.body, b"reply");
        expect(code, &replier.receive()?.1)?;
    }
    Ok(())
}
