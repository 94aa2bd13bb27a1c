//! Tests POP retries, limits, filters, checkpoints and admin statistics.

use broker::messaging::consumption::cascade;
use broker::messaging::consumption::cascade::DeleteOffsets;
use broker::messaging::pop::pass::PopRequest;
use broker::messaging::pop::{ack, group_start};
use broker::server::handlers::admin::offsets::consume_stats;
use protocol::bodies::assignment::{MessageRequestMode, SetMessageRequestMode};
use protocol::bodies::batch_ack::{BatchAck, BatchAcks};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::ResponseCode;
use protocol::requests::{GetConsumeStats, POP_AFTER_START, PopMessage, StartPopGroup};
use store::disk::faulty::Fault;

use crate::pop::fixture::{Fixture, INVISIBLE_MS, request};

#[test]
fn unacknowledged_message_is_dead_lettered_and_a_suspended_delivery_does_not_count() {
    let mut fixture = Fixture::new(&[("enableRetryTopicV2", "true")]);
    let group =
        SubscriptionGroupConfig { group_name: "G".to_owned(), retry_max_times: 1, ..Default::default() };
    fixture.broker.put_group(group).unwrap();
    fixture.fill(0..1);
    fixture.change(&fixture.pop(&request("G"))[0], 5, true).unwrap();
    for want in [&[(0, 0)][..], &[(0, 1)], &[(0, 2)], &[(0, 3)], &[]] {
        fixture.advance(INVISIBLE_MS);
        assert_eq!(fixture.pop_ids(&request("G")), want);
    }
    assert_eq!(fixture.broker.store.queue("%RETRY%G+T", 0).unwrap().next(), 4);
    assert_eq!(fixture.pop_ids(&PopMessage { topic: "%DLQ%G".into(), ..request("Reader") }), [(0, 4)]);
}

#[test]
fn messages_that_a_gateway_releases_come_before_newer_ones() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..6);
    let of = |holder: &'static str| PopMessage {
        max_msg_nums: 2,
        attempt_id: Some(holder.into()),
        ..request("G")
    };
    let prefetched = [fixture.pop(&of("holder:1")), fixture.pop(&of("holder:1"))].concat();
    prefetched.iter().rev().for_each(|message| fixture.release(message, 1));
    fixture.advance(2);

    // They no longer reserve their queue once they are delivered again.
    let popped = ["holder:2", "holder:3", "holder:2"].map(|holder| fixture.pop_ids(&of(holder)));
    assert_eq!(popped.concat(), Vec::from_iter((0..6).map(|id| (id, 0))));
    assert!(fixture.broker.store.queue("%RETRY%G_T", 0).is_none_or(|queue| queue.next() == 0));
}

#[test]
fn a_message_has_one_retry_wherever_the_log_of_the_next_master_ends() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..3);
    for attempts in 0..2 {
        assert_eq!(fixture.pop_ids(&request("G")), [0, 1, 2].map(|id| (id, attempts)));
        assert!(fixture.save());
        let popped = fixture.broker.store.written();
        fixture.advance(INVISIBLE_MS);

        for end in fixture.cuts(popped) {
            let mut new = fixture.promote(end);
            new.advance(1);
            let mut retries = new.pop_ids(&request("G"));
            retries.sort_unstable();
            assert_eq!(retries, [0, 1, 2].map(|id| (id, attempts + 1)), "the log ends at {end}");
        }
    }
}

#[test]
fn ack_is_repeatable_until_expiry_but_a_replaced_handle_is_invalid() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..1);
    let old = fixture.pop(&request("G")).remove(0);
    let new = fixture.change(&old, 100, false).unwrap();
    assert_eq!(
        [&old, &new, &new].map(|got| fixture.ack(got)),
        [Err(ResponseCode::NO_MESSAGE), Ok(()), Ok(())]
    );
    fixture.advance(101);
    assert_eq!(fixture.ack(&new), Err(ResponseCode::NO_MESSAGE));
}

