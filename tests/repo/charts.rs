//! The Helm charts, the scripts that install them, and the health checks for GitOps tools. Scripts do the checking.

use tests::command::{output, script};

#[test]
fn charts_are_linted_rendered_and_current() {
    output(&mut script("../charts/check"));
}

#[test]
fn the_operators_alerts_accept_a_stop_and_report_a_pause() {
    output(&mut script("../charts/check-alerts"));
}

#[test]
fn deploy_scripts_check_their_input_before_they_build() {
    output(&mut script("deploy/arguments"));
}

#[test]
fn health_checks_for_argo_cd_and_flux_judge_every_reason() {
    output(&mut script("../deploy/gitops/check"));
}
