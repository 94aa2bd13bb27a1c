use bytes::Bytes;
use protocol::message::NewRecord;

use super::digest::{DigestFormat, md5_hex};
use super::inbound::Inbound;
use super::outbound::{Converter, Stored};
use crate::config::tests::defaults;
use crate::error::Code;
use crate::time::timestamp;
use crate::v2::{Digest, DigestType, Encoding, Message, MessageType, Resource, SystemProperties};

const ABC: &str = "900150983CD24FB0D6963F7D28E17F72";

fn message(change: fn(&mut SystemProperties)) -> Message {
    let mut system = SystemProperties {
        message_id: "01AB".into(),
        tag: Some("t".into()),
        keys: vec!["k".into(), "l".into()],
        born_host: "h".into(),
        born_timestamp: Some(timestamp(1500)),
        delivery_timestamp: Some(timestamp(9000)),
        ..Default::default()
    };
    change(&mut system);
    Message {
        topic: Some(Resource { name: "T".into(), ..Default::default() }),
        user_properties: [("a".into(), "b".into())].into(),
        system_properties: Some(system),
        body: "abc".into(),
    }
}

fn deliver(record: NewRecord<'_>, damage: fn(&mut [u8])) -> Message {
    convert(&mut Converter::new("T", DigestFormat::Md5), record, damage)
}

fn convert(converter: &mut Converter<'_>, record: NewRecord<'_>, damage: fn(&mut [u8])) -> Message {
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    damage(&mut bytes);
    converter.message(&Stored::at(&Bytes::from(bytes), 0).unwrap(), None)
}

#[test]
fn dead_letter_that_was_stored_with_a_pop_retry_topic_names_the_original_topic() {
    for stored in ["T_1", "%RETRY%G_1_T_1", "%RETRY%G_1+T_1"] {
        let properties = &format!("DLQ_ORIGIN_TOPIC\u{1}{stored}");
        let message = deliver(NewRecord { properties, ..NewRecord::of("%DLQ%G_1", 0, b"x") }, |_| ());
        assert_eq!(message.system_properties.unwrap().dead_letter_queue.unwrap().topic, "T_1");
    }
}

