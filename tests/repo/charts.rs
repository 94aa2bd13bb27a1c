//! The Helm charts; the checks are in `charts/check`.

use tests::command::{output, script};

#[test]
fn charts_are_linted_rendered_and_current() {
    output(&mut script("../charts/check"));
}
