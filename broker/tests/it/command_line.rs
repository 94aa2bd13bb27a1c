//! Tests the `gantry-broker` binary with the commands and files of Apache RocketMQ's guides.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command};

use protocol::codes::RequestCode;
use protocol::frame::{self, Decoded};
use remoting::Reply;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::{DEADLINE, until};

/// A home directory with a `broker.conf`.
struct Home(TempDir, Slot);

/// A broker process, which is killed when this is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

impl Home {
    fn new(file: impl AsRef<[u8]>) -> Home {
        let home = Home(tempfile::tempdir().unwrap(), Slot::take());
        fs::write(home.0.path().join("broker.conf"), file).unwrap();
        home
    }

    fn port(&self) -> u16 {
        10911 + self.1.offset
    }

    fn command(&self, variables: &[(&str, &str)], arguments: &[&str]) -> Command {
        let mut broker = Command::new(env!("CARGO_BIN_EXE_gantry-broker"));
        broker.current_dir(&self.0).env_clear().env("HOME", self.0.path()).envs(variables.iter().copied());
        broker.args(["-c", "broker.conf", "bindAddress=127.0.0.1", "mappedFileSizeCommitLog=8MiB"]);
        broker.arg(format!("listenPort={}", self.port())).args(arguments);
        broker
    }

