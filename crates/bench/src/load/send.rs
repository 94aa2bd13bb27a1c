//! The send workload. Its SEND_MESSAGE_V2 frames differ only in queue, opaque id and message key, so building one costs
//! little more than a copy.

use std::borrow::Cow;

use client::now_ms;
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::{FieldValue, Serialization};
use protocol::requests::SendMessage;

use super::{Slot, Workload};

/// Parameters of the messages to send.
#[derive(Clone, Debug)]
pub struct Messages {
    /// The topic.
    pub topic: String,
    /// Number of queues, which are used round-robin.
    pub queues: usize,
    /// Bytes of each body.
    pub body: usize,
    /// How headers are written.
    pub header: Serialization,
}

/// Prefix of the 32-digit unique key of each message. The last eight digits are a counter.
const KEY_START: &str = "7F000001000018B4AAC20000";

/// Sends messages to the queues of a topic, round-robin.
pub struct Sender {
    templates: Vec<Template>,
    next: u32,
    topics: usize,
    is_skewed: bool,
    run_length: usize,
}

struct Template {
    frame: Vec<u8>,
    opaque: Field,
    key_count: usize,
    topic_end: usize,
}

enum Field {
    Binary(usize),
    Digits(usize),
}

impl Messages {
    /// Returns the size of one message's body and properties, without those that the broker adds.
    pub fn sent_bytes(&self) -> usize {
        self.body + properties().len()
    }
}

impl Sender {
    /// Creates the load of one connection; different `seed`s never send the same message key.
    pub fn new(messages: &Messages, seed: usize) -> Self {
        let templates = (0..messages.queues).map(|queue| Template::new(messages, queue)).collect();
        // Connections start far apart in the keys, and at different queues.
        Self {
            templates,
            next: (seed as u32) << 28 | seed as u32,
            topics: 1,
            is_skewed: false,
            run_length: 1,
        }
    }

    /// Sends `run_length` consecutive messages to each queue.
    pub fn in_runs_of(self, run_length: usize) -> Self {
        Self { run_length, ..self }
    }

    /// Spreads the sends evenly over `topics` topics, whose names end in a six-digit number.
    pub fn spread_over(self, topics: usize) -> Self {
        Self { topics, ..self }
    }

    /// Spreads the sends over `topics` topics by Zipf's law: the topic of rank k gets a share of about 1 / k.
    pub fn skewed_over(self, topics: usize) -> Self {
        Self { topics, is_skewed: true, ..self }
    }

    /// Picks topics in a scattered order, because topics created consecutively are adjacent in the broker's memory.
    fn next_topic(&self) -> u32 {
        const PRIME: usize = 1_046_527;
        if self.is_skewed {
            // Multiples of the golden ratio cover 0..1 evenly.
            let uniform = f64::from(self.next.wrapping_mul(0x9E37_79B9)) / 2f64.powi(32);
            return (((self.topics + 1) as f64).powf(uniform) as usize * PRIME % self.topics) as u32;
        }
        let queues = self.templates.len();
        let (turn, queue) = (self.next as usize / queues, self.next as usize % queues);
        ((turn + queue * self.topics / queues) * PRIME % self.topics) as u32
    }
}

impl Workload for Sender {
    fn request(&mut self, slot: Slot, out: &mut Vec<u8>) {
        let template = &self.templates[self.next as usize / self.run_length % self.templates.len()];
        let topic_end = out.len() + template.topic_end;
        template.write(slot, self.next, out);
        if self.topics > 1 {
            write_digits(&mut out[topic_end - 6..topic_end], self.next_topic(), 10);
        }
        self.next = self.next.wrapping_add(1);
    }

    fn on_response(&mut self, _: Slot, response: &FrameView<'_>) -> Result<u64, String> {
        super::check_success(response).map(|()| 1)
    }
}

/// Returns the fields of a plain send.
pub fn send_header<'a>(topic: &'a str, queue: usize, properties: &'a str) -> SendMessage<'a> {
    SendMessage {
        producer_group: FieldValue::of("BenchmarkProducer"),
        topic: Cow::Borrowed(topic),
        default_topic: FieldValue::of("TBW102"),
        default_topic_queue_nums: 4,
        queue_id: queue as i32,
        sys_flag: 0,
        born_timestamp: now_ms(),
        flag: 0,
        properties: Cow::Borrowed(properties),
        reconsume_times: 0,
        unit_mode: false,
        max_reconsume_times: None,
        batch: false,
    }
}

