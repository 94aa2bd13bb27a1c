//! Tests the routes of a topic with a fixed queue list.

use super::*;

/// Returns the master of the group `name`, which is `group` in the list of T1. `layout` is `REVISION/LIST`.
fn copy(name: &str, group: &str, layout: &str, perm: i32) -> Registration {
    let mut registration = broker(name, 0, &format!("{name}:1"));
    let topic = registration.topics.topic_config_table.get_mut("T1").unwrap();
    topic.perm = perm;
    topic.attributes.insert("queue.layout".to_owned(), format!("{layout}///"));
    topic.attributes.insert("queue.layout.group".to_owned(), group.to_owned());
    registration
}

fn listed(name: &str, layout: &str) -> Registration {
    copy(name, name, layout, 6)
}

fn served(routes: &Routes) -> Option<String> {
    routes.queue_list("T1").map(|served| format!("{}/{}", served.revision, served.list))
}

fn route(routes: &Routes) -> TopicRouteData {
    let mut route = routes.route("T1", &PLAIN).unwrap();
    routes.queue_list("T1").unwrap().apply_to(&mut route);
    route
}

fn go_route(routes: &Routes) -> TopicRouteData {
    let mut route = route(routes);
    go_client::rewrite(&mut route, routes.queue_list("T1").as_ref());
    route
}

/// Returns the name, the permission, and the read and write queues of each entry.
fn entries(route: &TopicRouteData) -> Vec<(&str, i32, i32, i32)> {
    let real = route.queue_datas.iter().filter(|it| !it.broker_name.starts_with("padding"));
    real.map(|it| (&*it.broker_name, it.perm, it.read_queue_nums, it.write_queue_nums)).collect()
}

#[test]
fn the_latest_valid_list_is_served_while_a_group_registers_it() {
    let mut routes =
        table(&PLAIN, [listed("a", "9/a:4;b:4"), listed("b", "10/a:4;a:4"), listed("c", "11/c")]);
    routes
        .register_topic("T1", vec![QueueData { broker_name: "b".to_owned(), ..QueueData::default() }])
        .unwrap();
    assert_eq!(served(&routes).unwrap(), "10/a:4;a:4");

    routes.unregister(&BrokerAddress::new("C", "b:1"), "b", &PLAIN);
    assert_eq!(served(&routes).unwrap(), "9/a:4;b:4");

    let without = Registration { topics: topics(2, &["T1"]), ..broker("a", 0, "a:1") };
    routes.register(without, &PLAIN, Instant::now()).unwrap();
    assert_eq!(served(&routes), None);
}

#[test]
fn a_provisional_list_takes_no_producers_from_another_cluster() {
    let own = || {
        let mut registration = listed("a", "0/a:4");
        let attributes = &mut registration.topics.topic_config_table.get_mut("T1").unwrap().attributes;
        attributes.insert("queue.layout".to_owned(), "0/a:4/a:4;down:4//".to_owned());
        registration
    };
    let cases = [
        (listed("b", "0/a:4"), Some("0/a:4")),
        (broker("down", 0, "down:1"), Some("0/a:4")),
        (broker("b", 0, "b:1"), None),
        (listed("b", "0/b:4"), None),
        (copy("b", "b", "0/Z:4", 4), Some("0/a:4")),
    ];

    for (other, expected) in cases {
        assert_eq!(served(&table(&PLAIN, [own(), other])).as_deref(), expected);
    }
}

