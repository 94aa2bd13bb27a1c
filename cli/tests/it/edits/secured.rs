//! Tests of TLS and access control under `gantry up`: enabled from the start, and toggled while it runs.

use std::fs;
use std::process::Command;

use client::message::Message;
use client::producer::{Producer, ProducerOptions};
use client::routes::Routes;
use client::tls::Connector;
use client::{Client, ClientOptions, Connections, Credentials, Signer, users};
use protocol::bodies::acl::{ALLOW, AclInfo, EntryInfo, PolicyInfo, Quotas, UserInfo, subject};
use rustix::process::Signal;
use serde_json::Value;
use testkit::wait::{DEADLINE, until};

use crate::edits::block_on;
use crate::fixture::{ClusterDir, Up};

pub const SECURED: &str = "tls: { internal: Required }, acl: { enabled: true, superUserSecretRef: { name: admin } }, \
                       listeners: [{ name: internal, type: PodService, port: 10911, tls: { mode: Required } }],";
pub const PASSWORD: &str = "correct-horse";

#[test]
fn tls_and_acl_toggle_without_a_restart_with_slaves_and_controllers() {
    let text = |more: &str| {
        let brokers =
            "groups: 1, replicasPerGroup: 2, replication: { mode: Controller, minInSyncReplicas: 2 }";
        manifest(&format!("{more} controllers: {{ replicas: 3 }},"), brokers)
    };
    let place = ClusterDir::new(&text(""));
    let mut up = Up::start(with_admin(&place));
    up.event("cluster_ready");
    until_sent(&place, ClientOptions::default());

    edit(&place, &mut up, &text(SECURED));
    let admin = login(&place, "admin");
    // Acknowledged only when the slave has it too.
    until_sent(&place, admin.clone());
    until_rejected(
        &place,
        ClientOptions { signer: Signer::default(), ..admin.clone() },
        "username cannot be null",
    );
    assert!(send(&place, ClientOptions { tls: Connector::default(), ..admin }).is_err());

    edit(&place, &mut up, &text(""));
    until_sent(&place, ClientOptions::default());
    assert!(!place.data().join("dev-access/member.key").exists());
    assert!(up.stop(Signal::TERM).0.success());
}

#[test]
fn added_group_gets_the_users_and_they_survive_a_restart() {
    let text = |groups: u32| {
        manifest(SECURED, &format!("groups: {groups}, replicasPerGroup: 1, topicInheritance: None"))
    };
    let place = ClusterDir::new(&text(1));
    let (status, output_text) = place.run_to_exit();
    assert!(
        status != Some(0)
            && output_text.contains("there is no Secret admin")
            && output_text.contains("--secret"),
        "{output_text}"
    );
    let mut up = Up::start(with_admin(&place));
    assert!(up.event("cluster_ready")["ca"].as_str().unwrap().ends_with("dev-access/ca.crt"));
    let master = async |port: u16| {
        Client::connect(&format!("127.0.0.1:{}", port + place.offset), login(&place, "admin")).await.unwrap()
    };
    let account = async |port| {
        let master = master(port).await;
        let user = users::get_user(&master, "shop", DEADLINE).await.unwrap().unwrap();
        (user, users::get_acl(&master, "shop", DEADLINE).await.unwrap().unwrap())
    };
    block_on(async { add_user(&master(10911).await, "shop").await });

    edit(&place, &mut up, &text(2));
    assert_eq!(block_on(account(10931)), block_on(account(10911)));

    fs::write(place.file().with_file_name("admin").join("password"), "another").unwrap();
    until_rejected(&place, login(&place, "admin"), "check signature failed");
    assert!(up.stop(Signal::TERM).0.success());

    // Stores are found without the state file, and their passwords must still decrypt.
    fs::remove_file(place.data().join("dev-cluster.json")).unwrap();
    let mut up = Up::start(with_admin(&place));
    up.event("cluster_ready");
    until_sent(&place, login(&place, "shop"));
    assert!(up.stop(Signal::TERM).0.success());
}

pub fn manifest(more: &str, brokers: &str) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, {more} nameServers: {{ replicas: 1 }}, brokers: {{ {brokers}, autoCreateTopics: true, \
         scaleOut: {{ readOnlyTime: 0s }}, \
         storage: {{ size: 1Gi }}, config: {{ mappedFileSizeCommitLog: 64MiB }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

pub fn with_admin(place: &ClusterDir) -> Command {
    let dir = place.file().with_file_name("admin");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("username"), "admin\n").unwrap();
    fs::write(dir.join("password"), PASSWORD).unwrap();
    let mut command = place.command();
    command.arg(format!("--secret=admin={}", dir.display()));
    command
}

fn edit(place: &ClusterDir, up: &mut Up, text: &str) {
    place.edit(text);
    let events = [up.events_until("edit_accepted"), up.events_until("as_wanted")].concat();
    let ended = |event: &Value| ["stopped", "died"].iter().any(|kind| event["event"] == *kind);
    assert!(!events.iter().any(ended), "{events:#?}");
}

/// Returns client options that verify the servers' CA and name.
fn login(place: &ClusterDir, user: &str) -> ClientOptions {
    let authority = fs::read(place.data().join("dev-access/ca.crt")).unwrap();
    ClientOptions {
        tls: Connector::client(&authority, None, Some("localhost")).unwrap(),
        signer: Signer::new(Some(Credentials::new(user, PASSWORD))),
        connect_timeout: DEADLINE,
        ..ClientOptions::default()
    }
}

async fn add_user(master: &Client, name: &str) {
    let user = UserInfo {
        username: name.to_owned(),
        password: Some(client::Secret::new(PASSWORD)),
        quotas: Some(Quotas { connections: Some(500), ..Quotas::default() }),
        ..UserInfo::default()
    };
    users::create_user(master, &user, DEADLINE).await.unwrap();
    let entry = EntryInfo {
        resource: "Topic:orders".to_owned(),
        actions: vec!["Pub".to_owned()],
        decision: ALLOW.to_owned(),
        ..EntryInfo::default()
    };
    let policies = vec![PolicyInfo { policy_type: None, entries: vec![entry] }];
    users::put_acl(master, &AclInfo { subject: subject(name), policies }, DEADLINE).await.unwrap();
}

fn send(place: &ClusterDir, options: ClientOptions) -> Result<(), String> {
    block_on(async {
        let routes = Routes::new(Connections::new(options), &place.name_server());
        let sent =
            Producer::new(routes, ProducerOptions::default()).send(&Message::new("orders", "hello")).await;
        sent.map(drop).map_err(|error| format!("{error:?}"))
    })
}

fn until_sent(place: &ClusterDir, options: ClientOptions) {
    until_send(place, &options, Result::is_ok);
}

fn until_rejected(place: &ClusterDir, options: ClientOptions, expected: &str) {
    until_send(place, &options, |sent| sent.as_ref().is_err_and(|why| why.contains(expected)));
}

fn until_send(
    place: &ClusterDir,
    options: &ClientOptions,
    is_expected: impl Fn(&Result<(), String>) -> bool,
) {
    until("the expected result of a send", || match send(place, options.clone()) {
        sent if is_expected(&sent) => Ok(()),
        sent => Err(format!("{sent:?}")),
    });
}
