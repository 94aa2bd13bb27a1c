//! Tests that users of a Java cluster with ACL 2.0 keep their passwords and permissions after a migration.

use std::fs;
use std::process::Command;

use testkit::wait::until_within;
use tests::cluster::Cluster;
use tests::command::gantry;
use tests::migration::{OldCluster, SETTINGS};
use tests::options::Options;

use crate::migrate::{ACL, SMALL, command};

const JAVA: &str = r#"authenticationEnabled=true authorizationEnabled=true timerWheelEnable=false
    authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider
    authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider
    initAuthenticationUser={"username":"root","password":"root-secret"}"#;

#[test]
#[ignore = "one more Java cluster; make chaos runs it"]
fn users_keep_their_passwords_and_permissions() {
    let config = [&SETTINGS[..], &[SMALL]].concat();
    let mut new = Cluster::from_manifest(
        &(Options { config: &config, ..Options::default() }.manifest("secured") + ACL),
    );
    let old = OldCluster::single(JAVA);
    let from = old.name_server();
    let run = |user: &str, mut command: Command| {
        let output =
            command.env("GANTRY_USER", user).env("GANTRY_SECRET", format!("{user}-secret")).output().unwrap();
        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let at_new = |user, line: &str| run(user, command(&new, &line.split(' ').collect::<Vec<_>>()));
    let file = |name: &str, text: &str| {
        let path = new.data().with_file_name(name);
        fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let password = file("password", "shop-secret");
    for line in [
        "topic create orders",
        "topic create wages",
        &format!("access create shop --password-file {password}"),
        "access allow shop Topic:orders Pub",
    ] {
        let mut command = Command::new(gantry());
        command.args(line.split(' ')).args(["-n", &from]);
        run("root", command).unwrap();
    }

    assert!(at_new("admin", &format!("migrate check --from {from}")).unwrap_err().contains("--from-profile"));
    let profile = file("profile", "user=root\nsecret=root-secret\n");
    for stage in ["check", "copy", "join", "drain", "finish"] {
        at_new(
            "admin",
            &format!("migrate {stage} --from {from} --from-profile {profile} --assume-unordered --route-time 1s --timeout 3m"),
        )
        .unwrap();
    }
    at_new("shop", "produce orders --body hello").unwrap();
    assert!(at_new("shop", "produce wages --body hello").unwrap_err().contains("no permission"));

    // The rollback works without the new cluster.
    let undo = format!("migrate drain --undo --from {from} --from-profile {profile}");
    let undo = command(&new, &undo.split(' ').collect::<Vec<_>>());
    assert!(new.stop());
    until_within("the new broker to leave", crate::migrate::TIMEOUT, || {
        (old.brokers().len() == 1).then_some(())
    });
    run("admin", undo).unwrap();
}