    /// Runs a broker that exits by itself. Returns its output, or its error.
    fn run(&self, variables: &[(&str, &str)], arguments: &[&str]) -> Result<String, String> {
        let output = self.command(variables, arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Starts a broker and returns its log once it is ready.
    fn log_of_start(&self, arguments: &[&str]) -> String {
        let log = self.0.path().join("log");
        let stderr = File::create(&log).unwrap();
        let _broker = Process(self.command(&[], arguments).stderr(stderr).spawn().unwrap());
        until("the broker is ready", || {
            fs::read_to_string(&log).ok().filter(|log| log.contains("broker ready"))
        })
    }
}

#[test]
fn name_servers_come_from_the_flag_then_the_file_then_the_variable() {
    let variable = [("NAMESRV_ADDR", "variable:1")];
    for (file, arguments, expected) in [
        ("", &["-p"][..], "variable:1"),
        ("namesrvAddr=file:1", &["-p"], "file:1"),
        ("namesrvAddr=file:1", &["-p", "-n", "a:1;b:2"], "a:1;b:2"),
        ("", &["-p", "--live", "live.properties"], ""),
    ] {
        let printed = Home::new(file).run(&variable, arguments).unwrap();
        assert!(printed.contains(&format!("\nnamesrvAddr={expected}\n")), "{arguments:?}: {printed}");
    }
    let error = Home::new("").run(&[("NAMESRV_ADDR", "no-port")], &[]).unwrap_err();
    assert!(error.contains("correct the environment variable NAMESRV_ADDR"), "{error}");
}

#[test]
fn worker_threads_come_from_the_setting_then_from_tokios_variable_then_from_the_cpus() {
    let cpus = std::thread::available_parallelism().unwrap().get();
    let tokio = ("TOKIO_WORKER_THREADS", "9");
    for (file, variables, expected) in [
        ("", &[][..], cpus.min(8)),
        ("", &[tokio], 9),
        ("workerThreads=10", &[tokio], 10),
        ("", &[tokio, ("GANTRY_WORKER_THREADS", "11")], 11),
    ] {
        let home = Home::new(file);
        let port = home.port() + 3;
        let _broker = Process(home.command(variables, &[&format!("healthPort={port}")]).spawn().unwrap());

        let threads: f64 = until("the broker exports its metrics", || {
            let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
            stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: broker\r\nConnection: close\r\n\r\n").ok()?;
            let text = std::io::read_to_string(stream).ok()?;
            text.lines().find_map(|line| line.strip_prefix("gantry_broker_worker_threads ")?.parse().ok())
        });
        assert_eq!(threads, expected as f64, "{file} {variables:?}");
    }
}

#[test]
fn a_host_name_is_registered_at_the_name_server_of_the_variable() {
    let name_server = TcpListener::bind("127.0.0.1:0").unwrap();
    name_server.set_nonblocking(true).unwrap();
    let home = Home::new("brokerIP1 = localhost");
    let address = name_server.local_addr().unwrap().to_string();
    let _broker = Process(home.command(&[("NAMESRV_ADDR", &address)], &[]).spawn().unwrap());
    // The broker also connects to ask for the other broker groups.
    let registration = until("the broker registers", || {
        let (mut stream, _) = name_server.accept().ok()?;
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        let first = read_frame(&mut stream);
        let Decoded::Frame(request, _) = frame::decode(&first) else { return None };
        if request.code() != RequestCode::SYNC_KV_CONFIG {
            return None;
        }

        let mut response = Vec::new();
        Reply::default().encode(&request.header, &mut response);
        stream.write_all(&response).unwrap();
        let frame = read_frame(&mut stream);
        Some(String::from_utf8_lossy(&frame).into_owned()).filter(|text| text.contains("brokerAddr"))
    });
    for port in [home.port(), home.port() + 1] {
        assert!(registration.contains(&format!("localhost:{port}")), "{registration}");
    }
}

fn read_frame(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut frame = length.to_vec();
    stream.take(u32::from_be_bytes(length).into()).read_to_end(&mut frame).unwrap();
    frame
}

#[test]
fn a_tutorial_file_starts_with_one_summary_and_only_the_warnings_that_matter() {
    let home = Home::new(
        b"#\xbc\xaf\xc8\xba\r\nbrokerName = broker-a\r\nsendMessageThreadPoolNums=16 #\xcf\xdf\xb3\xcc\r\n\
          abortFile=/store/abort\r\nstorePathIndex=/store/index\r\nmaxMesageSize=65536\r\n",
    );
    let log = home.log_of_start(&[]);
    let summary = "without effect in this server: abortFile, sendMessageThreadPoolNums, storePathIndex\n";
    assert!(log.contains(summary), "{log}");
    let warnings: Vec<_> =
        log.lines().filter(|line| line.contains("WARN") && line.contains("setting")).collect();
    assert_eq!(warnings.len(), 2, "{log}");
    assert!(warnings[0].ends_with("unknown setting maxMesageSize, did you mean maxMessageSize?"), "{log}");
    assert!(warnings[1].contains("no name server is configured"), "{log}");
}

#[test]
fn a_comment_in_the_name_stops_a_new_store_but_not_an_existing_one() {
    let home = Home::new("brokerName = broker-a # master");
    let error = home.run(&[], &[]).unwrap_err();
    assert!(
        error.contains("brokerName=broker-a # master: a # after a value is part of the value"),
        "{error}"
    );
    assert!(!home.0.path().join("store").exists());
    home.log_of_start(&["--set", "brokerName=broker-a # master"]);
    let log = home.log_of_start(&[]);
    assert!(log.contains("brokerName: the # and the text after it are part of the value"), "{log}");
}

#[test]
fn what_cannot_work_is_rejected_with_the_remedy() {
    for (file, arguments, expected) in [
        ("flushDisktype=SYNC_FLUSH", &["-p"][..], "allowed is only the spelling flushDiskType"),
        ("flushDiskType=SYNC_FLUSH # safe", &["-p"], "move the comment to its own line"),
        ("enableControllerMode=true\nbrokerId=-1", &["-p"], "number the replicas of a broker group"),
        ("", &["--enable-proxy"], "also start `gantry-proxy -n HOST:PORT`"),
        ("", &["other.conf"], "use -c FILE"),
        ("", &["bindAddress=0.0.0.0", "storePathRootDir=broker.conf/none"], "aclMode=off"),
    ] {
        let error = Home::new(file).run(&[], arguments).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_important_settings_are_printed_without_the_others() {
    let printed = Home::new("flushDiskType=SYNC_FLUSH").run(&[], &["-m"]).unwrap();
    assert!(printed.contains("\nflushDiskType=SYNC_FLUSH\n") && !printed.contains("maxTopics"), "{printed}");
}

#[test]
fn without_settings_a_broker_flushes_every_send_and_creates_no_topic() {
    let printed = Home::new("").run(&[], &["-m"]).unwrap();
    for line in ["flushDiskType=SYNC_FLUSH", "autoCreateTopicEnable=false"] {
        assert!(printed.lines().any(|printed| printed == line), "{printed}");
    }
}
