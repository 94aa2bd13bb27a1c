//! Reads a file or standard input as chunks of messages, in bounded memory.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::Path;

use admin::record::{Import, Imported};
use anyhow::{Context, anyhow, bail, ensure};
use clap::ValueEnum;
use client::message::{MAX_DECOMPRESSED_BYTES, Message, unique_key};
use protocol::frame::MAX_FRAME;
use tokio::sync::mpsc;

use super::{Arguments, Stop};
use crate::output;

/// A chunk is sent with one request per queue. A larger message is a chunk of its own.
const MAX_CHUNK_BYTES: usize = 1 << 20;
const MAX_CHUNK_MESSAGES: usize = 512;
/// Chunks that are parsed while an earlier one is being sent.
const READ_AHEAD_CHUNKS: usize = 2;
/// No broker accepts more, whatever its `maxMessageSize`.
const MAX_BODY_BYTES: usize = MAX_FRAME;
/// JSON needs up to six bytes for a byte of the body.
const MAX_JSON_LINE_BYTES: usize = 7 * MAX_DECOMPRESSED_BYTES as usize;
const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// How input is divided into messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum InputFormat {
    /// One message per line, without the line ending; blank lines are skipped
    Lines,
    /// The whole input is one message, byte for byte
    Whole,
    /// One JSON object per line, as gantry consume --output json writes it
    Json,
}

/// A message and where it came from.
pub struct Item {
    /// Its line in the input, from 1.
    pub line: u64,
    pub id: String,
    pub message: Message,
    /// The broker group and queue that it was exported from.
    pub source: Option<(String, u32)>,
}

/// Consecutive messages of the input.
#[derive(Default)]
pub struct Chunk {
    pub items: Vec<Item>,
    /// The last line that the chunk covers.
    pub last_line: u64,
    pub blank_lines: u64,
    /// System properties that were not copied.
    pub dropped: BTreeSet<String>,
    /// How many bytes of the input have been read so far.
    pub position: u64,
    bytes: usize,
}

/// An open input.
pub struct Input {
    name: String,
    /// The size, if it is a regular file.
    pub size: Option<u64>,
    pub is_terminal: bool,
    reader: BufReader<Box<dyn Read + Send>>,
    topic: String,
    /// `None` means lines, unless the input looks like another format.
    format: Option<InputFormat>,
    skip_lines: u64,
    new_ids: bool,
}

type Emit<'a> = &'a mut dyn FnMut(Chunk);

impl Input {
    /// Opens a file, or standard input for `-`.
    pub fn open(path: &Path, arguments: &Arguments) -> anyhow::Result<Input> {
        let is_stdin = path == Path::new("-");
        let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
        let source: Box<dyn Read + Send> = if is_stdin {
            Box::new(io::stdin())
        } else {
            Box::new(File::open(path).with_context(|| format!("open {name}"))?)
        };
        let metadata = std::fs::metadata(if is_stdin { Path::new("/dev/stdin") } else { path }).ok();
        ensure!(
            !metadata.as_ref().is_some_and(|metadata| metadata.is_dir()),
            "{name} is a directory; give a file"
        );
        Ok(Input {
            name,
            size: metadata.filter(|metadata| metadata.is_file()).map(|metadata| metadata.len()),
            is_terminal: is_stdin && io::stdin().is_terminal(),
            reader: BufReader::with_capacity(MAX_CHUNK_BYTES, source),
            topic: arguments.topic.clone(),
            format: arguments.format,
            skip_lines: arguments.skip_lines.unwrap_or(0),
            new_ids: arguments.new_ids,
        })
    }

    /// Returns the name of the input, for messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Reads and parses on a thread of its own. An error is the last item, after all messages before it.
    pub fn read_ahead(mut self) -> mpsc::Receiver<Result<Chunk, Stop>> {
        if self.is_terminal {
            output::note("gantry: reading from the terminal; end the input with Ctrl-D");
        }
        let (to, chunks) = mpsc::channel(READ_AHEAD_CHUNKS);
        std::thread::spawn(move || {
            // The receiver is dropped only when the process is about to exit.
            let read = self.read(&mut |chunk| _ = to.blocking_send(Ok(chunk)));
            read.or_else(|stop| to.blocking_send(Err(stop)).map_err(drop))
        });
        chunks
    }

