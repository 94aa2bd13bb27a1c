//! Spring Boot's two starters and Spring Cloud Stream, unmodified. The applications are in `spring/`.

use std::process::Command;

use tests::cluster::Cluster;
use tests::command::{gantry, output, script};

const EXAMPLE: &str = include_str!("../../deploy/2m-2s-sync.yaml");
/// Continues `spec.brokers` of the example.
const ADDITIONS: &str = r#"
    config:
      mappedFileSizeCommitLog: 64MiB
      transactionCheckInterval: "500"
      transactionTimeOut: "500"
      transactionCheckMax: "1000"
  proxy: { enabled: true, replicas: 1 }
"#;

#[test]
fn spring_applications_receive_what_they_send() {
    let mut cluster = Cluster::from_manifest(&format!("{EXAMPLE}{ADDITIONS}"));
    let (name_server, proxy) = (cluster.name_server(0), cluster.proxy());
    for application in ["remoting", "grpc", "stream"] {
        output(Command::new(gantry()).args(["topic", "create", application, "-n", &name_server]));
        let status = script("compat/spring/run").args([application, &name_server, &proxy]).status().unwrap();
        assert!(status.success(), "{application}: {status}");
    }
    assert_eq!(cluster.logged_warnings(), Vec::<String>::new());
    assert!(cluster.stop());
}