#[test]
fn a_restarted_name_server_serves_the_whole_list_whichever_group_registers_first() {
    let go_list = |routes: &Routes| {
        let entries = go_route(routes).queue_datas.into_iter().enumerate();
        let writable = entries.filter(|(_, it)| it.write_queue_nums > 0 && it.perm & 2 != 0);
        Vec::from_iter(writable.map(|(position, it)| (position, it.broker_name, it.write_queue_nums)))
    };
    let register = |names: &[&str]| table(&PLAIN, names.iter().map(|name| listed(name, "1/a:4;b:4")));
    let whole = go_list(&register(&["a", "b", "c"]));

    // `c` was added after the list was made. Go producers have no queue until a listed group is there.
    for (first, expected) in [("a", &whole[..]), ("b", &whole[..]), ("c", &[][..])] {
        let routes = register(&[first]);
        assert_eq!(route(&routes).order_topic_conf.as_deref(), Some("a:4;b:4"), "{first}");
        assert_eq!(go_list(&routes), expected, "{first}");
    }
}

#[test]
fn a_member_that_is_behind_does_not_revert_the_list_during_an_election() {
    let behind = Registration { broker_id: 1, forwards: true, ..listed("a", "1/a:4;b:4") };
    assert_eq!(served(&table(&PLAIN, [listed("a", "2/a:4;a:4"), behind])).unwrap(), "2/a:4;a:4");
}

#[test]
fn a_renamed_copy_is_listed_unless_its_original_is_registered() {
    let groups = [("x", "m"), ("a", "n"), ("n", "n"), ("y", "n")];
    let routes = table(&PLAIN, groups.map(|(name, group)| copy(name, group, "1/m:4;n:4", 6)));
    assert_eq!(served(&routes).unwrap(), "1/x:4;n:4");
}

#[test]
fn listed_groups_are_writable_together_and_others_have_no_write_queues() {
    for perm in [6, 4] {
        let groups = [("a", perm), ("b", 4), ("c", 4), ("d", 6)];
        let routes = table(&PLAIN, groups.map(|(name, perm)| copy(name, name, "1/a:4;b:2", perm)));
        let expected = [("a", perm, 16, 4), ("b", perm, 16, 2), ("c", 4, 16, 0), ("d", 6, 16, 0)];
        assert_eq!(entries(&route(&routes)), expected);
    }
}

#[test]
fn lists_count_towards_the_size_of_the_table() {
    let layout = format!("1/{}", vec!["a:1"; 6_000].join(";"));
    let mut routes = table(&PLAIN, [listed("a", &layout), listed("a", &layout)]);
    let rejected = routes.register(listed("b", &layout), &PLAIN, Instant::now());
    assert_eq!(rejected, Err(RegisterError::Limit { what: "routes", count: 12_004, limit: 10_000 }));
}

#[test]
fn go_gets_each_run_and_the_read_queues_of_each_group_once() {
    let routes = table(&PLAIN, ["a", "b", "c"].map(|name| listed(name, "3/a:3+c:1;down:2+c:2")));
    let expected = [("b", 6, 16, 0), ("a", 6, 16, 3), ("c", 6, 16, 1), ("down", 2, 0, 2), ("c", 2, 0, 2)];
    assert_eq!(entries(&go_route(&routes)), expected);
}

#[test]
fn only_go_gets_a_broker_0_for_a_group_without_master_and_its_last_entry_is_the_real_one() {
    let routes = table(&PLAIN, [Registration { broker_id: 1, ..listed("a", "1/a:4;b:4") }]);
    assert_eq!(addresses(&route(&routes)), [("a", 1, "a:1")]);

    let route = go_route(&routes);
    let mut found = addresses(&route);
    found.dedup();
    assert_eq!(found, [("a", 0, "a:1"), ("b", 0, "broker-group-is-down"), ("a", 1, "a:1")]);
}

#[test]
fn go_keeps_its_ordinary_route_only_for_one_group() {
    for count in [1, 13] {
        let names = Vec::from_iter((0..count).map(|index| format!("g{index:02}")));
        let layout = format!("1/{}:16", names.join(":16;"));
        let routes = table(&PLAIN, names.iter().map(|name| listed(name, &layout)));

        let is_ordinary = go_route(&routes).queue_datas == routes.route("T1", &PLAIN).unwrap().queue_datas;
        assert_eq!(is_ordinary, count == 1);
    }
}
