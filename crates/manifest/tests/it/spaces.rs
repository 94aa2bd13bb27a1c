//! Spaces that YAML does not accept as whitespace, as they arrive from web pages and CJK input methods.

use manifest::documents::{self, plain_acl};

const CLUSTER: &str = "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata:\n  name: dev\n  \
                       annotations: { note: 'a\u{a0}b' } # c\u{3000}d\nspec:\n  version: 0.3.0\n  brokers:\n    \
                       groups: 1\n    storage: { size: 1Gi }\n";

fn error(from: &str, to: &str) -> String {
    manifest::load(&CLUSTER.replace(from, to)).unwrap_err().to_string()
}

#[test]
fn the_error_names_the_character_and_its_line() {
    for (from, to, expected) in [
        ("groups: 1", "groups:\u{a0}1", "line 9 has a no-break space (U+00A0)"),
        ("    groups", "\u{a0}\u{a0}\u{a0}\u{a0}groups", "line 9 has a no-break space (U+00A0)"),
        ("    groups", "\u{3000}\u{3000}groups", "line 9 has an ideographic (full-width) space (U+3000)"),
        ("groups: 1", "groups: 1\u{3000}# one", "line 9 has an ideographic (full-width) space (U+3000)"),
        ("size: 1Gi", "size:\u{202f}1Gi", "line 10 has a typographic space (U+202F)"),
        ("  version", "  \u{200b}version", "line 7 has a zero-width space (U+200B)"),
    ] {
        let error = error(from, to);
        assert!(error.contains(expected), "{to:?}: {error}");
    }
}

#[test]
fn such_a_space_in_a_string_or_a_comment_is_valid_and_is_not_blamed() {
    manifest::load(CLUSTER).unwrap();
    let error = error("groups: 1", "groups: 100");
    assert!(error.contains("spec.brokers.groups") && !error.contains("U+"), "{error}");
}

#[test]
fn files_of_custom_resources_and_acl_files_get_the_same_error() {
    let topic = "apiVersion: gantry.rs/v1\nkind:\u{a0}RocketMQTopic\nmetadata: { name: t }\n";
    let acl = "accounts:\n- accessKey:\u{a0}shop\n  secretKey: 12345678\n";
    let errors =
        [documents::load(topic).unwrap_err().to_string(), plain_acl::import(acl, "dev").err().unwrap()];
    for error in errors {
        assert!(error.contains("line 2 has a no-break space (U+00A0)"), "{error}");
    }
}
