//! Starts the Apache RocketMQ broker and Java test programs that use its jars.

use std::path::Path;
use std::process::{Child, Command};
use std::sync::OnceLock;

use crate::command::{built_suite, spawn_with_log};

/// Text that the broker prints once it is ready.
pub const READY_MARKER: &str = "boot success";

/// Starts a Java broker with a configuration file. Like a Gantry member, it exits when its standard input closes. Logs
/// go to `home`.
pub fn broker(home: &Path, config: &Path, log: &Path) -> Child {
    let home_text = home.display();
    // The Java broker does not watch its standard input, so a background shell kills it at end of input.
    let watched = "exec 3<&0; (cat <&3 >/dev/null; grep -qsF \"$0\" /proc/$$/cmdline && kill -9 $$) 2>/dev/null & \
                   exec 3<&-; exec \"$@\" </dev/null";
    let mut command = Command::new("sh");
    command.args(["-c", watched]).arg(home).arg("java").arg("-cp").arg(format!("{}/lib/*", jars()));
    command.args([
        format!("-Drocketmq.home.dir={home_text}"),
        format!("-Duser.home={home_text}"),
        format!("-Drocketmq.client.logRoot={home_text}/logs"),
    ]);
    // On JDK 17 the store needs these exports for its mapped files. The other flags reduce startup time and memory.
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

/// Prepares a program of `tests/compat/reference` with the jars in `lib` and extra JVM flags.
pub fn program_with(name: &str, lib: &str, flags: &[String]) -> Command {
    let mut command = Command::new("java");
    command.args(flags).args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"]);
    command.arg(format!("{jars}/classes:{jars}/{lib}/*", jars = jars())).arg(name);
    command
}

/// Returns the command for a class of a built suite that uses RocketMQ's clients. They write their logs to `home`.
pub fn application(suite: &str, class: &str, home: &Path) -> Command {
    let log_properties = ["user.home", "rocketmq.client.logRoot", "rocketmq.log.root"];

    let mut command = Command::new("java");
    command.args(["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Drocketmq.log.level=WARN"]);
    command.args(log_properties.map(|name| format!("-D{name}={}", home.display())));
    command.args(["-cp", &format!("{suite}/classes:{suite}/lib/*"), class]);
    command
}

/// Returns the directory with Apache's jars and our classes, which `tests/setup` builds.
fn jars() -> &'static str {
    static JARS: OnceLock<String> = OnceLock::new();
    JARS.get_or_init(|| built_suite("reference"))
}
