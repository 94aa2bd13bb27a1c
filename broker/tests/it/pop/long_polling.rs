//! Tests POP long polling, on connections that the test drives manually.

use std::sync::Arc;

use broker::messaging::consumption::cascade;
use broker::messaging::response::HandlerResult;
use broker::server::connection::session::{BrokerService, BrokerSession};
use broker::server::handlers::resend;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::requests::{EncodeExt, Fields, PopMessage, ResendDeadLetter};
use remoting::{Mailbox, Peer, Service, Session};

use crate::pop::fixture::{Fixture, INVISIBLE_MS, request};

const FOUND: Option<ResponseCode> = Some(ResponseCode::SUCCESS);

/// A connection with one request.
struct Client {
    session: BrokerSession,
    mailbox: Arc<Mailbox>,
    out: Vec<u8>,
    wakes: usize,
}

impl Client {
    fn sends(fixture: &Fixture, id: u64, code: RequestCode, fields: &impl EncodeExt) -> Client {
        let (mailbox, addr) = (Arc::<Mailbox>::default(), "127.0.0.1:1".parse().unwrap());
        let mut session =
            BrokerService(fixture.broker.clone()).accept(&Peer::new(id, addr, addr, mailbox.clone()));
        let (mut bytes, mut out) = (Vec::new(), Vec::new());
        frame::encode(&mut bytes, &CommandHead::request(Serialization::Binary, code.0, 1), fields, b"");
        let Decoded::Frame(frame, _) = frame::decode(&bytes) else { panic!() };
        session.on_frame(frame, &mut out);
        Client { session, mailbox, out, wakes: 0 }
    }

    fn pops(fixture: &Fixture, id: u64, r: &PopMessage<'_>) -> Client {
        Client::sends(fixture, id, RequestCode::POP_MESSAGE, r)
    }

    /// Processes the connection's wake-ups and returns the response code, if there is a response.
    fn poll_response(&mut self) -> Option<ResponseCode> {
        let mut tokens = Vec::new();
        self.mailbox.take(&mut Vec::new(), &mut tokens);
        self.wakes += tokens.len();
        tokens.into_iter().for_each(|token| self.session.on_token(token, &mut self.out));
        let Decoded::Frame(response, _) = frame::decode(&self.out) else { return None };
        Some(ResponseCode(response.header.code))
    }

    fn field(&self, name: &str) -> String {
        let (Decoded::Frame(response, _), mut found) = (frame::decode(&self.out), String::new()) else {
            panic!()
        };
        response.header.ext.visit(|key, value| found += if key == name { &value } else { "" });
        found
    }
}

#[test]
fn a_message_wakes_the_oldest_pop_and_its_successor_however_many_wait() {
    let fixture = Fixture::new(&[("popPollingSize", "100")]);
    let mut clients: Vec<Client> = (1..=100).map(|id| Client::pops(&fixture, id, &request("G"))).collect();
    assert_eq!(Client::pops(&fixture, 101, &request("G")).poll_response(), Some(ResponseCode::POLLING_FULL));
    assert_eq!(
        Client::sends(&fixture, 102, RequestCode::POLLING_INFO, &request("G")).field("pollingNum"),
        "100"
    );
    for sent in 0..3 {
        fixture.send(sent as u32 % 2, sent, "");
        let responded: Vec<usize> = (0..100).filter(|at| clients[*at].poll_response() == FOUND).collect();
        assert_eq!(responded, Vec::from_iter(0..=sent));
    }
    assert_eq!(clients.iter().map(|client| client.wakes).sum::<usize>(), 6);
    clients.iter_mut().for_each(|client| client.session.on_close());
    let watching =
        fixture.broker.store.queue("T", 0).unwrap().waiters.load(std::sync::atomic::Ordering::SeqCst);
    assert_eq!(
        (fixture.broker.pop.polling.waiting(), fixture.broker.suspended_pulls.suspended(), watching),
        (0, 0, 0)
    );
}

#[test]
fn a_connection_that_is_closed_or_stuck_does_not_hold_up_its_group() {
    let fixture = Fixture::new(&[]);
    let [mut closed, mut stuck, mut healthy] = [1, 2, 3].map(|id| Client::pops(&fixture, id, &request("G")));
    fixture.fill(0..1);
    closed.session.on_close();
    (0..2).for_each(|_| fixture.broker.pop.polling.sweep());
    assert_eq!((healthy.poll_response(), stuck.poll_response()), (FOUND, None));
    fixture.fill(1..2);
    assert_eq!(stuck.poll_response(), FOUND);
}

