//! A memory limit that the kernel enforces, as for a container. It needs root, and works with cgroup v1 and v2.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use testkit::wait::until;

use crate::process::Process;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(5);

/// A new cgroup. Dropping it kills its processes and removes it.
pub struct Cgroup {
    dir: PathBuf,
    is_v1: bool,
    limit: u64,
    /// The most memory that the kernel could not have reclaimed. It is sampled while this exists.
    peak: Arc<AtomicU64>,
}

impl Cgroup {
    /// Creates a cgroup without swap.
    ///
    /// # Panics
    /// When this process may not create one.
    pub fn with_limit(limit: u64) -> Cgroup {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        let (parent, is_v1) = parent();
        let dir = parent.join(format!("gantry-test-{}-{}", std::process::id(), NEXT.fetch_add(1, Relaxed)));
        fs::create_dir(&dir)
            .unwrap_or_else(|e| panic!("create {}: {e}; run this test as root", dir.display()));
        let cgroup = Cgroup { dir, is_v1, limit, peak: Arc::default() };

        if is_v1 {
            cgroup.set("memory.limit_in_bytes", limit);
            cgroup.set("memory.swappiness", 0);
            // Version 1 counts sockets separately, and only once they have a limit.
            cgroup.set("memory.kmem.tcp.limit_in_bytes", 64 * limit);
        } else {
            cgroup.set("memory.max", limit);
            if cgroup.dir.join("memory.swap.max").exists() {
                cgroup.set("memory.swap.max", 0);
            }
        }

        let dir = cgroup.dir.clone();
        let peak = Arc::downgrade(&cgroup.peak);
        thread::spawn(move || {
            while let Some(peak) = peak.upgrade() {
                peak.fetch_max(unreclaimable_bytes(&dir, is_v1), Relaxed);
                thread::sleep(SAMPLE_INTERVAL);
            }
        });
        cgroup
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Checks that no process was killed, and that processes and sockets together have stayed within the limit.
    ///
    /// # Panics
    /// When they have not.
    pub fn assert_within_limit(&self, what: &str) {
        let events = if self.is_v1 { "memory.oom_control" } else { "memory.events" };
        let peak = self.peak.swap(0, Relaxed);
        println!("{what}: {} of {} MiB", peak >> 20, self.limit >> 20);

        assert_eq!(
            number(&self.dir.join(events), "oom_kill "),
            0,
            "{what}: the kernel has killed the server"
        );
        assert!((1..self.limit).contains(&peak), "{what}: {} of {} MiB", peak >> 20, self.limit >> 20);
    }

    fn set(&self, file: &str, value: u64) {
        fs::write(self.dir.join(file), value.to_string()).unwrap_or_else(|e| panic!("write {file}: {e}"));
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        until("the cgroup to be removed", || {
            let members = fs::read_to_string(self.dir.join("cgroup.procs")).unwrap_or_default();
            members.lines().flat_map(str::parse).for_each(|id| Process(id).signal(Signal::KILL));
            fs::remove_dir(&self.dir).ok()
        });
    }
}

/// Returns a command that runs `program` in the cgroup with this directory.
pub fn command(dir: &Path, program: &Path) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", "echo $$ > \"$0/cgroup.procs\" && exec \"$@\""]).arg(dir).arg(program);
    command
}

/// Returns the cgroup below which this process can limit memory, and whether it is of version 1.
fn parent() -> (PathBuf, bool) {
    let own = fs::read_to_string("/proc/self/cgroup").expect("Linux has this file");
    let own_dir = |prefix: &str, root: &str| {
        let (_, path) = own.lines().find_map(|line| line.split_once(prefix))?;
        Some(Path::new(root).join(path))
    };

    // In a container, the path may be the host's.
    if let Some(dir) = own_dir(":memory:/", "/sys/fs/cgroup/memory") {
        return (dir.ancestors().find(|dir| dir.exists()).expect("the root exists").to_owned(), true);
    }

    // In version 2, a cgroup that has processes cannot pass the controller to its children.
    let dir = own_dir("0::/", "/sys/fs/cgroup").expect("every process has a cgroup");
    let passes_memory = |dir: &&Path| {
        fs::read_to_string(dir.join("cgroup.subtree_control")).is_ok_and(|text| text.contains("memory"))
    };
    let found = dir.ancestors().find(passes_memory);
    (found.expect("no cgroup has memory in its cgroup.subtree_control; enable it in one").to_owned(), false)
}

/// Returns the anonymous memory of the processes plus the buffers of their sockets.
fn unreclaimable_bytes(dir: &Path, is_v1: bool) -> u64 {
    let stat = dir.join("memory.stat");
    if is_v1 {
        number(&stat, "rss ") + number(&dir.join("memory.kmem.tcp.usage_in_bytes"), "")
    } else {
        number(&stat, "anon ") + number(&stat, "sock ")
    }
}

fn number(file: &Path, prefix: &str) -> u64 {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines().find_map(|line| line.strip_prefix(prefix)?.parse().ok()).unwrap_or(0)
}