    fn read(&mut self, emit: Emit<'_>) -> Result<(), Stop> {
        let mut chunk = Chunk::default();
        let read = match self.format {
            Some(InputFormat::Whole) => self.read_whole(&mut chunk),
            _ => self.read_lines(&mut chunk, emit),
        };
        let line = chunk.last_line + 1;
        chunk.flush(emit);
        read.map_err(|error| Stop::at(line, error))
    }

    fn read_whole(&mut self, chunk: &mut Chunk) -> anyhow::Result<()> {
        let mut body = Vec::new();
        self.reader.by_ref().take(MAX_BODY_BYTES as u64 + 1).read_to_end(&mut body)?;
        ensure!(!body.is_empty(), "the input is empty");
        ensure!(body.len() <= MAX_BODY_BYTES, too_large(MAX_BODY_BYTES));
        let message = Message::new(&self.topic, body);
        chunk.items.push(Item { line: 1, id: unique_key(), message, source: None });
        Ok(())
    }

    fn read_lines(&mut self, chunk: &mut Chunk, emit: Emit<'_>) -> anyhow::Result<()> {
        check_start(self.reader.fill_buf()?, self.format)?;
        self.skip(chunk)?;
        let limit = if self.format == Some(InputFormat::Json) { MAX_JSON_LINE_BYTES } else { MAX_BODY_BYTES };
        let (mut line, mut is_first_message) = (Vec::new(), true);
        let mut has_warned = false;
        loop {
            // The next read may block, and a slow writer's messages must not wait for it.
            if chunk.items.len() == MAX_CHUNK_MESSAGES || !self.reader.buffer().contains(&b'\n') {
                chunk.flush(emit);
            }
            line.clear();
            let length = self.reader.by_ref().take(limit as u64 + 1).read_until(b'\n', &mut line)?;
            if length == 0 {
                return Ok(());
            }
            if chunk.last_line == 0 {
                check_line_ends(&line)?;
            }
            ensure!(length <= limit, too_large(limit));

            let content = without_framing(&line);
            if self.format.is_none() && !has_warned && content.contains(&b'\r') {
                has_warned = true;
                output::note(&format!(
                    "gantry: warning: line {} has a carriage return (CR), which stays in its message; only LF and CRLF end a line",
                    chunk.last_line + 1
                ));
            }
            if content.trim_ascii().is_empty() {
                chunk.blank_lines += 1;
            } else {
                let imported = self.parse(content, std::mem::take(&mut is_first_message))?;
                if chunk.bytes + length > MAX_CHUNK_BYTES {
                    chunk.flush(emit);
                }
                chunk.push(imported, length);
            }
            chunk.last_line += 1;
            chunk.position += length as u64;
        }
    }

    fn skip(&mut self, chunk: &mut Chunk) -> anyhow::Result<()> {
        let mut start = Vec::new();
        while chunk.last_line < self.skip_lines {
            start.clear();
            let mut length =
                self.reader.by_ref().take(MAX_BODY_BYTES as u64).read_until(b'\n', &mut start)?;
            if chunk.last_line == 0 {
                check_line_ends(&start)?;
            }
            if length == MAX_BODY_BYTES && !start.ends_with(b"\n") {
                length += self.reader.skip_until(b'\n')?;
            }

            ensure!(length > 0, "the input ends here, but --skip-lines is {}", self.skip_lines);
            chunk.last_line += 1;
            chunk.position += length as u64;
        }
        Ok(())
    }

    fn parse(&self, line: &[u8], is_first_message: bool) -> anyhow::Result<Imported> {
        let as_json = || serde_json::from_slice::<Import>(line);
        if self.format == Some(InputFormat::Json) {
            let imported =
                as_json().map_err(json_error)?.into_message(&self.topic).map_err(anyhow::Error::msg)?;
            return Ok(Imported { id: imported.id.filter(|_| !self.new_ids), ..imported });
        }
        if self.format.is_none() && is_first_message && as_json().is_ok_and(|object| object.is_export()) {
            bail!(
                "this is the output of gantry consume; add --format json to send the messages that it describes, or \
                 --format lines to send each line as a body"
            );
        }
        Ok(Imported { message: Message::new(&self.topic, line), ..Imported::default() })
    }
}