#[test]
fn the_first_retry_and_the_end_of_an_orderly_batch_wake_a_pop() {
    let mut fixture = Fixture::new(&[]);
    let orderly = PopMessage { order: true, invisible_time: 3_600_000, ..request("O") };
    fixture.fill(0..1);
    let (_, batch) = (fixture.pop(&request("G")), fixture.pop(&orderly));
    let (mut plain, mut next) =
        (Client::pops(&fixture, 1, &request("G")), Client::pops(&fixture, 2, &orderly));
    assert_eq!(plain.poll_response(), None);
    fixture.advance(INVISIBLE_MS);
    assert_eq!(plain.poll_response(), FOUND);
    fixture.fill(1..2);
    assert_eq!((next.poll_response(), next.wakes), (None, 0), "sends to a blocked queue wake nobody");
    fixture.ack(&batch[0]).unwrap();
    assert_eq!(next.poll_response(), FOUND);
}

#[test]
fn notifications_and_peeks_take_nothing() {
    let fixture = Fixture::new(&[]);
    let peek = || Client::sends(&fixture, 2, RequestCode::PEEK_MESSAGE, &request("G")).poll_response();
    let mut notified = Client::sends(&fixture, 1, RequestCode::NOTIFICATION, &request("G"));
    assert_eq!(notified.poll_response(), None);
    fixture.fill(0..1);
    assert_eq!((notified.poll_response(), &*notified.field("hasMsg"), peek()), (FOUND, "true", FOUND));
    assert_eq!(fixture.pop_ids(&request("G")), [(0, 0)]);
    assert_eq!(peek(), Some(ResponseCode::PULL_NOT_FOUND));
}

#[test]
fn empty_pop_gets_a_specific_response_code() {
    let fixture = Fixture::new(&[]);
    for (r, code) in [
        (PopMessage { poll_time: 0, ..request("G") }, ResponseCode::POLLING_TIMEOUT),
        (PopMessage { max_msg_nums: 33, ..request("G") }, ResponseCode::INVALID_PARAMETER),
        (PopMessage { queue_id: 2, ..request("G") }, ResponseCode::INVALID_PARAMETER),
        (PopMessage { exp: Some("||".into()), ..request("G") }, ResponseCode::SUBSCRIPTION_PARSE_FAILED),
        (request("no group"), ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST),
    ] {
        assert_eq!(Client::pops(&fixture, 1, &r).poll_response(), Some(code), "{r:?}");
    }
    let mut waiting = [1, 2].map(|id| Client::pops(&fixture, id, &request("G")));
    cascade::delete_topic(&fixture.broker.consumption_context, "T").unwrap();
    assert_eq!(waiting.each_mut().map(Client::poll_response), [Some(ResponseCode::TOPIC_NOT_EXIST); 2]);
}

#[test]
fn read_only_master_rejects_a_resend_with_the_remedy() {
    let fixture = Fixture::empty(&[("brokerPermission", "4")]);
    let request = ResendDeadLetter { group: "G".into(), offset: 0, new_id: "id".into(), dry_run: false };
    let result = resend::resend(&fixture.broker, &request, resend::Kind::DeadLetter, false);
    let Ok(HandlerResult::Ready(error)) = result else { panic!("no response") };
    assert_eq!(error.code, ResponseCode::ILLEGAL_OPERATION);
    assert!(error.remark.unwrap().ends_with("is read-only; resend to all groups"));
}

#[test]
fn resent_dead_letter_wakes_a_pop_that_was_suspended_before_its_retry_topic_existed() {
    let fixture = Fixture::new(&[]);
    let (store, orderly) = (&fixture.broker.store, PopMessage { order: true, ..request("G") });
    let only_message = |topic| {
        let records = store.find_by_key(topic, "u", 0..=i64::MAX, 1).unwrap();
        client::message::read_records(&records[0], "b").messages.remove(0)
    };
    fixture.send(0, 0, "UNIQ_KEY\u{1}u");
    fixture.ack(&fixture.pop(&orderly)[0]).unwrap();
    let offset = only_message("T").log_offset.to_string();
    let back = Fields(&[("group", "G"), ("offset", &offset), ("delayLevel", "-1")]);
    Client::sends(&fixture, 1, RequestCode::CONSUMER_SEND_MSG_BACK, &back);
    let (letter, mut waiting) = (only_message("%DLQ%G"), Client::pops(&fixture, 2, &orderly));
    for (id, expected) in [("of another letter".to_owned(), None), (client::resend::copy_id(&letter), FOUND)]
    {
        let resend = ResendDeadLetter {
            group: "G".into(),
            offset: letter.log_offset,
            new_id: id.into(),
            dry_run: false,
        };
        Client::sends(&fixture, 3, RequestCode::RESEND_DEAD_LETTER, &resend);
        assert_eq!(waiting.poll_response(), expected);
    }
}
