//! A slow network between a tool and a cluster. Each server is reached at its port on another loopback address.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use protocol::frame::{self, CommandHead, Decoded};
use protocol::requests::NoFields;

const ROUND_TRIP: Duration = Duration::from_millis(10);
const NEAR: &str = "127.0.0.1:";
const FAR: &str = "127.0.0.2:";
/// A request code that no server knows.
const UNKNOWN_CODE: i32 = 19_999;

#[derive(Default)]
pub struct Link {
    pub requests: AtomicUsize,
    /// Makes the servers respond to the requests for whole lists as older ones do.
    pub is_old: AtomicBool,
}

impl Link {
    /// Forwards connections to a server, and returns the address to connect to. A name server's responses get such
    /// addresses for the brokers.
    pub fn serve(self: &Arc<Self>, addr: String, is_name_server: bool) -> String {
        let far = addr.replace(NEAR, FAR);
        let listener = TcpListener::bind(&far).unwrap();
        let link = self.clone();
        thread::spawn(move || {
            for tool in listener.incoming().flatten() {
                let server = TcpStream::connect(&addr).unwrap();
                let link = link.clone();
                forward(&tool, &server, move |frame| link.on_request(frame));
                forward(
                    &server,
                    &tool,
                    move |frame| if is_name_server { with_far_addresses(frame) } else { frame },
                );
            }
        });
        far
    }

    fn on_request(&self, bytes: Vec<u8>) -> Vec<u8> {
        self.requests.fetch_add(1, Relaxed);
        let Decoded::Frame(request, _) = frame::decode(&bytes) else {
            panic!("the tool has sent an invalid frame")
        };
        if !self.is_old.load(Relaxed) || !(19_110..19_120).contains(&request.header.code) {
            return bytes;
        }

        let mut unknown = Vec::new();
        let head = CommandHead::request(request.header.serialization, UNKNOWN_CODE, request.header.opaque);
        frame::encode(&mut unknown, &head, &NoFields, b"");
        unknown
    }
}

fn with_far_addresses(mut frame: Vec<u8>) -> Vec<u8> {
    for at in 0..frame.len() {
        if frame[at] == b'1' && frame[at..].starts_with(NEAR.as_bytes()) {
            frame[at..at + FAR.len()].copy_from_slice(FAR.as_bytes());
        }
    }
    frame
}

/// Delays each frame by half a round trip, without holding up the next ones.
fn forward(from: &TcpStream, to: &TcpStream, edit: impl Fn(Vec<u8>) -> Vec<u8> + Send + 'static) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().unwrap());
    to.set_nodelay(true).unwrap();
    let (sender, frames) = mpsc::channel();

    thread::spawn(move || {
        while let Ok(frame) = read_frame(&mut from) {
            let _ = sender.send((Instant::now() + ROUND_TRIP / 2, edit(frame)));
        }
    });
    thread::spawn(move || {
        for (due, frame) in frames {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let _ = to.write_all(&frame);
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; 4 + u32::from_be_bytes(length) as usize];
    frame[..4].copy_from_slice(&length);
    stream.read_exact(&mut frame[4..])?;
    Ok(frame)
}