impl Chunk {
    fn push(&mut self, Imported { message, id, source, dropped }: Imported, bytes: usize) {
        self.items.push(Item {
            line: self.last_line + 1,
            id: id.unwrap_or_else(unique_key),
            message,
            source,
        });
        self.dropped.extend(dropped);
        self.bytes += bytes;
    }

    fn flush(&mut self, emit: Emit<'_>) {
        if !self.items.is_empty() || self.blank_lines > 0 {
            let next = Chunk { last_line: self.last_line, position: self.position, ..Chunk::default() };
            emit(std::mem::replace(self, next));
        }
    }
}

/// Rejects input that would be cut to pieces at bytes that only look like line feeds.
fn check_start(start: &[u8], format: Option<InputFormat>) -> anyhow::Result<()> {
    if start.starts_with(b"\xff\xfe") || start.starts_with(b"\xfe\xff") {
        bail!(
            "the input is UTF-16; convert it with iconv -f UTF-16 -t UTF-8, or add --format whole to send it as one message"
        );
    }
    ensure!(
        format.is_some() || !start.contains(&0),
        "the input is binary; add --format whole to send it as one message, or --format lines to split it at line feeds"
    );
    Ok(())
}

/// Rejects input that has carriage returns and no line feed. It may be many lines or one message, such as one of HL7.
fn check_line_ends(first_line: &[u8]) -> anyhow::Result<()> {
    ensure!(
        first_line.ends_with(b"\n") || !without_framing(first_line).contains(&b'\r'),
        "the lines end with a carriage return (CR) only; convert them with tr '\\r' '\\n', or add --format whole to send the input as one message"
    );
    Ok(())
}