#[test]
fn an_orderly_pop_that_is_repeated_gets_its_batch_again_and_attempts_are_counted() {
    let mut fixture = Fixture::new(&[]);
    let attempt = |id: &'static str| PopMessage {
        order: true,
        max_msg_nums: 2,
        attempt_id: Some(id.into()),
        ..request("G")
    };
    fixture.fill(0..3);
    fixture.send(1, 9, "");
    let first = fixture.pop(&attempt("a"));
    assert_eq!(fixture.pop_ids(&attempt("a")), [(0, 0), (1, 0)]);
    assert_eq!(fixture.pop_ids(&attempt("b")), [(9, 0)]);
    fixture.ack(&first[0]).unwrap();
    fixture.advance(INVISIBLE_MS);
    let pop_request =
        PopRequest::from_pop(&fixture.broker.pop_context, &PopMessage { queue_id: 0, ..attempt("c") })
            .unwrap();
    let f = pop_request.pass(&fixture.broker.pop_context, fixture.now).unwrap().response.fields;
    let texts = [f.start_offset_info, f.msg_offset_info, f.order_count_info].map(Option::unwrap);
    assert_eq!((f.revive_qid, &*texts.join("|")), (999, "0 0 1|0 0 1,2|0 qo0%1 1;0 0 0"));
}

#[test]
fn an_orderly_message_that_comes_again_is_followed_by_those_acknowledged_ahead_of_it() {
    let mut fixture = Fixture::new(&[]);
    let pop = |fixture: &Fixture, max_msg_nums, expected: &[usize]| {
        let batch = fixture.pop(&PopMessage { order: true, max_msg_nums, ..request("G") });
        assert_eq!(Vec::from_iter(batch.iter().map(|got| got.id)), expected);
        batch
    };
    fixture.fill(0..5);
    let first = pop(&fixture, 4, &[0, 1, 2, 3]);
    for place in [0, 2, 3] {
        fixture.ack(&first[place]).unwrap();
    }
    fixture.change(&first[1], INVISIBLE_MS / 2, false).unwrap();
    fixture.advance(INVISIBLE_MS / 2);
    // Within a batch, the order of acknowledgements does not matter.
    pop(&fixture, 2, &[1, 2]).iter().rev().for_each(|got| fixture.ack(got).unwrap());
    pop(&fixture, 4, &[3, 4]);
}

#[test]
fn tools_see_the_backlog_while_the_consumer_offset_stays_at_the_first_gap() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..5);
    fixture.pop(&PopMessage { max_msg_nums: 4, ..request("G") });
    // Bits 0, 2 and 3.
    let [bits, consumer_group, source, topic] = ["DQ==", "G", "0", "T"].map(str::to_owned);
    let acks =
        vec![BatchAck { bits, consumer_group, source, topic, pop_time: fixture.now, ..BatchAck::default() }];
    ack::ack_batch(&fixture.broker.pop_context, &BatchAcks { acks, ..BatchAcks::default() }).unwrap();
    fixture.broker.store.flush_now();
    assert!(fixture.save());
    let stats_request =
        GetConsumeStats { consumer_group: "G".into(), topic: None, topic_list: None, skip_timestamps: false };
    let (_, shown) =
        consume_stats(&fixture.broker, &stats_request).unwrap().value.offset_table.pop_first().unwrap();
    assert_eq!(
        (shown.consumer_offset, shown.pull_offset, fixture.broker.offsets.get("G", "T", 0)),
        (3, 4, Some(1))
    );
    fixture.advance(INVISIBLE_MS);
    assert_eq!(fixture.pop_ids(&request("G")), [(4, 0), (1, 1)]);
    fixture.broker.commit_offset("G", "T", 0, 3).unwrap();
    assert_eq!(
        fixture.pop_ids(&request("G")),
        [(3, 0), (4, 0)],
        "a committed offset overrides the POP state"
    );
}

#[test]
fn filters_and_the_response_size_limit_skip_no_matching_message() {
    let fixture = Fixture::new(&[("maxTransferBytesOnMessageInMemory", "4KiB")]);
    (0..6).for_each(|id| {
        fixture.send(0, id, &format!("TAGS\u{1}t{}\u{2}n\u{1}{id}\u{2}pad\u{1}{:1500}", id % 2, ""))
    });
    for (group, kind, expression) in [("G", "TAG", "t1"), ("H", "SQL92", "n IN ('1', '3', '5')")] {
        let r = PopMessage { exp_type: Some(kind.into()), exp: Some(expression.into()), ..request(group) };
        assert_eq!([(); 3].map(|()| fixture.pop_ids(&r)), [vec![(1, 0), (3, 0)], vec![(5, 0)], vec![]]);
    }
}

