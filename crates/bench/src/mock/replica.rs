//! The replica side of the mock broker's replication. Writes the received data to its own log and reports its offset
//! once per read.

use std::io::{Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result};

use super::Log;
use super::master::{HEAD_SIZE, MAX_BODY};

/// Replicates from the master until it closes the connection.
pub fn replicate(mut master: TcpStream, log: &Log) -> Result<()> {
    master.set_nodelay(true)?;
    master.write_all(&log.end().to_be_bytes()).context("report to the master")?;
    let mut input = vec![0; 2 * (HEAD_SIZE + MAX_BODY)];
    let mut filled = 0;
    loop {
        let read = master.read(&mut input[filled..]).context("read from the master")?;
        if read == 0 {
            return Ok(());
        }
        filled += read;
        let mut used = 0;
        while let Some((at, body)) = frame(&input[used..filled]) {
            log.append_bytes(at, body)?;
            used += HEAD_SIZE + body.len();
        }
        input.copy_within(used..filled, 0);
        filled -= used;
        if used > 0 {
            master.write_all(&log.end().to_be_bytes()).context("report to the master")?;
        }
    }
}

fn frame(input: &[u8]) -> Option<(u64, &[u8])> {
    let (at, rest) = input.split_first_chunk()?;
    let (size, rest) = rest.split_first_chunk()?;
    Some((u64::from_be_bytes(*at), rest.get(..u32::from_be_bytes(*size) as usize)?))
}
