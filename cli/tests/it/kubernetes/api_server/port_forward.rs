//! The part of an API server that leads to ports of pods: here to the same ports of this machine.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

use tungstenite::handshake::derive_accept_key;

/// Answers the request, whose key this is, and carries bytes until one side ends.
pub fn serve(mut client: TcpStream, key: &str, port: u16) -> std::io::Result<()> {
    let accepted = derive_accept_key(key.as_bytes());
    write!(
        client,
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Accept: {accepted}\r\nSec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n"
    )?;
    // Channel 0 is for bytes, 1 for errors; each begins with the number of the port.
    for channel in [0, 1] {
        frame(&mut client, channel, &port.to_le_bytes())?;
    }
    let mut pod = TcpStream::connect(("127.0.0.1", port))?;
    let (mut from_pod, mut to_client) = (pod.try_clone()?, client.try_clone()?);
    std::thread::spawn(move || {
        let mut buffer = [0; 16_384];
        while let Ok(read @ 1..) = from_pod.read(&mut buffer) {
            if frame(&mut to_client, 0, &buffer[..read]).is_err() {
                return;
            }
        }
    });
    while let Ok(bytes) = message(&mut client) {
        if let Some((0, bytes)) = bytes.split_first() {
            pod.write_all(bytes)?;
        }
    }
    pod.shutdown(Shutdown::Both)
}

/// Writes a binary frame, as servers do without a mask.
fn frame(to: &mut TcpStream, channel: u8, bytes: &[u8]) -> std::io::Result<()> {
    let length = u16::try_from(bytes.len() + 1).unwrap().to_be_bytes();
    to.write_all(&[&[0x82, 126, length[0], length[1], channel], bytes].concat())
}

/// Reads a client's frame: an error at the end, and for the one that says so.
fn message(from: &mut TcpStream) -> std::io::Result<Vec<u8>> {
    let mut head = [0; 2];
    from.read_exact(&mut head)?;
    let extended = match head[1] & 127 {
        126 => 2,
        127 => 8,
        _ => 0,
    };
    let mut length = [0; 8];
    from.read_exact(&mut length[8 - extended..])?;
    let length = if extended == 0 { u64::from(head[1] & 127) } else { u64::from_be_bytes(length) };
    let mut mask = [0; 4];
    from.read_exact(&mut mask)?;
    let mut bytes = vec![0; usize::try_from(length).unwrap()];
    from.read_exact(&mut bytes)?;
    bytes.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
    match head[0] & 15 {
        8 => Err(std::io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(bytes),
    }
}