#[test]
fn messages_in_flight_are_bounded_per_queue_and_per_broker() {
    let mut fixture = Fixture::new(&[("popInflightMessageThreshold", "3"), ("maxPopInflightMessages", "5")]);
    fixture.fill(0..9);
    let got = ["G", "G", "H", "I"].map(|group| fixture.pop(&request(group)));
    assert_eq!(got.each_ref().map(Vec::len), [3, 0, 2, 0]);
    fixture.ack(&got[0][1]).unwrap();
    fixture.advance(1);
    assert_eq!(fixture.pop_ids(&request("G")), [(3, 0)]);
}

#[test]
fn long_invisible_times_become_timers_and_do_not_block_the_queue() {
    let mut fixture = Fixture::new(&[("popInflightMessageThreshold", "2")]);
    let long_pop = PopMessage { invisible_time: 3_600_000, ..request("G") };
    fixture.fill(0..3);
    let due = fixture.now + 600_001;
    fixture.change(&fixture.pop(&long_pop)[0], 600_000, false).unwrap();
    fixture.advance(1);
    fixture.ack(&fixture.pop(&long_pop)[0]).unwrap();
    for (now, want) in [(due - 1, &[][..]), (due + 1, &[(0, 1)])] {
        (0..3).for_each(|_| {
            _ = fixture.broker.timers.work(&fixture.broker, fixture.broker.store.role_generation(), now)
        });
        assert_eq!(fixture.pop_ids(&long_pop), want);
    }
}

#[test]
fn the_consumer_offset_passes_a_message_only_when_its_retry_copy_is_flushed() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..1);
    fixture.pop(&request("G"));
    let offset =
        |fixture: &Fixture| fixture.save().then(|| fixture.broker.offsets.get("G", "T", 0).unwrap_or(0));
    fixture.broker.store.flush_now();
    fixture.advance(INVISIBLE_MS);
    assert_eq!([offset(&fixture), offset(&fixture)], [Some(0); 2]);
    fixture.broker.store.flush_now();
    fixture.fill(1..2);
    assert_eq!(offset(&fixture), Some(1), "later sends do not hold it back");
}

#[test]
fn after_a_switchover_nothing_repeats_and_handles_are_valid() {
    let old = Fixture::new(&[]);
    old.fill(0..2);
    let got = old.pop(&request("G"));
    old.ack(&got[1]).unwrap();
    old.broker.pop.end_generation(&old.broker);
    let mut new = old.promote(old.broker.store.written());
    new.ack(&got[0]).unwrap();
    new.advance(INVISIBLE_MS);
    assert_eq!(new.pop_ids(&request("G")), []);
}

#[test]
fn on_a_full_disk_an_expired_message_comes_again_from_its_own_queue() {
    let mut fixture = Fixture::new(&[]);
    fixture.fill(0..1);
    fixture.pop(&request("G"));
    fixture.disk.begin(Fault::NoSpace);
    fixture.advance(INVISIBLE_MS);
    assert_eq!(fixture.pop_ids(&request("G")), [(0, 1)]);
}

#[test]
fn a_checkpoint_of_several_records_counts_whole_or_not_at_all() {
    let fixture = Fixture::new(&[]);
    fixture.fill(0..1601);
    fixture.pop(&request("G"));
    assert!(fixture.save());
    (1..50).for_each(|_| _ = fixture.pop(&request("G")));
    let before = fixture.broker.store.written();
    assert!(fixture.save());
    let next: Vec<usize> =
        fixture.cuts(before).iter().map(|end| fixture.promote(*end).pop(&request("G"))[0].id).collect();
    assert_eq!(next, [1600, 32, 32, 32]);
}

#[test]
fn groups_whose_retry_topics_have_one_name_do_not_get_each_others_messages() {
    let mut fixture = Fixture::new(&[]);
    let other = protocol::bodies::topic_config::TopicConfig {
        topic_name: "X_T".to_owned(),
        ..crate::pop::fixture::topic()
    };
    fixture.broker.put_topic(other).unwrap();
    fixture.fill(0..1);
    fixture.pop(&request("G_X"));
    fixture.advance(INVISIBLE_MS);
    assert_eq!(fixture.pop_ids(&PopMessage { topic: "X_T".into(), ..request("G") }), []);
    cascade::delete_topic(&fixture.broker.consumption_context, "X_T").unwrap();
    assert_eq!(fixture.pop_ids(&request("G_X")), [(0, 1)]);
    cascade::delete_group(&fixture.broker.consumption_context, "G_X", DeleteOffsets::Yes).unwrap();
    assert_eq!(fixture.pop_ids(&request("G_X")), [(0, 0)], "a new group of the name gets no old retries");
}

