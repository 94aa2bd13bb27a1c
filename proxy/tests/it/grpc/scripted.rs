//! A mock server that responds to metadata requests with canned responses and passes all other requests to the test.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded, FrameView, OwnedFrame};
use protocol::header::Serialization;
use protocol::requests::Fields;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::grpc::fixture::with_timeout;

/// The canned response for each request code.
pub type CannedResponses = Arc<Mutex<BTreeMap<RequestCode, (ResponseCode, String)>>>;

pub struct ScriptedServer {
    pub addr: String,
    requests: UnboundedReceiver<ReceivedRequest>,
}

pub struct ReceivedRequest {
    frame: OwnedFrame,
    /// `None` closes the connection.
    out: UnboundedSender<Option<Vec<u8>>>,
}

impl ScriptedServer {
    pub async fn start(canned: CannedResponses) -> ScriptedServer {
        let (listener, (received, requests)) =
            (TcpListener::bind("127.0.0.1:0").await.unwrap(), unbounded_channel());
        let addr = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, canned.clone(), received.clone()));
            }
        });
        ScriptedServer { addr, requests }
    }

    pub async fn next(&mut self) -> ReceivedRequest {
        with_timeout(self.requests.recv()).await.unwrap()
    }

    /// Returns the next request, which must be of this kind.
    pub async fn expect(&mut self, code: RequestCode) -> ReceivedRequest {
        let received = self.next().await;
        assert_eq!(received.code(), code);
        received
    }

    pub fn assert_no_request(&mut self) {
        assert_eq!(self.requests.try_recv().ok().map(|received| received.code()), None);
    }
}

async fn serve(
    mut socket: TcpStream,
    canned: CannedResponses,
    test: UnboundedSender<ReceivedRequest>,
) -> Option<()> {
    let (mut input, (out, mut written)) = (Vec::new(), unbounded_channel::<Option<Vec<u8>>>());
    loop {
        tokio::select! {
            read = socket.read_buf(&mut input) => (read.ok()? > 0).then_some(())?,
            bytes = written.recv() => socket.write_all(&bytes??).await.ok()?,
        }
        while let Decoded::Frame(view, used) = frame::decode(&input) {
            assert!(
                view.header.code <= 32_767 || view.header.serialization == Serialization::Json,
                "Java cannot read it"
            );
            let received = ReceivedRequest { frame: OwnedFrame::of(&view), out: out.clone() };
            match canned.lock().get(&received.code()) {
                Some((code, body)) => received.respond(*code, &[], body.as_bytes()),
                // The proxy checks its masters all the time.
                None if received.code() == RequestCode::GET_MIN_OFFSET
                    && received.fields(["topic"]) == ["TBW102"] =>
                {
                    received.respond_with(ResponseCode::SUCCESS);
                }
                None => test.send(received).ok()?,
            }
            input.drain(..used);
        }
    }
}

impl ReceivedRequest {
    pub fn code(&self) -> RequestCode {
        RequestCode(self.frame.view().header.code)
    }

    pub fn fields<const N: usize>(&self, names: [&str; N]) -> [String; N] {
        names.map(|name| self.frame.view().header.ext.get(name).unwrap_or_default().into_owned())
    }

    pub fn body(&self) -> String {
        String::from_utf8_lossy(self.frame.view().body).into_owned()
    }

    pub fn succeed(&self, fields: &[(&str, &str)], body: &[u8]) {
        self.respond(ResponseCode::SUCCESS, fields, body);
    }

    pub fn respond_with(&self, code: ResponseCode) {
        self.respond(code, &[], &[]);
    }

    pub fn reject(&self, code: ResponseCode, remark: &str) {
        self.write(&CommandHead::response(&self.frame.view().header, code.0, Some(remark)), &[], &[]);
    }

    pub fn disconnect(&self) {
        self.out.send(None).unwrap();
    }

    /// Sends a one-way request on the same connection.
    pub fn send_oneway(&self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) {
        self.write(&CommandHead::request(Serialization::Json, code.0, 0).oneway(), fields, body);
    }

    /// Sends a request on the same connection. Its response arrives like a request.
    pub fn ask(&self, code: RequestCode, opaque: i32, body: &[u8]) {
        self.write(&CommandHead::request(Serialization::Json, code.0, opaque), &[], body);
    }

    pub fn view(&self) -> FrameView<'_> {
        self.frame.view()
    }

    pub fn respond(&self, code: ResponseCode, fields: &[(&str, &str)], body: &[u8]) {
        self.write(&CommandHead::response(&self.frame.view().header, code.0, None), fields, body);
    }

    fn write(&self, head: &CommandHead<'_>, fields: &[(&str, &str)], body: &[u8]) {
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, head, &Fields(fields), body);
        let _ = self.out.send(Some(bytes));
    }
}
