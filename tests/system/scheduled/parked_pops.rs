//! Measures the cost of sends while many POP requests are suspended.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::pending_messages::pop;
use tests::server::Server;

use crate::scheduled::many::send_pipelined;

const GROUPS: u64 = 10;

#[test]
fn suspended_pops_are_not_woken_by_unrelated_sends() {
    let pops = size(200, 10_000);
    let sends = size(1_000, 50_000);
    let group = Group::start(&Setup::single());
    let (broker, addr) = (group.master(), group.master().addr());
    let parked = |count: u64| {
        let is_so =
            || broker.metric("gantry_broker_parked_pops", "").filter(|parked| *parked == count as f64);
        until("the pops to wait", is_so)
    };
    let cost = || {
        let before = cpu_ticks(broker);
        send_pipelined(&addr, "Busy", sends, |_| String::new());
        (cpu_ticks(broker) - before) * 10_000_000 / sends
    };
    for topic in ["Busy", "Quiet"] {
        send_pipelined(&addr, topic, 1, |_| String::new());
    }
    for round in 1..=3 {
        parked(0);
        let (alone, mut talk) = (cost(), Connection::connect(&addr).expect("the broker serves"));
        for number in 0..pops {
            let group = format!("G{}", number % GROUPS);
            let fields = [&pop("Quiet", &group, "3600000", "600000")[..], &[("exp", "wanted")]].concat();
            talk.send(RequestCode::POP_MESSAGE, &Fields(&fields), b"").expect("the broker serves");
        }
        parked(pops);
        println!(
            "round {round}: broker CPU per send {alone} ns alone, {} ns beside {pops} waiting pops",
            cost()
        );
        parked(pops);
        send_pipelined(&addr, "Quiet", 1, |_| "TAGS\u{1}wanted".to_owned());
        parked(pops - GROUPS);
        (0..GROUPS)
            .for_each(|_| assert_eq!(talk.receive().expect("an answer").1.code, ResponseCode::SUCCESS));
    }
}

/// Returns user and system time in hundredths of a second.
fn cpu_ticks(server: &Server) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.process().expect("it runs").0))
        .expect("it runs");
    let fields = stat.rsplit(')').next().unwrap_or("").split_whitespace();
    fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a number")).sum()
}
