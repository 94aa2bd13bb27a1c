//! Reads the process's memory limit as the JVM does: the machine's RAM or the container's limit, whichever is lower.
//! [`settings::memory`] divides it.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

pub use settings::memory::*;
use tls::buffers::{Bounds, set_bounds};

/// Returns the bytes of memory this process may use.
pub fn available() -> u64 {
    static BYTES: LazyLock<u64> = LazyLock::new(|| {
        let own = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let limits =
            limit_files(&own).into_iter().filter_map(|file| limit(&std::fs::read_to_string(file).ok()?));
        limits.fold(machine(), u64::min)
    });
    *BYTES
}

/// Returns the bytes of a budget in this process.
pub fn bytes(budget: &Budget) -> usize {
    usize::try_from(budget.of(available())).unwrap_or(usize::MAX)
}

/// Makes the kernel's buffers for later connections follow the limit.
pub(crate) fn bound_sockets() {
    let limit = available();
    let unless_ample = |budget: &Budget| (budget.of(limit) < budget.max()).then(|| bytes(budget));

    set_bounds(Bounds {
        send_queue: SEND_QUEUE.of(limit) as u32,
        send_queues: SEND_QUEUES.of(limit),
        client_receive_buffer: unless_ample(&CLIENT_RECEIVE_BUFFER),
        broker_receive_buffer: unless_ample(&BROKER_RECEIVE_BUFFER),
    });
}

fn machine() -> u64 {
    let info = rustix::system::sysinfo();
    info.totalram as u64 * info.mem_unit as u64
}

/// Returns the memory limit files of the process's cgroup and its ancestors. `own` is the content of
/// `/proc/self/cgroup`. In a container the path may be the host's, and then only the root's file exists.
fn limit_files(own: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in own.lines() {
        // `number:controllers:path`; version 2 has no controllers there.
        let mut parts = line.splitn(3, ':');
        let Some(controllers) = parts.nth(1) else { continue };
        let Some(path) = parts.next() else { continue };
        let (root, name) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            some if some.split(',').any(|c| c == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };

        let groups = Path::new(path.trim_start_matches('/')).ancestors();
        files.extend(groups.map(|group| Path::new(root).join(group).join(name)));
    }
    files
}

/// Parses a limit, or returns `None` if unlimited. cgroup v1 reports unlimited as a very large number.
fn limit(text: &str) -> Option<u64> {
    text.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_files_cover_cgroup_v1_and_v2_up_to_the_root() {
        let files = |own: &str| {
            let all = limit_files(own).into_iter();
            all.map(|file| file.display().to_string().replace("/sys/fs/cgroup", "")).collect::<Vec<_>>()
        };
        assert_eq!(files("0::/\n"), ["/memory.max"]);
        assert_eq!(
            files("0::/kubepods/pod1\n"),
            ["/kubepods/pod1/memory.max", "/kubepods/memory.max", "/memory.max"]
        );
        let first =
            "12:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n1:name=systemd:/docker/1\n0::/docker/1:2\n";
        assert_eq!(
            files(first),
            [
                "/memory/docker/1/memory.limit_in_bytes",
                "/memory/docker/memory.limit_in_bytes",
                "/memory/memory.limit_in_bytes",
                "/docker/1:2/memory.max",
                "/docker/memory.max",
                "/memory.max"
            ]
        );
        assert_eq!(files(""), Vec::<String>::new());
        assert_eq!(files("nonsense\n:"), Vec::<String>::new());
    }

    #[test]
    fn a_limit_is_a_number_or_none() {
        assert_eq!([limit("4294967296\n"), limit("max\n"), limit("")], [Some(4 << 30), None, None]);
        assert_eq!(
            limit("9223372036854771712\n").map(|all| all.min(1 << 30)),
            Some(1 << 30),
            "version 1 without one"
        );
        assert!(available() > 0 && available() <= machine());
    }
}
