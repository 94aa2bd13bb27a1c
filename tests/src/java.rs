//! Apache RocketMQ's own broker as a process: where its jars are, and how it is started; programs that use its jars.

use std::path::Path;
use std::process::{Child, Command};
use std::sync::OnceLock;

use crate::command::{output, script, spawn_with_log};

/// A line of its output says that it serves.
pub const SERVES: &str = "boot success";

/// Starts a broker with a file of settings; it ends when its standard input does, like our own members. `home` gets
/// its logs.
pub fn broker(home: &Path, config: &Path, log: &Path) -> Child {
    let home_text = home.display();
    // Java does not watch its standard input; somebody beside it does.
    let watched = "exec 3<&0; (cat <&3 >/dev/null; grep -qsF \"$0\" /proc/$$/cmdline && kill -9 $$) 2>/dev/null & \
                   exec 3<&-; exec \"$@\" </dev/null";
    let mut command = Command::new("sh");
    command.args(["-c", watched]).arg(home).arg("java").arg("-cp").arg(format!("{}/lib/*", jars()));
    command.args([
        format!("-Drocketmq.home.dir={home_text}"),
        format!("-Duser.home={home_text}"),
        format!("-Drocketmq.client.logRoot={home_text}/logs"),
    ]);
    // JDK 17 keeps from the store what it needs for its mapped files. The rest makes it start soon and stay small.
    command.args([
        "--add-exports=java.base/sun.nio.ch=ALL-UNNAMED",
        "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
        "--add-opens=java.base/java.nio=ALL-UNNAMED",
        "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
        "--add-opens=java.base/java.lang=ALL-UNNAMED",
        "-Xms256m",
        "-Xmx512m",
        "-XX:MaxDirectMemorySize=512m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
    ]);
    command.args(["org.apache.rocketmq.broker.BrokerStartup", "-c"]).arg(config).current_dir(home);
    spawn_with_log(&mut command, log)
}

/// Prepares a program of `tests/compat/reference`.
pub fn program(name: &str) -> Command {
    program_with(name, "lib", &[])
}

/// The same with the jars of another directory, and with flags for the JVM.
pub fn program_with(name: &str, lib: &str, flags: &[String]) -> Command {
    let mut command = Command::new("java");
    command.args(flags).args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"]);
    command.arg(format!("{jars}/classes:{jars}/{lib}/*", jars = jars())).arg(name);
    command
}

/// Returns the directory with Apache's jars and our classes, which `tests/setup` builds.
fn jars() -> &'static str {
    static JARS: OnceLock<String> = OnceLock::new();
    JARS.get_or_init(|| output(script("compat/build").args(["--path", "reference"])).trim().to_owned())
}
