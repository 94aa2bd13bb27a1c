//! Tests of receives, acknowledgements, renewals and dead letters.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::NewRecord;
use proxy::v2::*;

use crate::grpc::fixture::*;

const VIEW: RequestCode = RequestCode::VIEW_MESSAGE_BY_ID;
const SEND_BACK: RequestCode = RequestCode::CONSUMER_SEND_MSG_BACK;

async fn deliver(w: &mut Fixture, request: ReceiveMessageRequest) -> String {
    let received = w.receive(request);
    respond_with_handle(&w.one.expect(POP).await, &stored(record()));
    received.await.unwrap().1.remove(0)
}

#[tokio::test]
async fn receive_and_ack_survive_a_master_that_crashes_steps_down_or_hangs() {
    let mut w = Fixture::start(&[]).await;
    let received = w.receive(simple());
    w.one.expect(POP).await.disconnect();
    w.one.expect(POP).await.respond_with(ResponseCode::SERVICE_NOT_AVAILABLE);
    w.one.expect(POP).await.respond_with(ResponseCode::POLLING_TIMEOUT);
    let _frozen = w.one.expect(POP).await;
    w.set_masters(&[("a", &w.two)]);
    let handle = respond_with_handle(&w.two.expect(POP).await, &stored(record())) + " 900";
    assert_eq!(received.await.unwrap(), (Code::Ok, vec![handle.clone()]));

    let acked = w.ack(&handle);
    w.two.expect(ACK).await.disconnect();
    w.two.expect(ACK).await.succeed(&[], b"");
    assert_eq!(acked.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn digest_has_the_format_of_the_clients_sdk() {
    const MD5: &str = "4A8A08F09D37B73795649038408B5F33";
    let mut w = Fixture::start(&[]).await;
    let cases = [
        ("JAVA", DigestType::Crc32, "6B9DF6F"),
        ("PYTHON", DigestType::Crc32, "06B9DF6F"),
        ("HTTP", DigestType::Md5, MD5),
        ("GO", DigestType::Md5, MD5),
        ("", DigestType::Md5, MD5),
    ];

    for (language, kind, checksum) in cases {
        w.channel.metadata.insert("x-mq-language", language.parse().unwrap());
        let pop = async {
            respond_with_handle(&w.one.expect(POP).await, &stored(NewRecord { body: b"c", ..record() }))
        };
        let (responses, _) = tokio::join!(w.channel.start("ReceiveMessage", simple()), pop);

        let mut parts = responses.unwrap().all::<ReceiveMessageResponse>().await.unwrap();
        let Some(receive_message_response::Content::Message(message)) = parts.remove(1).content else {
            panic!("no message for {language}: {parts:?}")
        };
        let expected = Digest { r#type: kind.into(), checksum: checksum.into() };
        assert_eq!(message.system_properties.unwrap().body_digest, Some(expected));
    }
}

#[tokio::test]
async fn messages_of_a_cancelled_receive_are_released_without_counting_an_attempt() {
    let mut w = Fixture::start(&[]).await;
    let (received, pop) = (w.receive(push()), w.one.expect(POP).await);
    received.abort();
    w.sync().await;
    let handle = respond_with_handle(&pop, &stored(record()));
    assert_eq!(
        w.one.expect(CHANGE).await.fields(["extraInfo", "invisibleTime", "suspend"]),
        [&handle, "1", "true"]
    );
    for metric in ["waiting_receives", "renewing_messages", "buffered_bytes"] {
        w.until_metric(metric, 0).await;
    }
}

#[tokio::test]
async fn a_renewed_message_is_acknowledged_by_its_first_handle_even_during_the_renewal() {
    let mut w = Fixture::start(&[("defaultInvisibleTimeMills", "15000")]).await;
    let first = deliver(&mut w, push()).await;
    let renewal = w.one.expect(CHANGE).await;
    let acked = w.ack(&first);
    w.sync().await;
    let second = respond_with_handle(&renewal, b"");
    let ack = w.one.expect(ACK).await;
    assert_eq!(ack.fields(["extraInfo"]), [second]);
    ack.succeed(&[], b"");
    assert_eq!(acked.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn renewals_at_a_java_broker_end_with_the_connection() {
    let mut w = Fixture::start(&[("defaultInvisibleTimeMills", "10000")]).await;
    deliver(&mut w, push()).await;
    w.channel = connect(&w.addr).await;
    w.until_metric("renewing_messages", 0).await;
    w.one.assert_no_request();
}

#[tokio::test]
async fn renewals_end_with_the_telemetry_stream_although_the_connection_stays_open() {
    let mut w = Fixture::start(&[("defaultInvisibleTimeMills", "10000")]).await;
    let stream = w.open_telemetry(consumer()).await.unwrap();
    deliver(&mut w, push()).await;
    drop(stream);
    w.until_metric("renewing_messages", 0).await;
    w.one.assert_no_request();
}

#[tokio::test]
async fn messages_that_another_proxy_has_acknowledged_do_not_exhaust_the_renewal_limit() {
    let mut w =
        Fixture::start(&[("maxRenewingMessages", "1"), ("defaultInvisibleTimeMills", "3600000")]).await;
    deliver(&mut w, push()).await;
    w.one.expect(CHANGE).await.respond_with(ResponseCode::NO_MESSAGE);
    w.until_metric("renewing_messages", 0).await;
}

#[tokio::test]
async fn messages_of_a_slow_master_are_released_when_another_master_has_served_the_receive() {
    let mut w = Fixture::start(&[]).await;
    w.set_masters(&[("a", &w.one), ("b", &w.two)]);
    w.always_reject(RequestCode::NOTIFICATION, ResponseCode::REQUEST_CODE_NOT_SUPPORTED);
    let received = w.receive(simple());
    let (slow, fast) = (w.one.expect(POP).await, w.two.expect(POP).await);
    respond_with_handle(&fast, &stored(record()));
    assert_eq!(received.await.unwrap().1.len(), 1);
    let handle = respond_with_handle(&slow, &stored(record()));
    assert_eq!(w.one.expect(CHANGE).await.fields(["extraInfo", "suspend"]), [&handle, "true"]);
}

#[tokio::test]
async fn terminating_push_consumer_releases_its_messages() {
    let mut w = Fixture::start(&[]).await;
    let _stream = w.open_telemetry(consumer()).await.unwrap();
    deliver(&mut w, push()).await;
    let left = w.code("NotifyClientTermination", NotifyClientTerminationRequest::default());
    let change = w.one.expect(CHANGE).await;
    assert_eq!(change.fields(["invisibleTime"]), ["1"]);
    respond_with_handle(&change, b"");
    assert_eq!(left.await.unwrap(), Code::Ok);
}

#[tokio::test]
async fn message_over_the_retry_limit_is_acked_only_after_its_dead_letter_is_stored() {
    let mut w = Fixture::start(&[]).await;
    let (received, tried) =
        (w.receive(simple()), |reconsume_times| stored(NewRecord { reconsume_times, ..record() }));
    for response in [ResponseCode::FLUSH_SLAVE_TIMEOUT, ResponseCode::SUCCESS] {
        respond_with_handle(&w.one.expect(POP).await, &tried(3));
        w.one.expect(VIEW).await.succeed(&[], &tried(3));
        w.one.expect(SEND_BACK).await.respond_with(response);
    }
    w.one.expect(ACK).await.succeed(&[], b"");
    respond_with_handle(&w.one.expect(POP).await, &tried(2));
    assert_eq!(received.await.unwrap().0, Code::Ok);
}

#[tokio::test]
async fn handle_for_another_topic_creates_no_dead_letter() {
    let mut w = Fixture::start(&[]).await;
    let receipt_handle = deliver(&mut w, simple()).await;
    let request = ForwardMessageToDeadLetterQueueRequest {
        topic: name("T"),
        group: name("G"),
        receipt_handle,
        ..Default::default()
    };
    let forwarded = w.code("ForwardMessageToDeadLetterQueue", request);
    w.one.expect(VIEW).await.succeed(&[], &stored(NewRecord { topic: "Other", ..record() }));
    assert_eq!(forwarded.await.unwrap(), Code::InvalidReceiptHandle);
    w.one.assert_no_request();
}

#[tokio::test]
async fn receives_over_a_limit_are_rejected_immediately() {
    let mut w = Fixture::start(&[("maxWaitingReceives", "1"), ("maxRenewingMessages", "1")]).await;
    w.always_reject(CHANGE, ResponseCode::SYSTEM_BUSY);
    deliver(&mut w, push()).await;
    assert_eq!(w.receive(push()).await.unwrap().0, Code::TooManyRequests);
    let _waiting = (w.receive(simple()), w.one.expect(POP).await);
    assert_eq!(w.receive(simple()).await.unwrap().0, Code::TooManyRequests);
}

#[tokio::test]
async fn client_that_does_not_read_exhausts_only_its_own_budget() {
    let mut w = Fixture::start(&[("maxBufferedBytes", "8MiB")]).await;
    let response = async {
        respond_with_handle(
            &w.one.expect(POP).await,
            &stored(NewRecord { body: &vec![1; 3 << 20], ..record() }),
        )
    };
    let unread = tokio::join!(w.channel.start("ReceiveMessage", simple()), response);
    assert_eq!(w.receive(simple()).await.unwrap().0, Code::TooManyRequests);
    let shared = std::mem::replace(&mut w.channel, connect(&w.addr).await);
    assert_eq!(w.receive(simple()).await.unwrap().0, Code::TooManyRequests, "on another connection");
    w.channel = shared;
    w.channel.metadata.insert("x-mq-client-id", "other".parse().unwrap());
    deliver(&mut w, simple()).await;
    drop(unread);
    w.until_metric("buffered_bytes", 0).await;
}
