//! Runs the commands of pages as a reader does: in an example's directory, with `gantry` on the path and on the default ports.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use rustix::process::Signal;
use tempfile::{NamedTempFile, TempDir};
use testkit::wait::{self, DEADLINE};
use tests::command::{built_suite, gantry, isolate_network};
use tests::process::{KillOnDrop, Process};

use super::transcript::{Step, steps};
use super::{read, root};

/// Commands that change nothing. They are repeated until their output matches, because a reader is slower than this test.
const QUERIES: &[&str] = &["gantry controllers", "gantry consume", "gantry group describe"];

/// Almost all CPU time of a JVM here goes into code that runs once, so it neither verifies it nor compiles it early.
const JVM: &str = "-Xmx512m -Xmn200m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:CompileThresholdScaling=10 \
    -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote";

/// Runs the calling test again in a network namespace of its own, and there runs the pages' commands in order.
pub fn run_isolated(example: &str, pages: &[&str]) {
    if isolate_network() {
        run(example, pages);
    }
}

fn run(example: &str, pages: &[&str]) {
    let built = PathBuf::from(built_suite(&format!("example-{example}")));
    let pages: Vec<String> = pages.iter().map(|page| read(&root().join(page))).collect();
    // The build downloads dependencies, so it has run beforehand.
    let build = read(&built.join("commands"));
    assert!(pages[0].contains(&format!("```bash\n{build}```")), "the page must show this build:\n{build}");

    let mut session = Session::new(&root().join("examples").join(example), &built);
    for page in pages {
        let steps = steps(&page);
        assert!(!steps.is_empty(), "a page has no commands");
        steps.iter().for_each(|step| session.run(step));
    }
    session.stop_cluster();
}

struct Session {
    /// The latest `gantry up`. It is declared first, so that it ends before its directory is deleted.
    cluster: Option<Running>,
    /// The latest command that read variables from a file, as in `. FILE`. Each step has its own shell, which repeats it.
    variables: String,
    home: TempDir,
}

impl Session {
    fn new(example: &Path, built: &Path) -> Session {
        let home = TempDir::new().unwrap();
        let (bin, work) = (home.path().join("bin"), home.path().join("work"));
        fs::create_dir(&bin).unwrap();
        fs::create_dir(&work).unwrap();
        symlink(fs::canonicalize(gantry()).unwrap(), bin.join("gantry")).unwrap();
        let entries = |directory| fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        let manifests =
            entries(example).filter(|path| path.extension().is_some_and(|ending| ending == "yaml"));
        for path in entries(built).chain(manifests) {
            symlink(&path, work.join(path.file_name().unwrap())).unwrap();
        }
        // Java looks up the host's name, and the namespace has no DNS.
        let host = read(Path::new("/proc/sys/kernel/hostname"));
        fs::write(home.path().join("hosts"), format!("127.0.0.1 localhost {host}")).unwrap();
        Session { cluster: None, variables: String::new(), home }
    }

    fn run(&mut self, step: &Step) {
        println!("$ {}", step.command);
        if step.command.starts_with("gantry up") {
            self.stop_cluster();
            self.cluster = Some(self.start_and_await_output(step));
        } else if step.command.starts_with(". ") {
            self.variables = format!("{} || exit; ", step.command);
        } else if step.is_interrupted {
            self.start_and_await_output(step).interrupt();
        } else if QUERIES.iter().any(|query| step.command.starts_with(query)) {
            wait::poll("the shown output", DEADLINE, Duration::from_millis(250), || self.complete(step));
        } else {
            self.complete(step).unwrap_or_else(|difference| panic!("{difference}"));
        }
    }

    fn stop_cluster(&mut self) {
        if let Some(mut cluster) = self.cluster.take() {
            assert!(cluster.interrupt(), "gantry up failed:\n{}", cluster.printed());
        }
    }

    fn complete(&self, step: &Step) -> Result<(), String> {
        let mut running = self.start(step);
        let has_succeeded = running.wait();
        if has_succeeded && step.is_whole_output(&running.printed()) {
            Ok(())
        } else {
            Err(running.difference(step))
        }
    }

    fn start_and_await_output(&self, step: &Step) -> Running {
        assert!(!step.output.is_empty(), "the page shows no output to wait for");
        let mut running = self.start(step);
        wait::poll("the shown output", DEADLINE, Duration::from_millis(20), || {
            assert!(running.child.try_wait().unwrap().is_none(), "{}", running.difference(step));
            if step.is_part_of_output(&running.printed()) { Ok(()) } else { Err(running.difference(step)) }
        });
        running
    }

    fn start(&self, step: &Step) -> Running {
        let home = self.home.path().display();
        let log = NamedTempFile::new_in(self.home.path()).unwrap();
        // `env` accepts a command that starts with variables, and `exec` lets a signal reach the program.
        let child = Command::new("bash")
            .args(["-c", &format!("{}exec env {}", self.variables, step.command)])
            .current_dir(self.home.path().join("work"))
            .env_clear()
            .env("PATH", format!("{home}/bin:{}", env::var("PATH").unwrap()))
            .env("HOME", self.home.path())
            // The control socket of `gantry up` is named after a port, which clusters in other namespaces use too.
            .env("TMPDIR", self.home.path())
            .env("JAVA_TOOL_OPTIONS", format!("{JVM} -Duser.home={home} -Djdk.net.hosts.file={home}/hosts"))
            .stdin(Stdio::null())
            .stdout(log.as_file().try_clone().unwrap())
            .stderr(log.as_file().try_clone().unwrap())
            .spawn()
            .unwrap();
        Running { child: KillOnDrop(child), log }
    }
}

/// A command that is killed when it is dropped.
struct Running {
    child: KillOnDrop,
    log: NamedTempFile,
}

impl Running {
    /// Returns its output so far, without what the JVM prints about the options that this test gives it.
    fn printed(&self) -> String {
        let log = fs::read(self.log.path()).unwrap();
        let text = String::from_utf8_lossy(&log);
        let is_about_options =
            |line: &str| line.contains("JAVA_TOOL_OPTIONS") || line.contains("-Xverify:none");
        text.split_inclusive('\n').filter(|line| !is_about_options(line)).collect()
    }

    fn difference(&mut self, step: &Step) -> String {
        let status =
            self.child.try_wait().unwrap().map_or("still running".into(), |status| status.to_string());
        let (shown, printed) = (step.output.join("\n"), self.printed());
        format!("$ {}\n--- the page shows\n{shown}\n--- it printed ({status})\n{printed}", step.command)
    }

    /// Waits for the command to end, and returns whether it succeeded.
    fn wait(&mut self) -> bool {
        wait::until("the end of the command", || self.child.try_wait().unwrap()).success()
    }

    fn interrupt(&mut self) -> bool {
        Process(self.child.id()).signal(Signal::INT);
        self.wait()
    }
}