#[test]
fn message_is_stored_in_java_format_and_round_trips() {
    let inbound = Inbound::read(message(|_| ()), "T", &defaults(), 2000).unwrap();
    assert_eq!(
        inbound.properties.replace('\u{1}', "=").replace('\u{2}', ";"),
        "a=b;UNIQ_KEY=01AB;TAGS=t;KEYS=k l;__BORNHOST=h;TIMER_DELIVER_MS=9000;PGROUP=T;BORN_TIMESTAMP=1500;"
    );
    let record = NewRecord {
        properties: &inbound.properties,
        reconsume_times: 2,
        ..NewRecord::of("%RETRY%G_T", 3, b"abc")
    };
    let delivered = message(|system| {
        system.body_digest = Some(Digest { r#type: DigestType::Md5.into(), checksum: ABC.into() });
        system.set_body_encoding(Encoding::Identity);
        system.set_message_type(MessageType::Delay);
        (system.store_timestamp, system.store_host) = (Some(timestamp(0)), "0.0.0.0:0".into());
        (system.queue_id, system.queue_offset, system.delivery_attempt) = (3, Some(0), Some(3));
    });
    assert_eq!(deliver(record, |_| ()), delivered);
}

#[test]
fn fields_cannot_inject_a_property() {
    const BAD: &str = "x\u{2}WAIT\u{1}false";
    let error_code = |change| Inbound::read(message(change), "T", &defaults(), 0).unwrap_err().code;
    assert_eq!(error_code(|system| system.message_id = BAD.into()), Code::IllegalMessageId);
    assert_eq!(error_code(|system| system.tag = Some(BAD.into())), Code::IllegalMessageTag);
    assert_eq!(error_code(|system| system.keys.push(BAD.into())), Code::IllegalMessageKey);
    assert_eq!(error_code(|system| system.born_host = BAD.into()), Code::BadRequest);
    assert_eq!(error_code(|system| system.trace_context = Some(BAD.into())), Code::BadRequest);
    assert_eq!(error_code(|system| system.message_group = Some(BAD.into())), Code::IllegalMessageGroup);
    assert_eq!(error_code(|system| system.lite_topic = Some(BAD.into())), Code::IllegalLiteTopic);
}

#[test]
fn tag_and_keys_count_toward_the_size_of_the_properties() {
    let error_code =
        |change| Inbound::read(message(change), "T", &defaults(), 0).err().map(|error| error.code);
    assert_eq!(error_code(|system| system.tag = Some("t".repeat(16 * 1024 - 4))), None);
    assert_eq!(
        error_code(|system| system.tag = Some("t".repeat(16 * 1024 - 3))),
        Some(Code::MessagePropertiesTooLarge)
    );
}

#[test]
fn zlib_is_inflated_and_a_damaged_body_gets_no_valid_digest() {
    let body_and_checksum =
        |message: Message| (message.body, message.system_properties.unwrap().body_digest.unwrap().checksum);
    let zlib = &[120, 156, 75, 76, 74, 6, 0, 2, 77, 1, 39];
    assert_eq!(
        body_and_checksum(deliver(NewRecord { sys_flag: 1, ..NewRecord::of("T", 0, zlib) }, |_| ())),
        ("abc".into(), ABC.into())
    );
    assert_eq!(
        body_and_checksum(deliver(NewRecord::of("T", 0, b"abc"), |bytes| bytes[88] = b'x')),
        ("xbc".into(), "0".repeat(32))
    );
}

#[test]
fn crc_digest_has_all_32_bits_and_covers_the_body_as_it_is_sent() {
    let checksum = |sys_flag, body: &[u8], damage: fn(&mut [u8])| {
        let record = NewRecord { sys_flag, ..NewRecord::of("T", 0, body) };
        let message = convert(&mut Converter::new("T", DigestFormat::Crc32), record, damage);
        message.system_properties.unwrap().body_digest.unwrap().checksum
    };
    let zlib_of_abc = &[120, 156, 75, 76, 74, 6, 0, 2, 77, 1, 39];

    assert_eq!(checksum(0, b"a", |_| ()), "E8B7BE43");
    assert_eq!(checksum(0, b"", |_| ()), "0");
    assert_eq!(checksum(1, zlib_of_abc, |_| ()), "352441C2");
    assert_eq!(checksum(1, b"\x1f\x8bgzip", |_| ()), "9ED91380");
    assert_eq!(checksum(0, b"a", |bytes| bytes[8..12].fill(0)), "E8B7BE43", "stored without a CRC");
    assert_eq!(checksum(0, b"a", |bytes| bytes[88] = b'x'), "0".repeat(32), "damaged");
}

#[test]
fn each_message_of_a_response_has_its_own_store_host() {
    let mut converter = Converter::new("T", DigestFormat::Md5);
    for host in ["127.0.0.1:1", "127.0.0.1:1", "127.0.0.1:2", "[::1]:2"] {
        let record = NewRecord { store_host: host.parse().unwrap(), ..NewRecord::of("T", 0, b"x") };
        assert_eq!(convert(&mut converter, record, |_| ()).system_properties.unwrap().store_host, host);
    }
}

#[test]
fn md5_is_correct_at_block_boundaries() {
    for (length, digest) in [
        (0, "D41D8CD98F00B204E9800998ECF8427E"),
        (55, "EF1772B6DFF9A122358552954AD0DF65"),
        (56, "3B0C8AC703F828B04C6C197006D17218"),
        (64, "014842D480B571495A4A0363793F7367"),
        (200, "887F30B43B2867F4A9ACCCEEE7D16E6C"),
    ] {
        assert_eq!(md5_hex(&vec![b'a'; length]), digest);
    }
}