#[test]
fn a_request_mode_needs_no_topic_here_and_survives_a_restart_and_a_failover() {
    let fixture = Fixture::new(&[]);
    let (topic, consumer_group) = ("Elsewhere".to_owned(), "G".to_owned());
    let mode = SetMessageRequestMode {
        topic,
        consumer_group,
        mode: MessageRequestMode::Pop,
        pop_share_queue_num: 2,
    };
    fixture.broker.put_request_mode(mode.clone()).unwrap();
    for next in [fixture.promote(fixture.broker.store.written()), fixture.restart(None)] {
        assert_eq!(next.broker.request_modes.get("Elsewhere", "G").as_ref(), Some(&mode));
    }
}

#[test]
fn a_message_popped_under_a_clock_that_was_ahead_returns_after_its_invisible_time() {
    const YEAR_MS: i64 = 31_536_000_000;
    for (order, is_restarted) in [(false, false), (false, true), (true, false), (true, true)] {
        let (mut fixture, pop) = (Fixture::new(&[]), PopMessage { order, ..request("G") });
        fixture.fill(0..2);
        fixture.now += YEAR_MS;
        let got = fixture.pop(&pop);
        fixture.advance(0);
        if is_restarted {
            fixture.save();
            fixture = fixture.restart(None);
        }
        fixture.advance(-YEAR_MS);
        assert_eq!(fixture.ack(&got[0]), Ok(()), "handles stay valid");
        fixture.advance(INVISIBLE_MS - 1);
        assert_eq!(fixture.pop_ids(&pop), []);
        fixture.advance(1);
        assert_eq!(fixture.pop_ids(&pop), [(1, 1)], "orderly: {order}, restarted: {is_restarted}");
    }
}

#[test]
fn a_renewal_keeps_the_handle_across_a_restart_and_never_overrides_the_consumer() {
    for order in [false, true] {
        let (mut fixture, pop) = (Fixture::new(&[]), PopMessage { order, ..request("G") });
        fixture.fill(0..2);
        let got = fixture.pop(&pop);
        fixture.advance(INVISIBLE_MS - 1);
        let until_ms = Some(fixture.now + INVISIBLE_MS);
        assert_eq!([INVISIBLE_MS, 5, 0].map(|ms| fixture.renew(&got[0], ms)), [until_ms; 3]);
        fixture.change(&got[1], INVISIBLE_MS, false).unwrap();
        assert_eq!(fixture.renew(&got[1], 2 * INVISIBLE_MS), None);
        assert!(fixture.save());
        let mut fixture = fixture.restart(None);
        fixture.advance(INVISIBLE_MS - 1);
        assert_eq!((fixture.pop_ids(&pop), fixture.ack(&got[0])), (vec![], Ok(())));
    }
}

#[test]
fn a_group_starts_once_and_not_before_its_last_deletion() {
    const HOUR_MS: i64 = 3_600_000;
    let age = |fixture: &Fixture, ago_ms: Option<i64>| {
        let now_ms = broker::base::clock::now_ms();
        // The topic's first group would start at the first message.
        fixture.broker.offsets.set("Established", "T", 0, 0);
        let start_time = ago_ms.map(|ago_ms| now_ms - ago_ms);
        let r = StartPopGroup { consumer_group: "G".into(), topic: "T".into(), start_time };
        group_start::start(&fixture.broker.pop_context, &r, now_ms).unwrap().age
    };
    let hours = |fixture: &Fixture, ago_ms| age(fixture, ago_ms).map(|ms| ms / HOUR_MS);
    let (fixture, pop) = (Fixture::new(&[]), PopMessage { init_mode: POP_AFTER_START, ..request("G") });
    let context = &fixture.broker.pop_context;
    let rejected = PopRequest::from_pop(context, &pop).unwrap().pass(context, fixture.now);
    assert_eq!(rejected.err().map(|error| error.code), Some(ResponseCode::QUERY_NOT_FOUND));
    assert_eq!(
        [None, Some(HOUR_MS), Some(0)].map(|ago_ms| hours(&fixture, ago_ms)),
        [None, Some(1), Some(1)]
    );

    let fixture = fixture.restart(None);
    assert_eq!(hours(&fixture, None), Some(1), "the start time is stored");
    cascade::delete_group(&fixture.broker.consumption_context, "G", DeleteOffsets::Yes).unwrap();
    assert_eq!([None, Some(HOUR_MS)].map(|ago_ms| hours(&fixture, ago_ms)), [None, Some(0)]);
}
