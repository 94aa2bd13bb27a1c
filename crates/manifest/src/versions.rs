//! The format of Gantry's versions, and the upgrades and downgrades that a running cluster allows.

use semver::Version;
use settings::features::Feature;

use crate::problem::Problem;

/// The version of this build.
pub const CURRENT: &str = env!("CARGO_PKG_VERSION");

/// The oldest version whose clusters the operator runs. `gantry up` runs its own servers for any version.
pub const OLDEST_SUPPORTED: &str = "0.3.0";

/// The allowed version steps, for error messages.
pub const ALLOWED_JUMPS: &str = "one minor version up or down at a time, and 1.0 follows the last 0.x";

/// The minor number of the last 0.x that this build knows. It and any later 0.x are neighbours of 1.0.
const LAST_MINOR_BEFORE_1: u64 = 3;

/// Returns whether the text is `major.minor.patch` without leading zeros, with optional `-pre.release` and `+build`.
pub fn is_version(text: &str) -> bool {
    Version::parse(text).is_ok()
}

/// Returns whether members may be updated from one version to another: any patch, and one minor version up or down. An
/// unparsable version never blocks an update.
pub fn can_jump(from: &str, to: &str) -> bool {
    match (numbers(from), numbers(to)) {
        (Some([0, minor, _]), Some([1, 0, _])) | (Some([1, 0, _]), Some([0, minor, _])) => {
            minor >= LAST_MINOR_BEFORE_1
        }
        (Some([from_major, from_minor, _]), Some([to_major, to_minor, _])) => {
            from_major == to_major && from_minor.abs_diff(to_minor) <= 1
        }
        _ => true,
    }
}

/// Returns whether a version is older than [`OLDEST_SUPPORTED`]. An unparsable one is not.
pub fn is_too_old(version: &str) -> bool {
    numbers(version).is_some() && is_later(OLDEST_SUPPORTED, version)
}

/// Returns whether a version is a 0.x, whose pods and defaults must stay as that release made them. An unparsable one is
/// not.
pub fn is_before_1(version: &str) -> bool {
    numbers(version).is_some_and(|[major, ..]| major == 0)
}

/// Returns the message for a cluster that runs a version which [is too old](is_too_old).
pub fn runs_too_old(version: &str) -> String {
    format!(
        "the cluster runs version {version}, and this operator supports {OLDEST_SUPPORTED} and later; upgrade the \
         running cluster to {OLDEST_SUPPORTED} one minor version at a time, each with that version's operator, wait until \
         status.version shows it, and then upgrade the operator"
    )
}

/// Returns why the operator does not start servers of a version, if it does not.
pub fn request_problem(version: &str) -> Option<Problem> {
    is_too_old(version).then(|| {
        let text = format!(
            "the operator supports {OLDEST_SUPPORTED} and later; set it to {OLDEST_SUPPORTED} or later"
        );
        Problem::with_value("spec.version", version, text)
    })
}

/// Returns why brokers that use these features cannot be rolled back from one version to another, if they cannot.
pub fn rollback_problem(from: &str, to: &str, used: impl IntoIterator<Item = Feature>) -> Option<String> {
    let is_rollback = numbers(from).zip(numbers(to)).is_some_and(|(from, to)| to[..2] < from[..2]);
    let lacking = used.into_iter().find(|feature| is_rollback && is_later(feature.since, to))?;

    let Feature { name, harm, remedy, .. } = lacking;
    let remedy = if remedy.is_empty() {
        format!("keep {from}")
    } else {
        format!("keep {from}, or first {remedy}, and roll back when the brokers have applied that")
    };
    Some(format!("the brokers use the feature {name}, and {to} would {harm}; {remedy}"))
}

/// Returns whether `version` is later than `other`, ignoring `-pre.release` and `+build`.
pub fn is_later(version: &str, other: &str) -> bool {
    numbers(version).is_none_or(|version| Some(version) > numbers(other))
}

fn numbers(version: &str) -> Option<[u64; 3]> {
    Version::parse(version).ok().map(|version| [version.major, version.minor, version.patch])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_has_three_numbers_that_can_be_compared() {
        for text in ["0.3.0", "1.0.0-rc.1+007"] {
            assert!(is_version(text), "{text}");
        }
        for text in
            ["0.3", "v0.3.0", "0.03.0", "0.3.0.1", "0.3.0-01", "0.3.0+", " 0.3.0", "0.99999999999999999999.0"]
        {
            assert!(!is_version(text), "{text}");
        }
    }

    #[test]
    fn versions_change_by_one_minor_number_at_most() {
        let cases = [
            ("0.3.0", "0.3.9", true),
            ("1.0.0", "1.1.0-rc.1", true),
            ("1.1.0", "1.0.3", true),
            ("1.0.0", "1.2.0", false),
            ("0.2.0", "1.0.0", false),
            ("0.3.0", "1.0.0", true),
            ("1.0.4", "0.3.1", true),
            ("0.3.0", "1.1.0", false),
            ("1.0.0", "2.0.0", false),
            ("odd", "0.3.0", true),
        ];
        for (from, to, allowed) in cases {
            assert_eq!(can_jump(from, to), allowed, "{from} {to}");
        }
    }

    #[test]
    fn only_a_readable_version_before_the_oldest_supported_one_is_too_old() {
        let versions = ["0.1.0", "0.2.9+7", "0.3.0-rc.1", "0.3.0", "1.0.0", "odd", ""];
        assert_eq!(Vec::from_iter(versions.into_iter().filter(|it| is_too_old(it))), ["0.1.0", "0.2.9+7"]);
    }

    #[test]
    fn the_last_version_before_1_is_this_one() {
        let [major, minor, _] = numbers(CURRENT).unwrap();
        assert!(major > 0 || minor == LAST_MINOR_BEFORE_1, "set LAST_MINOR_BEFORE_1 to {minor}");
    }

    #[test]
    fn a_rollback_needs_a_version_with_all_used_features() {
        let used = Feature { name: "later", since: "1.1.0", harm: "lose messages", remedy: "" };

        let cases = [
            ("1.1.0", "1.0.0", false),
            ("1.2.0", "1.1.0", true),
            ("1.0.1", "1.0.0", true),
            ("0.3.0", "1.0.0", true),
        ];
        for (from, to, allowed) in cases {
            assert_eq!(rollback_problem(from, to, [used]).is_none(), allowed, "{from} {to}");
        }
        assert_eq!(
            rollback_problem("1.1.0", "1.0.0", [used]).unwrap(),
            "the brokers use the feature later, and 1.0.0 would lose messages; keep 1.1.0"
        );
    }
}
