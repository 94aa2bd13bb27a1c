//! Streams messages to the viewer as JSON Lines, which `gantry produce --format json` reads back.
//!
//! An export is complete, or it fails. Until the first bytes are sent, a failure is an error page. After that the
//! response ends with an `error` line and is aborted, so that neither a browser nor an import accepts the file.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use admin::record::Record;
use bytes::Bytes;
use client::message::ReceivedMessage;
use futures::channel::mpsc;
use futures::stream::{self, LocalBoxStream};
use futures::{SinkExt, StreamExt};
use hyper::StatusCode;
use serde_json::json;
use tokio::task::{spawn_local, yield_now};
use tokio::time::timeout;

use crate::context::RequestContext;
use crate::kubernetes::Kubernetes;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::reading::browse::Filter;
use crate::text::t;
use crate::url::Fields;

/// Maximum number of exports that run at once, of all viewers.
const MAX_EXPORTS: usize = 4;
/// Shorter than the time that a connection has to finish its last response.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(110);
const CHUNK_BYTES: usize = 64 << 10;

/// The content of an export. An error aborts the response.
pub type Chunks = LocalBoxStream<'static, io::Result<Bytes>>;

/// Starts to export the messages that the search page finds with the same fields.
pub async fn start(ctx: &RequestContext) -> Result<Chunks> {
    let (console, owner) = (ctx.console.clone(), ctx.session.owner().to_owned());
    if console.exports.borrow_mut().try_add(owner.clone(), 1, MAX_EXPORTS).is_err() {
        let text = t!("too many exports are running; try again later", "正在进行的导出过多，请稍后重试");
        return Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, text));
    }
    let (reader, fields, (sender, mut receiver)) =
        (Rc::clone(ctx.reader()), ctx.fields.clone(), mpsc::channel(0));
    spawn_local(async move {
        let mut lines = Lines { buffer: Vec::new(), sender };
        let kubernetes = console.options.kubernetes.as_deref();
        let result = timeout(EXPORT_TIMEOUT, write_all(&reader, kubernetes, &fields, &mut lines)).await;
        console.exports.borrow_mut().remove(&owner, 1);
        if let Err(problem) = result.unwrap_or_else(|_| Err(timed_out())) {
            let _ = lines.sender.send(Err(problem)).await;
        }
    });
    let first = receiver.next().await.transpose()?;
    Ok(abort_on_problem(stream::iter(first.map(Ok)).chain(receiver).boxed_local()))
}

/// Returns the name under which a browser saves an export.
pub fn file_name(fields: &Fields) -> String {
    let words =
        fields.get("topic").unwrap_or("messages").split(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_');
    format!("{}.jsonl", Vec::from_iter(words.filter(|word| !word.is_empty())).join("-"))
}

async fn write_all(
    reader: &Reader,
    kubernetes: Option<&dyn Kubernetes>,
    fields: &Fields,
    lines: &mut Lines,
) -> Result<()> {
    // A cached result may lack a broker group that has just registered again.
    reader.invalidate();
    if fields.get("q").is_some() {
        let found = reader.find_by_term(&reader.all_masters(kubernetes).await?, fields).await?;
        if let Some(why) = found.warnings.first() {
            return Err(Problem::invalid(t!(
                "the export would be incomplete: {why}",
                "导出结果将不完整：{why}"
            )));
        }
        for found in found.messages.iter().rev() {
            lines.write(&reader.message(&found.topic, &found.broker, found.log_offset).await?).await?;
        }
    } else {
        let (topic, filter) = (fields.required("topic")?, Filter::read(fields)?);
        let masters = reader.topic_masters(topic, fields.get("broker"), kubernetes).await?;
        reader.scan(&masters, topic, &filter, async |message| lines.write(&message).await).await?;
    }
    lines.flush().await
}

/// Collects lines into chunks, and waits for the viewer to take each one.
struct Lines {
    buffer: Vec<u8>,
    sender: mpsc::Sender<Result<Bytes>>,
}

impl Lines {
    async fn write(&mut self, message: &ReceivedMessage) -> Result<()> {
        serde_json::to_writer(&mut self.buffer, &Record::of(message))?;
        self.buffer.push(b'\n');
        if self.buffer.len() >= CHUNK_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Fails if the viewer has disconnected, which ends the export.
    async fn flush(&mut self) -> Result<()> {
        Ok(self.sender.send(Ok(std::mem::take(&mut self.buffer).into())).await?)
    }
}

fn timed_out() -> Problem {
    Problem::upstream(t!(
        "the export took longer than {EXPORT_TIMEOUT:?}; choose a shorter period, or use gantry consume",
        "导出耗时超过 {EXPORT_TIMEOUT:?}；请缩小时间范围，或使用 gantry consume"
    ))
}

/// Replaces a problem by a line that describes it, and an error. The line is needed behind a proxy that uses HTTP/1.0,
/// where an aborted response looks complete.
fn abort_on_problem(chunks: LocalBoxStream<'static, Result<Bytes>>) -> Chunks {
    let expand = |chunk: Result<Bytes>| match chunk {
        Ok(chunk) => stream::iter([Ok(chunk)]).left_stream(),
        Err(problem) => {
            let text = format!("the export is incomplete: {}", problem.text);
            let line = format!("{}\n", json!({ "error": text }));
            let abort = async move {
                // hyper flushes when the body is pending, and discards its buffer on an error.
                yield_now().await;
                Err(io::Error::other(text))
            };
            stream::iter([Ok(line.into())]).chain(stream::once(abort)).right_stream()
        }
    };
    chunks.flat_map(expand).boxed_local()
}

#[cfg(test)]
mod tests {
    use admin::record::Import;

    use super::*;
    use crate::text::Text;

    #[tokio::test]
    async fn failed_export_ends_with_a_line_that_cannot_be_imported_and_is_aborted() {
        let chunks = [Ok(Bytes::from("{}\n")), Err(Problem::upstream(Text::verbatim("no response")))];
        let sent = abort_on_problem(stream::iter(chunks).boxed_local()).map(io::Result::ok);
        let last = "{\"error\":\"the export is incomplete: no response\"}\n";
        assert_eq!(sent.collect::<Vec<_>>().await, [Some("{}\n".into()), Some(last.into()), None]);
        assert!(serde_json::from_str::<Import>(last).unwrap().into_message("T").is_err());
    }

    #[test]
    fn file_name_has_only_safe_characters() {
        let name = |query| file_name(&Fields::parse(query));
        assert_eq!(
            ["topic=%25DLQ%25fraud-check", "topic=../a%22%0Ab_c", "q=key"].map(name),
            ["DLQ-fraud-check.jsonl", "a-b_c.jsonl", "messages.jsonl"]
        );
    }
}
