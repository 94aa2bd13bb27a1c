//! A small segment size for test brokers. Each broker reserves half a segment, and with segments of 1 GiB many
//! concurrent clusters fill the disk.

/// The setting, as key and value.
pub const SMALL_SEGMENTS: (&str, &str) = ("mappedFileSizeCommitLog", "64MiB");

/// Adds the setting to an example manifest that has no `brokers.config`.
pub fn with_small_segments(manifest: &str) -> String {
    const BROKERS: &str = "\n  brokers:\n";
    let (key, value) = SMALL_SEGMENTS;
    assert!(manifest.contains(BROKERS), "no line begins spec.brokers in:\n{manifest}");
    manifest.replace(BROKERS, &format!("{BROKERS}    config: {{ {key}: {value} }}\n"))
}
