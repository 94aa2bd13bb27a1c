//! Runs Apache's unmodified clients against `gantry up`, with one cluster per check group of the Java program next to
//! this file. README.md explains how to select checks.

use std::env::var;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use testkit::campaign::size;
use tests::cluster::Cluster;
use tests::command::script;
use tests::options::Options;

pub const USER: &str = "acceptance-admin";
pub const PASSWORD: &str = "acceptance-secret";
/// Runs group `acl` against a cluster that only reports ACL violations, where each of its checks must fail.
const OPEN: &str = "open";

const GROUPS: [&str; 8] =
    ["tls-disabled", "tls-permissive", "tls-enforcing", "mtls", "both", "acl", "quotas", OPEN];
/// Default runs: group, client version, checks.
const QUICK: [[&str; 3]; 4] = [
    ["mtls", "4.9.8", "client-certificate"],
    ["both", "5.3.3", "signature,rights"],
    ["acl", "4.9.8", "signature,binary-headers,group-right,transaction"],
    ["quotas", "5.3.3", ""],
];

#[test]
fn apache_clients_are_authenticated_and_authorized() {
    let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().unwrap();
    let secrets = write_secrets(dir.path());
    let client = var("SECURITY_VERSION").unwrap_or_else(|_| "both".to_owned());
    let (chosen, only) = (var("SECURITY_GROUPS"), var("SECURITY_ONLY").unwrap_or_default());
    let all = GROUPS.map(|group| [group, client.as_str(), only.as_str()]);
    let mut runs: Vec<[&str; 3]> = match chosen.as_deref() {
        Err(_) => size(QUICK.into(), all.into()),
        Ok("all") => all.into(),
        Ok(groups) => groups.split(',').map(|group| [group, &client, &only]).collect(),
    };
    runs.retain(|run| !passes(dir.path(), &secrets, *run));
    assert!(runs.is_empty(), "failed: {runs:?}");
}

fn passes(dir: &Path, secrets: &[String], [group, client, only]: [&str; 3]) -> bool {
    let mut cluster = Cluster::with_arguments(&manifest(group), secrets);
    let results = dir.join("results.json");
    let mut run = script("compat/security/run");
    run.args(["--namesrv", &cluster.name_server(0), "--client", client])
        .args(["--group", if group == OPEN { "acl" } else { group }])
        .args(["--user", &format!("{USER}:{PASSWORD}"), "--inner", "gantry-inner"])
        .args([Path::new("--certs"), dir, Path::new("--json"), &results])
        .env("ACCEPTANCE_TMP", dir.join("work"));
    if !only.is_empty() {
        run.args(["--only", only]);
    }

    println!("{group}:");
    let all_passed = run.status().unwrap().success();
    let results = fs::read_to_string(&results).unwrap();
    let passed = if group == OPEN {
        results.contains("\"ok\":false") && !results.contains("\"ok\":true")
    } else {
        all_passed
    };

    // Rejected requests are logged as warnings, which these checks provoke on purpose.
    let warnings = cluster.logged_warnings().join("\n");
    let passed = passed && !warnings.contains(r#""level":"ERROR""#);
    if !passed {
        eprintln!("server warnings and errors:\n{warnings}");
    }
    cluster.stop() && passed
}

fn manifest(group: &str) -> String {
    let acl = "  acl: { enabled: true, superUserSecretRef: { name: admin } }\n";
    let tls = |mode: &str, clients: &str| {
        format!(
            "  listeners: [{{ name: internal, type: PodIP, port: 10911, tls: {{ mode: {mode} }} }}]\n  \
             tls: {{ issuer: {{ type: Secret, secretName: mine }}, clientAuth: {clients} }}\n"
        )
    };
    let alone = Options {
        config: &[("traceTopicEnable", "true"), ("mappedFileSizeCommitLog", "67108864")],
        ..Options::default()
    };
    let pair = Options { replicas: 2, replication: "mode: Sync", ..alone };
    let (options, access) = match group {
        "tls-disabled" => (alone, String::new()),
        "tls-permissive" => (alone, tls("Permissive", "None")),
        "tls-enforcing" => (alone, tls("Required", "None")),
        "mtls" => (alone, tls("Required", "Required")),
        "both" => (alone, tls("Required", "None") + acl),
        "acl" | "quotas" => (pair, acl.to_owned()),
        OPEN => (pair, acl.replace("true,", "true, enforcement: Report,")),
        _ => panic!("SECURITY_GROUPS={group}: allowed is all, or some of {}", GROUPS.join(",")),
    };
    options.manifest("security") + &access
}

/// Writes the Secrets `admin` and `mine`, and returns the arguments with which `gantry up` reads them. `mine` links to the
/// files that the checks replace.
pub fn write_secrets(dir: &Path) -> [String; 2] {
    assert!(script("compat/security/certs").arg(dir).status().unwrap().success(), "is openssl installed?");
    ["mine", "admin"].iter().for_each(|name| fs::create_dir(dir.join(name)).unwrap());
    for (key, file) in [("tls.crt", "server.pem"), ("tls.key", "server.key"), ("ca.crt", "trust-client.pem")]
    {
        symlink(dir.join(file), dir.join("mine").join(key)).unwrap();
    }
    fs::write(dir.join("admin/username"), USER).unwrap();
    fs::write(dir.join("admin/password"), PASSWORD).unwrap();

    ["mine", "admin"].map(|name| format!("--secret={name}={}", dir.join(name).display()))
}