impl Template {
    fn new(messages: &Messages, queue: usize) -> Self {
        let properties = properties();
        let request = send_header(&messages.topic, queue, &properties);
        let opaque = Slot::at(0).opaque();
        let head = CommandHead::request(messages.header, RequestCode::SEND_MESSAGE_V2.0, opaque);
        let body: Vec<u8> = (0..messages.body).map(|i| b'a' + (i % 26) as u8).collect();
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, &head, &request, &body);
        let opaque = match messages.header {
            // The opaque id follows the length, header word, code, language and version.
            Serialization::Binary => Field::Binary(13),
            Serialization::Json => Field::Digits(position(&bytes, b"\"opaque\":") + 9),
        };
        let key_count = position(&bytes, KEY_START.as_bytes()) + KEY_START.len();
        let topic_end = position(&bytes, messages.topic.as_bytes()) + messages.topic.len();
        Self { frame: bytes, opaque, key_count, topic_end }
    }

    fn write(&self, slot: Slot, count: u32, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&self.frame);
        let copy = &mut out[start..];
        match self.opaque {
            Field::Binary(at) => copy[at..at + 4].copy_from_slice(&slot.opaque().to_be_bytes()),
            Field::Digits(at) => write_digits(&mut copy[at..at + 10], slot.opaque() as u32, 10),
        }
        write_digits(&mut copy[self.key_count..self.key_count + 8], count, 16);
    }
}

fn properties() -> String {
    format!("UNIQ_KEY\u{1}{KEY_START}00000000\u{2}WAIT\u{1}true\u{2}")
}

fn write_digits(digits: &mut [u8], mut value: u32, base: u32) {
    for digit in digits.iter_mut().rev() {
        *digit = b"0123456789ABCDEF"[(value % base) as usize];
        value /= base;
    }
}

fn position(bytes: &[u8], wanted: &[u8]) -> usize {
    let found = bytes.windows(wanted.len()).position(|window| window == wanted);
    found.expect("every frame is written with an opaque id, a topic and a key")
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::frame::Decoded;

    #[test]
    fn a_spread_load_reaches_every_queue_of_every_topic_before_it_repeats() {
        let messages =
            Messages { topic: "T000000".to_owned(), queues: 8, body: 1, header: Serialization::Json };
        let mut sender = Sender::new(&messages, 0).spread_over(100);
        let next = |_| {
            let mut out = Vec::new();
            sender.request(Slot::at(0), &mut out);
            let Decoded::Frame(frame, _) = frame::decode(&out) else { panic!("no frame") };
            let send = SendMessage::decode(RequestCode::SEND_MESSAGE_V2, &frame.header.ext).unwrap();
            (send.topic.into_owned(), send.queue_id)
        };
        let mut sent: Vec<_> = (0..800).map(next).collect();
        assert!(sent.windows(2).all(|pair| pair[0].0 != pair[1].0));
        sent.sort();
        assert_eq!(sent, Vec::from_iter((0..800).map(|n| (format!("T{:06}", n / 8), n % 8))));
    }

    #[test]
    fn frames_differ_in_queue_id_and_key_and_decode_in_both_encodings() {
        for header in [Serialization::Binary, Serialization::Json] {
            let messages = Messages { topic: "BenchmarkTest".to_owned(), queues: 8, body: 1024, header };
            let mut sender = Sender::new(&messages, 0);
            let mut out = Vec::new();
            for place in [5, 63] {
                out.clear();
                sender.request(Slot::at(place), &mut out);
            }
            let Decoded::Frame(frame, length) = frame::decode(&out) else { panic!("{header:?}") };
            assert_eq!((length, frame.body.len()), (out.len(), 1024));
            assert_eq!(frame.header.opaque, 1_000_000_063);
            let send = SendMessage::decode(RequestCode::SEND_MESSAGE_V2, &frame.header.ext).unwrap();
            assert_eq!((send.topic.len(), send.queue_id, send.properties.len()), (13, 1, 52));
            assert!(send.properties.contains("7F000001000018B4AAC2000000000001\u{2}"), "{}", send.properties);
        }
    }
}
