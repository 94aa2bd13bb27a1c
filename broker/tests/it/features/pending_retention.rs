//! Tests that retention keeps pending messages even when disk read errors hide which ones are pending.

use std::sync::Arc;

use broker::messaging::retention;
use protocol::codes::RequestCode;
use store::disk::faulty::{Fault, FaultyDisk};
use store::disk::memory::MemoryDisk;

use crate::features::member::{self, Client};

fn send(client: &mut Client, properties: &str) {
    let fields = [
        ("a", "sender"),
        ("b", "A"),
        ("c", "none"),
        ("d", "4"),
        ("e", "0"),
        ("f", "0"),
        ("g", "1"),
        ("h", "0"),
        ("i", properties),
        ("j", "0"),
        ("k", "false"),
        ("m", "false"),
    ];
    assert!(client.call(RequestCode::SEND_MESSAGE_V2, &fields, &[7; 1000]).is_ok());
}

#[test]
fn no_segment_is_deleted_after_a_start_until_pending_messages_are_known() {
    let dir = tempfile::tempdir().unwrap();
    let memory = MemoryDisk::new(1 << 30);
    let disk = FaultyDisk::new(Arc::new(memory.clone()));
    let broker = member::open(dir.path(), Arc::new(disk.clone()));
    broker.put_topic(member::topic("A")).unwrap();
    let mut client = Client::connect(&broker, 1);
    send(&mut client, "DELAY\u{1}4\u{2}");
    (0..50).for_each(|_| send(&mut client, ""));
    drop((client, broker));
    let broker = member::open(dir.path(), Arc::new(disk.clone()));
    disk.begin(Fault::FailedRead);
    retention::update_hold(&broker);
    // Makes the disk so full that every deletable segment is deleted.
    memory.set_capacity(1);
    broker.store.enforce_retention(i64::MAX / 2);
    assert_eq!(broker.store.begin(), 0);
    disk.end(Fault::FailedRead);
    retention::update_hold(&broker);
    broker.store.enforce_retention(i64::MAX / 2);
    assert_eq!(broker.store.begin(), 0, "the delayed message is in the first segment");
}
