//! Single requests that set up or query a benchmarked server.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail};
use protocol::bodies::kv_table::KvTable;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded, OwnedFrame};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::{CreateTopic, DecodeExt, EncodeExt, NoFields, OffsetReply, QueueBound};
use protocol::signature::{self, Credentials};

use super::process::START_TIMEOUT;
use super::security::administrator;
use crate::load::{Stream, Target};
use crate::scenarios::{QUEUES, TOPIC};

/// Creates the benchmark topic.
pub fn create_topic(address: SocketAddr) -> Result<()> {
    create_topic_with(address, QUEUES)
}

/// Creates the benchmark topic with a number of queues.
pub fn create_topic_with(address: SocketAddr, queues: usize) -> Result<()> {
    let header = CreateTopic {
        topic: TOPIC.into(),
        default_topic: Some("TBW102".into()),
        read_queue_nums: queues as i32,
        write_queue_nums: queues as i32,
        perm: 6,
        topic_filter_type: Some("SINGLE_TAG".into()),
        topic_sys_flag: Some(0),
        order: false,
        attributes: None,
    };
    call(address, RequestCode::UPDATE_AND_CREATE_TOPIC, &header, b"").context("create the topic")?;
    Ok(())
}

/// Sends a request with a JSON body and no header fields.
pub fn put(address: SocketAddr, code: RequestCode, body: &impl JsonBody) -> Result<()> {
    call(address, code, &NoFields, &body.encode()).map(drop)
}

/// Returns the end offset of a broker's commit log.
pub fn log_end(address: SocketAddr) -> Result<u64> {
    let body = call(address, RequestCode::GET_BROKER_RUNTIME_INFO, &NoFields, b"")?;
    let info = KvTable::decode(&body).context("decode the broker's runtime info")?;
    let end = info
        .table
        .get("commitLogMaxOffset")
        .context("the broker's runtime info has no commitLogMaxOffset")?;
    end.parse().with_context(|| format!("read where the log ends from {end:?}"))
}

/// Returns the next offset of a queue of the benchmark topic.
pub fn max_offset(address: SocketAddr, queue: usize) -> Result<i64> {
    let mut stream = Target::from(address).connect(START_TIMEOUT)?;
    let fields = QueueBound { topic: TOPIC.into(), queue_id: queue as i32 };
    let response = exchange(&mut stream, None, RequestCode::GET_MAX_OFFSET, &fields, b"")?;
    Ok(OffsetReply::decode(&response.view().header.ext).context("read where a queue ends")?.offset)
}

/// Sends a request and returns the body of a successful response. The request is always signed; a server without ACLs
/// ignores the signature.
pub(super) fn call(
    address: SocketAddr,
    code: RequestCode,
    fields: &impl EncodeExt,
    body: &[u8],
) -> Result<Vec<u8>> {
    let mut stream = Target::from(address).connect(START_TIMEOUT)?;
    let response = exchange(&mut stream, Some(&administrator()), code, fields, body)?;
    let response = response.view();
    if response.header.code != ResponseCode::SUCCESS.0 {
        bail!("rejected with {}: {:?}", response.header.code, response.header.remark);
    }
    Ok(response.body.to_vec())
}

/// Sends one request and returns the response without checking its code.
pub fn exchange(
    stream: &mut Stream,
    user: Option<&Credentials>,
    code: RequestCode,
    fields: &impl EncodeExt,
    body: &[u8],
) -> Result<OwnedFrame> {
    let (mut out, head) = (Vec::new(), CommandHead::request(Serialization::Json, code.0, 1));
    match user {
        Some(user) => signature::encode(&mut out, &head, fields, body, user),
        None => frame::encode(&mut out, &head, fields, body),
    }
    stream.write_all(&out)?;
    let mut input = Vec::new();
    loop {
        match frame::decode(&input) {
            Decoded::Frame(response, _) => return Ok(OwnedFrame::of(&response)),
            Decoded::Malformed(error) => return Err(error).context("malformed response"),
            Decoded::NeedMore(_) => {}
        }
        let mut chunk = [0; 4096];
        match stream.read(&mut chunk)? {
            0 => bail!("the broker closed the connection"),
            read => input.extend_from_slice(&chunk[..read]),
        }
    }
}
