//! Tests the routes of a group that is electing its master.

use super::*;
use crate::routes::election::MAX_ELECTION_TIME;

fn member(id: i64, addr: &str) -> Registration {
    Registration { forwards: true, ..broker("a", id, addr) }
}

fn read_only(mut registration: Registration) -> Registration {
    registration.topics.data_version.counter += 1;
    registration.topics.topic_config_table.values_mut().for_each(|topic| topic.perm = 4);
    registration
}

fn broker_0(routes: &Routes) -> Option<String> {
    routes.route("T1", &PLAIN).unwrap().broker_datas[0].broker_addrs.get(&0).cloned()
}

#[test]
fn a_forwarding_member_is_broker_0_in_routes_but_not_in_the_cluster_information() {
    let mut routes = table(&PLAIN, [member(0, "a0:1"), broker("a", 2, "a1:1"), member(3, "a2:1")]);
    routes.connection_closed(member(0, "a0:1").connection, &PLAIN);
    assert_eq!(addresses(&routes.route("T1", &PLAIN).unwrap()), [("a", 0, "a2:1"), ("a", 2, "a1:1")]);
    assert_eq!(Vec::from_iter(routes.cluster_info().broker_addr_table["a"].broker_addrs.keys()), [&2, &3]);

    routes.connection_closed(member(3, "a2:1").connection, &PLAIN);
    assert_eq!(broker_0(&routes), None);
}

#[test]
fn a_demoted_master_does_not_change_the_queues() {
    let routes = table(&PLAIN, [member(0, "a0:1"), member(2, "a1:1"), read_only(member(1, "a0:1"))]);
    assert_eq!((broker_0(&routes).as_deref(), perm_of(&routes, "T1")), (Some("a0:1"), 6));
}

#[test]
fn the_topics_of_a_successor_apply_although_it_registered_their_version_as_a_slave() {
    let routes =
        table(&PLAIN, [member(0, "a0:1"), read_only(member(2, "a1:1")), read_only(member(0, "a1:1"))]);
    assert_eq!(perm_of(&routes, "T1"), 4);
}

#[test]
fn a_name_server_that_starts_during_an_election_takes_topics_from_any_member() {
    let empty = Registration { topics: topics(1, &[]), ..member(1, "a0:1") };
    let routes = table(&PLAIN, [empty, member(2, "a1:1")]);
    assert_eq!((broker_0(&routes).as_deref(), perm_of(&routes, "T1")), (Some("a0:1"), 6));
}

#[test]
fn each_election_has_a_limited_time() {
    let mut routes = table(&PLAIN, [member(2, "a1:1")]);
    let mut now = Instant::now();
    for _ in 0..2 {
        for expected in [Some("a1:1"), Some("a1:1"), None] {
            now += MAX_ELECTION_TIME / 2;
            routes.register(member(2, "a1:1"), &PLAIN, now).unwrap();
            routes.expire(&PLAIN, now);
            assert_eq!(broker_0(&routes).as_deref(), expected);
        }
        routes.register(member(0, "a1:1"), &PLAIN, now).unwrap();
    }
}
