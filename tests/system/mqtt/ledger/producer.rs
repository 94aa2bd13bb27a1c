//! A RocketMQ producer that sends numbered messages to the topic `t` in the broker group that is not the home group.

use std::thread::sleep;
use std::time::Duration;

use protocol::codes::ResponseCode;
use tests::connection::Connection;
use tests::ledger::send;

use super::record::{Ledger, Phase};

const INTERVAL: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(2);

/// Repeats each message at the next replica until it is acknowledged.
pub fn run(ledger: &Ledger, replicas: &[String]) {
    for replica in replicas.iter().cycle().take_while(|_| ledger.phase() != Phase::Done) {
        sleep(INTERVAL);
        let Ok(mut talk) = Connection::connect(replica).and_then(|talk| talk.with_timeout(TIMEOUT)) else {
            continue;
        };
        while ledger.phase() == Phase::Running
            && send(&mut talk, "t", 0, ledger.produced() as u64, 100)
                .is_ok_and(|sent| sent.code == ResponseCode::SUCCESS)
        {
            ledger.on_produced();
            sleep(INTERVAL);
        }
    }
}