/// Removes the line ending, and a byte order mark, which concatenated files have on later lines too.
fn without_framing(line: &[u8]) -> &[u8] {
    let line = line.strip_prefix(UTF8_BOM).unwrap_or(line);
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn too_large(limit: usize) -> String {
    let limit = admin::format::bytes(limit as i64);
    format!("more than {limit} is too large for one message; a broker's maxMessageSize is 4 MiB by default")
}

/// Replaces serde_json's position, whose line is always 1.
fn json_error(error: serde_json::Error) -> anyhow::Error {
    let text = error.to_string();
    let problem = text.rsplit_once(" at line ").map_or(text.as_str(), |(problem, _)| problem);
    anyhow!(
        "column {}: {problem}; --format json takes one JSON object per line, as jq -c writes it",
        error.column()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the bodies of each chunk as `LINE:BODY`, and the line and text of the error.
    fn read(
        bytes: &[u8],
        format: Option<InputFormat>,
        skip_lines: u64,
    ) -> (Vec<Vec<String>>, Option<(u64, String)>) {
        let source: Box<dyn Read + Send> = Box::new(io::Cursor::new(bytes.to_vec()));
        let reader = BufReader::with_capacity(4 * MAX_CHUNK_BYTES, source);
        let (name, topic) = (String::new(), "T".to_owned());
        let mut input =
            Input { name, size: None, is_terminal: false, reader, topic, format, skip_lines, new_ids: false };
        let mut chunks = Vec::new();
        let show = |item: &Item| {
            format!("{}:{}", item.line, item.message.body[..item.message.body.len().min(20)].escape_ascii())
        };
        let result = input.read(&mut |chunk| chunks.push(chunk.items.iter().map(show).collect()));
        (chunks, result.err().map(|stop| (stop.line, stop.error.to_string())))
    }

    #[test]
    fn lines_are_the_same_however_the_file_was_saved() {
        let files: [&[u8]; 4] =
            [b"a\n b\n", b"a\n b", b"\xef\xbb\xbfa\r\n b\r\n", b"a\n\xef\xbb\xbf b\n\n \t\r\n"];
        for file in files {
            let (chunks, error) = read(file, None, 0);
            assert_eq!(
                (chunks.concat(), error),
                (vec!["1:a".to_owned(), "2: b".to_owned()], None),
                "{file:?}"
            );
        }
        assert_eq!(read(b"a\n\n\xbc\xaf {n}\n", None, 1).0.concat(), [r"3:\xbc\xaf {n}"]);
        assert_eq!(
            read(b"\xef\xbb\xbf\0\r\n\n", Some(InputFormat::Whole), 0).0.concat(),
            [r"1:\xef\xbb\xbf\x00\r\n\n"]
        );
        assert_eq!(read(b"\0\n", Some(InputFormat::Lines), 0).0.concat(), [r"1:\x00"]);
    }

    #[test]
    fn file_with_only_carriage_returns_is_rejected_before_anything_is_sent() {
        let large = b"a\r".repeat(MAX_BODY_BYTES);
        let cases: [(&[u8], _, _); 5] = [
            (b"a\rb\r", None, 0),
            (b"a\rb", Some(InputFormat::Lines), 0),
            (b"{}\r{}\r", Some(InputFormat::Json), 0),
            (b"header\ra\r", None, 1),
            (&large, None, 0),
        ];
        for (bytes, format, skip_lines) in cases {
            let (chunks, error) = read(bytes, format, skip_lines);
            assert!(
                chunks.is_empty() && error.unwrap().1.starts_with("the lines end with a carriage return")
            );
        }

        assert_eq!(read(b"a\r", None, 0).0.concat(), ["1:a"]);
        assert_eq!(read(b"a\rb\nc\rd", None, 0).0.concat(), [r"1:a\rb", r"2:c\rd"]);
    }

    #[test]
    fn chunks_are_bounded_and_a_large_message_is_alone() {
        let sizes = |bytes: &[u8]| Vec::from_iter(read(bytes, None, 0).0.iter().map(Vec::len));
        assert_eq!(sizes(&b"a\n".repeat(MAX_CHUNK_MESSAGES + 1)), [MAX_CHUNK_MESSAGES, 1]);
        assert_eq!(
            sizes(&[b"a\nb\n".as_slice(), &vec![b'x'; MAX_CHUNK_BYTES], b"\nc\nd\n"].concat()),
            [2, 1, 2]
        );
    }

    #[test]
    fn error_has_its_line_and_follows_the_messages_before_it() {
        let (json, whole) = (Some(InputFormat::Json), Some(InputFormat::Whole));
        let oversized = [b"a\n".as_slice(), &vec![b'x'; MAX_BODY_BYTES + 1]].concat();
        let cases: [(&[u8], _, _, _, _, _); 9] = [
            (
                b"{\"body\":\"a\"}\n\n{\"body\":",
                json,
                0,
                1,
                3,
                "column 8: EOF while parsing a value; --format json",
            ),
            (b"{\"order\":1}", json, 0, 0, 1, "unknown key \"order\""),
            (
                br#"{"id":"K","broker":"b","stored_ms":1,"body":"a"}"#,
                None,
                0,
                0,
                1,
                "this is the output of gantry consume",
            ),
            (b"\xff\xfea\0\n\0", None, 0, 0, 1, "the input is UTF-16"),
            (b"\x1f\x8b\x08\0\n", None, 0, 0, 1, "the input is binary"),
            (b"a\nb\n", None, 3, 0, 3, "the input ends here, but --skip-lines is 3"),
            (&oversized, None, 0, 1, 2, "more than 16.0 MiB is too large"),
            (&oversized, whole, 0, 0, 1, "more than 16.0 MiB is too large"),
            (b"", whole, 0, 0, 1, "the input is empty"),
        ];
        for (bytes, format, skip_lines, messages, line, expected) in cases {
            let (chunks, error) = read(bytes, format, skip_lines);
            let (at, text) = error.unwrap();
            assert!(text.starts_with(expected), "{text}");
            assert_eq!((chunks.concat().len(), at), (messages, line), "{text}");
        }
    }
}
