//! Tests of `gantry produce` and `gantry consume` with files, pipes and hostile text.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::fixture::{ClusterDir, Up, gantry, manifest};

mod export;

/// A cluster with one broker, which creates topics on first use.
struct Cluster {
    _up: Up,
    place: ClusterDir,
}

impl Cluster {
    fn start() -> Cluster {
        let brokers = "groups: 1, replicasPerGroup: 1, autoCreateTopics: true";
        let place = ClusterDir::new(&manifest(1).replace("groups: 0", brokers));
        let mut up = Up::start(place.command());
        up.event("cluster_ready");
        Cluster { _up: up, place }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = gantry();
        command.args(shlex::split(line).unwrap());
        self.prepare(command)
    }

    fn prepare(&self, mut command: Command) -> Command {
        command.env("NAMESRV_ADDR", self.place.name_server()).env("TZ", "UTC");
        command
            .current_dir(self.place.file().parent().unwrap())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs a shell script in which `$0` is the CLI.
    fn shell(&self, script: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-c", script, env!("CARGO_BIN_EXE_gantry")]).stdin(Stdio::null());
        succeeded(self.prepare(shell).output().unwrap())
    }

    fn pipe(&self, input: &[u8], line: &str) -> Output {
        let mut child = self.command(line).stdin(Stdio::piped()).spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        std::thread::scope(|scope| {
            // The command may exit before it has read everything.
            scope.spawn(move || stdin.write_all(input));
            child.wait_with_output().unwrap()
        })
    }

    fn run(&self, line: &str) -> Output {
        succeeded(self.command(line).output().unwrap())
    }

    fn text(&self, line: &str) -> String {
        String::from_utf8(self.run(line).stdout).unwrap()
    }

    fn json(&self, line: &str) -> Vec<Value> {
        self.text(&format!("{line} -o json"))
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    /// Returns the bodies that `consume` prints, joined by commas.
    fn bodies(&self, arguments: &str) -> String {
        Vec::from_iter(self.text(&format!("consume {arguments} -o raw")).lines()).join(",")
    }
}

fn succeeded(output: Output) -> Output {
    assert!(output.status.success(), "{}", stderr(&output));
    output
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[track_caller]
fn assert_says(output: &Output, status: i32, parts: &[&str]) {
    let text = stderr(output);
    assert_eq!(output.status.code(), Some(status), "{text}");
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in: {text}");
}

#[test]
fn pipes_and_files_are_sent_as_lines_or_whole() {
    let cluster = Cluster::start();
    let sent = cluster.pipe(b"\xef\xbb\xbf{\"id\":1}\r\n\r\n{\"id\":\"{n}\"}", "produce lines --tags new");
    assert_says(&sent, 0, &["skipped 1 blank line"]);
    assert_eq!(cluster.bodies("lines --tag old --tag new"), r#"{"id":1},{"id":"{n}"}"#);

    cluster.shell(r#"echo a | "$0" produce sh; echo b > b; "$0" produce sh < b; echo c | timeout 600 "$0" produce sh; true"#);
    assert_eq!(cluster.bodies("sh"), "a,b,c");
    assert_says(
        &cluster.shell(r#"seq 2000 | "$0" produce many; true"#),
        0,
        &["to keep their order, use --queue"],
    );

    let binary: Vec<u8> = (0..=255).collect();
    std::fs::write(cluster.place.file().with_file_name("logo"), &binary).unwrap();
    assert_says(&cluster.pipe(b"", "produce images --file logo"), 1, &["line 1 of logo", "--format whole"]);
    assert_says(&cluster.pipe(b"", "produce images --file nothing"), 1, &["open nothing: No such file"]);
    cluster.run("produce images --file logo --format whole");
    assert_eq!(cluster.run("consume images -o raw --no-newline").stdout, binary);

    cluster.run("produce literal --body '{n}'");
    cluster.run("produce literal --body '{n}' --count 1");
    assert_says(&cluster.run("produce literal --body @logo"), 0, &["use --file logo --format whole"]);
    assert_eq!(cluster.bodies("literal"), "{n},1,@logo");
}

#[test]
fn standard_input_that_is_not_for_the_command_neither_blocks_nor_is_lost_silently() {
    let cluster = Cluster::start();
    for (line, warns) in [("produce open", true), ("produce open --body x", false)] {
        let mut child = cluster.command(line).stdin(Stdio::piped()).spawn().unwrap();
        let _never_closed = child.stdin.take();
        let said = stderr(&succeeded(child.wait_with_output().unwrap()));
        assert_eq!(
            (said.contains("nothing arrived on standard input"), said.is_empty()),
            (warns, !warns),
            "{said}"
        );
    }
    assert_says(&cluster.pipe(b"", "produce open"), 0, &["standard input is empty"]);
    assert_eq!(stderr(&cluster.run("produce open")), "");
    assert_says(&cluster.pipe(b"", "produce open --file -"), 0, &["nothing was sent"]);
    let unread = cluster.shell(r#"echo a > a; "$0" produce open --body y < a"#);
    assert_says(&unread, 0, &["standard input was not sent"]);
    assert_eq!(cluster.bodies("open"), "message 1,x,message 1,message 1,y");

    // Longer than the wait for a pipe that may never be closed.
    cluster.shell(r#"(sleep 4; echo late) | "$0" produce slow; true | "$0" produce slow; true"#);
    assert_eq!(cluster.bodies("slow"), "late");

    let looped = cluster.shell(r#"printf 'T\nU\n' | while read -r topic; do "$0" produce "$topic"; done"#);
    assert_says(&looped, 0, &["standard input belongs to the calling script"]);
    assert_eq!([cluster.bodies("T"), cluster.bodies("U")], ["message 1", "message 1"]);
    let quiet =
        cluster.shell(r#"printf 'a\nb\n' | while read -r body; do "$0" produce V --body "$body"; done"#);
    assert_eq!((stderr(&quiet), cluster.bodies("V")), (String::new(), "a,b".to_owned()));
}

#[test]
fn line_is_sent_while_the_pipe_is_open_and_ctrl_c_says_where_to_resume() {
    let cluster = Cluster::start();
    let mut child = cluster.command("produce T -f - -o json").stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(b"first\nincompl").unwrap();
    let receipt = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    assert_eq!(serde_json::from_str::<Value>(&receipt).unwrap()["line"], 1);
    rustix::process::kill_process(rustix::process::Pid::from_child(&child), rustix::process::Signal::INT)
        .unwrap();
    assert_says(
        &child.wait_with_output().unwrap(),
        1,
        &["interrupted", "1 message stored", "--skip-lines 1"],
    );
}

#[test]
fn rejected_line_is_named_and_the_rest_can_be_resumed() {
    let cluster = Cluster::start();
    let oversized = [b"a\n\nb\n".as_slice(), &vec![b'x'; 5 << 20], b"\nc\n"].concat();
    let expected = ["line 4 of standard input", "maxMessageSize", "2 messages stored", "--skip-lines 3"];
    assert_says(&cluster.pipe(&oversized, "produce T -f -"), 1, &expected);
    succeeded(cluster.pipe(&oversized, "produce T -f - --skip-lines 4"));
    assert_eq!(cluster.bodies("T"), "a,b,c");

    let record =
        |body, size, queue| json!({ "body": body, "queue": queue, "properties": { "p": "x".repeat(size) } });
    let records = [record("a", 1, 0), record("b", 40_000, 0), record("c", 1, 0), record("d", 1, 1)];
    let failed = cluster
        .pipe(records.map(|record| format!("{record}\n")).concat().as_bytes(), "produce U --format json");
    let expected = [
        "line 2 of standard input",
        "2 messages stored",
        "--skip-lines 1",
        "resuming will duplicate 1 of them",
    ];
    assert_says(&failed, 1, &expected);
    assert_eq!([cluster.bodies("U --queue 0"), cluster.bodies("U --queue 1")], ["a", "d"]);
}

#[test]
fn consume_starts_at_a_time_an_offset_or_the_last_messages() {
    let cluster = Cluster::start();
    cluster.run("produce T --count 3 --body 'a{n}' --tag a --queue 1");
    cluster.run("produce T --count 9 --body 'b{n}' --tag b --queue 1");
    cluster.run("produce T --count 4 --body 'c{n}' --tag c");
    let all = cluster.json("consume T");
    let (first_c, last_a) = (&all[12]["stored_ms"], &all[2]["stored_ms"]);
    let cases = [
        ("--last 2".to_owned(), "c3,c4"),
        ("--last 0".to_owned(), ""),
        ("--last 2 --tag a".to_owned(), "a2,a3"),
        ("--last 9 --tag a".to_owned(), "a1,a2,a3"),
        ("--queue 1 --offset 2 --count 2".to_owned(), "a3,b1"),
        ("--queue 1 --offset 13".to_owned(), ""),
        (format!("--since {first_c}"), "c1,c2,c3,c4"),
        (format!("--since 1h30m --until {last_a} --last 2"), "a2,a3"),
        ("--since 2999-01-01".to_owned(), ""),
    ];
    for (flags, expected) in cases {
        assert_eq!(cluster.bodies(&format!("T {flags}")), expected, "{flags}");
    }
    assert_says(
        &cluster.pipe(b"", "consume T --queue 1 --offset 14"),
        1,
        &["has no offset 14; it holds 0 to 12"],
    );
    assert_says(&cluster.pipe(b"", "consume T --queue 9"), 1, &["its queues there are 0 to 3"]);
    let local =
        cluster.command("consume T --since '2026-12-26 20:00:00'").env("TZ", "CST-8").output().unwrap();
    assert_says(&local, 0, &["is 2026-12-26T20:00:00.000Z", "write 2026-12-26T20:00:00+08:00"]);

    let mut following =
        cluster.command("consume T --queue 1 --tag b --last 1 --follow --count 2 -o raw").spawn().unwrap();
    let mut lines = BufReader::new(following.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "b9");
    cluster.run("produce T --body other --tag b --queue 2");
    cluster.run("produce T --body new --tag b --queue 1");
    assert_eq!(Vec::from_iter(lines), ["new"]);
    assert!(following.wait().unwrap().success());
}

#[test]
fn key_with_a_space_is_found_as_it_was_typed() {
    let cluster = Cluster::start();
    assert_says(
        &cluster.run("produce T --key 'order 17' --body wanted"),
        0,
        &["is 2 keys", "write order-17"],
    );
    succeeded(cluster.pipe(&b"newer\n".repeat(100), "produce T --key 'order 18'"));
    for key in ["order 17", "17 order", "17"] {
        let found = cluster.json(&format!("message find --key '{key}'"));
        assert_eq!(Vec::from_iter(found.iter().map(|message| &message["body"])), ["wanted"], "{key}");
    }
}

#[test]
fn text_from_producers_cannot_control_the_terminal_or_forge_a_line() {
    const HOSTILE: &str = "a\x1b[31m\u{9b}\u{202e}\nforged";
    let cluster = Cluster::start();
    let record = json!({ "id": HOSTILE, "body": HOSTILE, "tag": HOSTILE, "keys": ["k", HOSTILE], "properties": { HOSTILE: HOSTILE } });
    let mut outputs = vec![succeeded(cluster.pipe(record.to_string().as_bytes(), "produce T --format json"))];
    let commands = [
        "consume T",
        "consume T -o json",
        "message find --key k",
        "message show --key k",
        "message consumers --key k",
    ];
    outputs.extend(commands.map(|line| cluster.run(line)));
    outputs.push(cluster.run("message resend --key k"));
    let failing = [
        "message resend --key k".to_owned(),
        format!("produce '{HOSTILE}'"),
        format!("group describe '{HOSTILE}'"),
    ];
    outputs.extend(failing.map(|line| cluster.pipe(b"", &line)));
    for output in outputs {
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains("\\nforged"), "{text:?}");
        assert!(!text.contains(['\x1b', '\u{9b}', '\u{202e}']) && !text.contains("\nforged"), "{text:?}");
    }
    assert_eq!(cluster.json("consume T")[0]["properties"]["TAGS"], HOSTILE);
    assert_eq!(cluster.text("consume T --count 1 -o raw"), format!("{HOSTILE}\n"));
}

#[test]
fn closed_output_stops_reading_but_not_writing() {
    let cluster = Cluster::start();
    let closed = |line: &str| {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        cluster.command(line).stdout(writer).output().unwrap()
    };
    succeeded(closed("produce T --count 300 --output json"));
    assert_eq!(cluster.json("consume T").len(), 300);
    assert_eq!(stderr(&succeeded(closed("consume T --follow"))), "");
    // This command prints before it sends.
    cluster.run("produce U --key k --body twice");
    succeeded(closed("message resend --key k"));
    assert_eq!(cluster.bodies("U"), "twice,twice");

    let full = cluster
        .command("produce V --count 300 -o json")
        .stdout(std::fs::File::create("/dev/full").unwrap())
        .output();
    assert_says(&full.unwrap(), 1, &["write to standard output: No space left", "1 message stored"]);
}
