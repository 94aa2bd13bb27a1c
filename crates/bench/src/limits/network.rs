//! Network limits: loopback exchanges the size of a 1 KiB send (1,280-byte request, 192-byte response), without
//! parsing.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::Instant;

use anyhow::{Context, Result};

use super::{Cpus, Limit, MEASURE_TIME, time_each};
use crate::cpu;

const REQUEST: usize = 1280;
const RESPONSE: usize = 192;
const READ_SIZE: usize = 256 * 1024;

pub fn measure(cpus: Cpus) -> Result<Vec<Limit>> {
    let same = Cpus { load: cpus.server, ..cpus };
    Ok(vec![
        Limit::of_median("loopback ping-pong 1280/192 B, two cpus", &ping_pong(cpus)?),
        Limit::of_median("loopback ping-pong 1280/192 B, one cpu", &ping_pong(same)?),
        stream("loopback, one write per frame, window 64", 64, 1, cpus)?,
        stream("loopback, coalesced writes, window 64", 64, 64, cpus)?,
        stream("loopback, coalesced writes, window 256", 256, 256, cpus)?,
    ])
}

fn ping_pong(cpus: Cpus) -> Result<hdrhistogram::Histogram<u64>> {
    let mut stream = connect_to_echo(cpus.server)?;
    cpu::pinned_to(&[cpus.load], || {
        let mut response = [0; RESPONSE];
        time_each(|| {
            stream.write_all(&[1; REQUEST])?;
            Ok(stream.read_exact(&mut response)?)
        })
    })
}

// Keeps `window` requests in flight, with up to `per_write` of them in one write.
fn stream(operation: &'static str, window: usize, per_write: usize, cpus: Cpus) -> Result<Limit> {
    let mut stream = connect_to_echo(cpus.server)?;
    cpu::pinned_to(&[cpus.load], || {
        let requests = vec![1; per_write * REQUEST];
        let mut responses = vec![0; READ_SIZE];
        let (mut free_slots, mut response_bytes) = (window, 0_usize);
        let begin = Instant::now();
        while begin.elapsed() < MEASURE_TIME {
            while free_slots > 0 {
                let count = free_slots.min(per_write);
                stream.write_all(&requests[..count * REQUEST])?;
                free_slots -= count;
            }
            let before = response_bytes / RESPONSE;
            response_bytes += stream.read(&mut responses)?;
            free_slots += response_bytes / RESPONSE - before;
        }
        Ok(Limit::of_mean(operation, (response_bytes / RESPONSE) as u64, begin.elapsed()))
    })
}

// The echo runs until its client closes.
fn connect_to_echo(server_cpu: usize) -> Result<TcpStream> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("listen on loopback")?;
    let address = listener.local_addr()?;
    std::thread::spawn(move || {
        let (stream, _) = listener.accept()?;
        cpu::pin(server_cpu)?;
        echo(stream)
    });
    let stream = TcpStream::connect(address).context("connect to loopback")?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn echo(mut stream: TcpStream) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut requests = vec![0; READ_SIZE];
    let responses = vec![2; READ_SIZE / REQUEST * RESPONSE + RESPONSE];
    let mut read_bytes = 0_usize;
    loop {
        let read = stream.read(&mut requests)?;
        if read == 0 {
            return Ok(());
        }
        let whole = (read_bytes + read) / REQUEST;
        read_bytes = (read_bytes + read) % REQUEST;
        stream.write_all(&responses[..whole * RESPONSE])?;
    }
}
