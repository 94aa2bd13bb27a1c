//! Tests POP long polling, on connections that the test drives manually.

use std::sync::Arc;

use broker::session::{BrokerService, BrokerSession};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::requests::{EncodeExt, PopMessage};
use remoting::{Mailbox, Peer, Service, Session};

use crate::pop::rig::{INVISIBLE_MS, Rig, request};

const FOUND: Option<ResponseCode> = Some(ResponseCode::SUCCESS);

/// A connection with one request.
struct Client {
    session: BrokerSession,
    mailbox: Arc<Mailbox>,
    out: Vec<u8>,
    wakes: usize,
}

impl Client {
    fn asks(rig: &Rig, id: u64, code: RequestCode, fields: &impl EncodeExt) -> Client {
        let (mailbox, addr) = (Arc::<Mailbox>::default(), "127.0.0.1:1".parse().unwrap());
        let mut session =
            BrokerService(rig.broker.clone()).accept(&Peer::new(id, addr, addr, mailbox.clone()));
        let (mut bytes, mut out) = (Vec::new(), Vec::new());
        frame::encode(&mut bytes, &CommandHead::request(Serialization::Binary, code.0, 1), fields, b"");
        let Decoded::Frame(frame, _) = frame::decode(&bytes) else { panic!() };
        session.on_frame(frame, &mut out);
        Client { session, mailbox, out, wakes: 0 }
    }

    fn pops(rig: &Rig, id: u64, r: &PopMessage<'_>) -> Client {
        Client::asks(rig, id, RequestCode::POP_MESSAGE, r)
    }

    /// Processes the connection's wake-ups and returns the response code, if there is a response.
    fn answer(&mut self) -> Option<ResponseCode> {
        let mut tokens = Vec::new();
        self.mailbox.take(&mut Vec::new(), &mut tokens);
        self.wakes += tokens.len();
        tokens.into_iter().for_each(|token| self.session.on_token(token, &mut self.out));
        let Decoded::Frame(answer, _) = frame::decode(&self.out) else { return None };
        Some(ResponseCode(answer.header.code))
    }

    fn field(&self, name: &str) -> String {
        let (Decoded::Frame(answer, _), mut found) = (frame::decode(&self.out), String::new()) else {
            panic!()
        };
        answer.header.ext.visit(|key, value| found += if key == name { &value } else { "" });
        found
    }
}

#[test]
fn a_message_wakes_the_oldest_pop_and_its_successor_however_many_wait() {
    let rig = Rig::new(&[("popPollingSize", "100")]);
    let mut clients: Vec<Client> = (1..=100).map(|id| Client::pops(&rig, id, &request("G"))).collect();
    assert_eq!(Client::pops(&rig, 101, &request("G")).answer(), Some(ResponseCode::POLLING_FULL));
    assert_eq!(Client::asks(&rig, 102, RequestCode::POLLING_INFO, &request("G")).field("pollingNum"), "100");
    for sent in 0..3 {
        rig.send(sent as u32 % 2, sent, "");
        let answered: Vec<usize> = (0..100).filter(|at| clients[*at].answer() == FOUND).collect();
        assert_eq!(answered, Vec::from_iter(0..=sent));
    }
    assert_eq!(clients.iter().map(|client| client.wakes).sum::<usize>(), 6);
    clients.iter_mut().for_each(|client| client.session.on_close());
    let watching = rig.broker.store.queue("T", 0).unwrap().waiters.load(std::sync::atomic::Ordering::SeqCst);
    assert_eq!((rig.broker.pop.polling.waiting(), rig.broker.waiting.parked(), watching), (0, 0, 0));
}

#[test]
fn a_connection_that_is_closed_or_stuck_does_not_hold_up_its_group() {
    let rig = Rig::new(&[]);
    let [mut closed, mut stuck, mut healthy] = [1, 2, 3].map(|id| Client::pops(&rig, id, &request("G")));
    rig.fill(0..1);
    closed.session.on_close();
    (0..2).for_each(|_| rig.broker.pop.polling.sweep());
    assert_eq!((healthy.answer(), stuck.answer()), (FOUND, None));
    rig.fill(1..2);
    assert_eq!(stuck.answer(), FOUND);
}

#[test]
fn the_first_retry_and_the_end_of_an_orderly_batch_wake_a_pop() {
    let mut rig = Rig::new(&[]);
    let orderly = PopMessage { order: true, invisible_time: 3_600_000, ..request("O") };
    rig.fill(0..1);
    let (_, batch) = (rig.pop(&request("G")), rig.pop(&orderly));
    let (mut plain, mut next) = (Client::pops(&rig, 1, &request("G")), Client::pops(&rig, 2, &orderly));
    assert_eq!(plain.answer(), None);
    rig.advance(INVISIBLE_MS);
    assert_eq!(plain.answer(), FOUND);
    rig.fill(1..2);
    assert_eq!((next.answer(), next.wakes), (None, 0), "sends to a blocked queue wake nobody");
    rig.ack(&batch[0]).unwrap();
    assert_eq!(next.answer(), FOUND);
}

#[test]
fn notifications_and_peeks_take_nothing() {
    let rig = Rig::new(&[]);
    let peek = || Client::asks(&rig, 2, RequestCode::PEEK_MESSAGE, &request("G")).answer();
    let mut notified = Client::asks(&rig, 1, RequestCode::NOTIFICATION, &request("G"));
    assert_eq!(notified.answer(), None);
    rig.fill(0..1);
    assert_eq!((notified.answer(), &*notified.field("hasMsg"), peek()), (FOUND, "true", FOUND));
    assert_eq!(rig.seen(&request("G")), [(0, 0)]);
    assert_eq!(peek(), Some(ResponseCode::PULL_NOT_FOUND));
}

#[test]
fn a_pop_that_gets_nothing_is_told_why() {
    let rig = Rig::new(&[]);
    for (r, code) in [
        (PopMessage { poll_time: 0, ..request("G") }, ResponseCode::POLLING_TIMEOUT),
        (PopMessage { max_msg_nums: 33, ..request("G") }, ResponseCode::INVALID_PARAMETER),
        (PopMessage { queue_id: 2, ..request("G") }, ResponseCode::INVALID_PARAMETER),
        (PopMessage { exp: Some("||".into()), ..request("G") }, ResponseCode::SUBSCRIPTION_PARSE_FAILED),
        (request("no group"), ResponseCode::SUBSCRIPTION_GROUP_NOT_EXIST),
    ] {
        assert_eq!(Client::pops(&rig, 1, &r).answer(), Some(code), "{r:?}");
    }
    let mut waiting = [1, 2].map(|id| Client::pops(&rig, id, &request("G")));
    rig.broker.delete_topic("T").unwrap();
    assert_eq!(waiting.each_mut().map(Client::answer), [Some(ResponseCode::TOPIC_NOT_EXIST); 2]);
}
