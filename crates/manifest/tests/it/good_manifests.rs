//! Tests of valid manifests: defaults, the effective manifest and the members' properties.

use std::collections::BTreeMap;
use std::time::Duration;

use manifest::cluster::{
    Brokers, FlushMode, LogFormat, LogLevel, Logging, NameServers, ReplicationMode, StorageType,
};
use manifest::units::ByteSize;
use manifest::{BrokerRole, Effective, EffectiveBrokers, EffectiveNameServers, broker, load, resolve};

const SMALLEST: &str = "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: dev }
spec: { version: 0.3.0, brokers: { storage: { size: 10Gi } } }
";

const EVERYTHING: &str = "
# A comment, and a document marker as kubectl accepts it.
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: orders
  namespace: messaging
  labels: { app.kubernetes.io/part-of: shop }
  annotations: { owner: \"team a\" }
spec:
  clusterName: DefaultCluster
  version: 0.3.0
  nameServers: { replicas: 1 }
  brokers:
    groups: 2
    replicasPerGroup: 3
    groupNameTemplate: \"{cluster}_{group}\"
    slaveRead: false
    replication: { mode: Sync, requiredAcks: 3, maxSlaveLag: 1m, catchUpBytesPerSecond: 50Mi }
    flush: { mode: Sync, interval: 1s500ms }
    storage: { type: PersistentVolumeClaim, size: 1.5Gi, fileReservedTime: 24h, diskFullPercent: 70 }
    autoCreateTopics: on
    autoCreateConsumerGroups: false
    config: { maxMessageSize: \"4096\", deleteWhen: \"04;16\" }
  logging: { level: debug, format: Text }
";

fn effective(text: &str) -> Effective {
    resolve(&load(text).unwrap())
}

fn map(entries: &[(&str, &str)]) -> BTreeMap<String, String> {
    entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn the_smallest_manifest_gets_the_documented_defaults() {
    let validated = load(SMALLEST).unwrap();
    let spec = &validated.cluster().spec;
    assert_eq!(spec.name_servers, NameServers::default());
    assert_eq!(spec.logging, Logging { level: LogLevel::Info, format: LogFormat::Json });
    let mut expected = Brokers::default();
    expected.storage.size = Some("10Gi".to_owned());
    assert_eq!(spec.brokers, expected);
    assert_eq!(
        effective(SMALLEST),
        Effective {
            proxies: None,
            gateways: None,
            controllers: None,
            name: "dev".to_owned(),
            namespace: None,
            cluster_name: "dev".to_owned(),
            version: "0.3.0".to_owned(),
            name_servers: EffectiveNameServers { replicas: 3, config: BTreeMap::new() },
            brokers: EffectiveBrokers {
                group_indexes: vec![0, 1],
                group_names: vec!["dev-broker-0".to_owned(), "dev-broker-1".to_owned()],
                replicas_per_group: 2,
                slave_read: true,
                replication_mode: ReplicationMode::Async,
                required_acks: 1,
                max_slave_lag: Duration::from_secs(15),
                catch_up_bytes_per_second: None,
                flush_mode: FlushMode::Async,
                flush_interval: Duration::from_millis(500),
                storage_type: StorageType::PersistentVolumeClaim,
                storage_size: Some(ByteSize(10 << 30)),
                file_reserved_time: Duration::from_secs(72 * 3_600),
                disk_full_percent: 85,
                deletes_unexpired: true,
                auto_create_topics: false,
                auto_create_consumer_groups: true,
                config: BTreeMap::new(),
            },
            logging: Logging { level: LogLevel::Info, format: LogFormat::Json },
        }
    );
}

#[test]
fn every_supported_field_reaches_the_effective_manifest() {
    assert_eq!(
        effective(EVERYTHING),
        Effective {
            proxies: None,
            gateways: None,
            controllers: None,
            name: "orders".to_owned(),
            namespace: Some("messaging".to_owned()),
            cluster_name: "DefaultCluster".to_owned(),
            version: "0.3.0".to_owned(),
            name_servers: EffectiveNameServers { replicas: 1, config: BTreeMap::new() },
            brokers: EffectiveBrokers {
                group_indexes: vec![0, 1],
                group_names: vec!["orders_0".to_owned(), "orders_1".to_owned()],
                replicas_per_group: 3,
                slave_read: false,
                replication_mode: ReplicationMode::Sync,
                required_acks: 3,
                max_slave_lag: Duration::from_secs(60),
                catch_up_bytes_per_second: Some(ByteSize(50 << 20)),
                flush_mode: FlushMode::Sync,
                flush_interval: Duration::from_millis(1_500),
                storage_type: StorageType::PersistentVolumeClaim,
                storage_size: Some(ByteSize(1536 << 20)),
                file_reserved_time: Duration::from_secs(24 * 3_600),
                disk_full_percent: 70,
                deletes_unexpired: true,
                auto_create_topics: true,
                auto_create_consumer_groups: false,
                config: map(&[("deleteWhen", "04;16"), ("maxMessageSize", "4096")]),
            },
            logging: Logging { level: LogLevel::Debug, format: LogFormat::Text },
        }
    );
}

#[test]
fn a_broker_has_the_properties_that_follow_from_the_manifest() {
    assert_eq!(
        broker(&effective(EVERYTHING), "orders_1", 0, Some(BrokerRole::Master)),
        map(&[
            ("autoCreateSubscriptionGroup", "false"),
            ("autoCreateTopicEnable", "true"),
            ("brokerClusterName", "DefaultCluster"),
            ("brokerId", "0"),
            ("brokerName", "orders_1"),
            ("brokerRole", "SYNC_MASTER"),
            ("deleteWhen", "04;16"),
            ("diskMaxUsedSpaceRatio", "60"),
            ("diskSpaceCleanForciblyRatio", "70"),
            ("diskSpaceWarningLevelRatio", "75"),
            ("fileReservedTime", "24"),
            ("flushDiskType", "SYNC_FLUSH"),
            ("flushIntervalCommitLog", "1500"),
            ("haCatchUpBytesPerSecond", "52428800"),
            ("haMaxTimeSlaveNotCatchup", "60000"),
            ("inSyncReplicas", "3"),
            ("maxMessageSize", "4096"),
            ("slaveReadEnable", "false"),
        ])
    );
}

#[test]
fn broker_role_follows_the_replication_mode() {
    let roles = |text: &str| {
        [(0, BrokerRole::Master), (1, BrokerRole::Slave)].map(|(ordinal, role)| {
            let config = broker(&effective(text), "g", ordinal, Some(role));
            ["brokerId", "brokerRole", "inSyncReplicas"].map(|key| config[key].clone())
        })
    };
    let row = |id: &str, role: &str, acks: &str| [id, role, acks].map(str::to_owned);
    let text = SMALLEST.replace("brokers: {", "brokers: { groups: 1, replication: { mode: Sync },");
    assert_eq!(roles(&text), [row("0", "SYNC_MASTER", "2"), row("1", "SLAVE", "2")]);
    let text = SMALLEST.replace("brokers: {", "brokers: { groups: 1,");
    assert_eq!(roles(&text), [row("0", "ASYNC_MASTER", "1"), row("1", "SLAVE", "1")]);
}

#[test]
fn replication_range_limits_are_allowed() {
    for (replicas, replication) in [
        (1, "mode: Async"),
        (2, "mode: Sync"),
        (2, "mode: Sync, requiredAcks: 2"),
        (5, "mode: Sync, requiredAcks: 5"),
        (5, "mode: Async, maxSlaveLag: 1s"),
        (5, "mode: Async, maxSlaveLag: 1h"),
        (2, "catchUpBytesPerSecond: 64Ki"),
        (2, "catchUpBytesPerSecond: \"65536\""),
        (2, "catchUpBytesPerSecond: 64Gi"),
    ] {
        let fields = format!("brokers: {{ replicasPerGroup: {replicas}, replication: {{ {replication} }},");
        let text = SMALLEST.replace("brokers: {", &fields);
        assert_eq!(load(&text).map(drop), Ok(()), "{replication}");
    }
}

#[test]
fn replication_config_keys_are_allowed() {
    let config = "config: { accessMessageInMemoryMaxRatio: \"40\", drainTimeoutMillis: \"0\", \
                  haHousekeepingInterval: \"20000\", haSendHeartbeatInterval: \"5000\", haTransferBatchSize: 256KiB, \
                  maxHaConnections: \"16\", offsetReplicationInterval: \"1000\", slaveTimeout: \"3000\" }";
    let text = SMALLEST.replace("brokers: {", &format!("brokers: {{ {config},"));
    assert_eq!(load(&text).map(drop), Ok(()));
}

#[test]
fn a_cluster_of_name_servers_alone_has_no_brokers() {
    let effective = effective(&SMALLEST.replace("brokers: {", "brokers: { groups: 0,"));
    assert_eq!((effective.name_servers.replicas, effective.brokers.group_names), (3, vec![]));
}

#[test]
fn empty_dir_needs_no_size() {
    let text = SMALLEST.replace("size: 10Gi", "type: EmptyDir");
    let brokers = effective(&text).brokers;
    assert_eq!((brokers.storage_type, brokers.storage_size), (StorageType::EmptyDir, None));
}

#[test]
fn null_field_counts_as_unset() {
    let text = SMALLEST.replace("version:", "clusterName: null, proxy: ~, version:");
    assert_eq!(effective(&text), effective(SMALLEST));
}

#[test]
fn json_is_read_like_yaml() {
    let text = r#"{"apiVersion":"gantry.rs/v1","kind":"RocketMQCluster","metadata":{"name":"dev"},
        "spec":{"version":"0.3.0","brokers":{"storage":{"size":"10Gi"}}}}"#;
    assert_eq!(effective(text), effective(SMALLEST));
}

#[test]
fn explicit_defaults_give_the_same_manifest() {
    let validated = load(SMALLEST).unwrap();
    let text = serde_json::to_string(validated.cluster()).unwrap();
    assert_eq!(load(&text).unwrap(), validated);
}

#[test]
fn effective_manifest_serializes_amounts_in_manifest_notation() {
    let shown = serde_json::to_value(effective(EVERYTHING)).unwrap();
    let brokers = &shown["brokers"];
    let names = ["flushInterval", "storageSize", "fileReservedTime", "maxSlaveLag", "catchUpBytesPerSecond"];
    assert_eq!(names.map(|name| &brokers[name]), ["1s500ms", "1536Mi", "24h", "1m", "50Mi"]);
}

#[test]
fn kubernetes_only_fields_are_accepted_and_listed() {
    let text = "
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: orders, namespace: messaging }
spec:
  version: 0.3.0
  paused: true
  image: { prefix: registry.example.com/, pullPolicy: Always }
  deletion: { policy: Delete }
  acl: { enabled: false, version: V2, defaultPolicy: Deny }
  proxy: { enabled: false, replicas: 2 }
  nameServers: { warmUp: 10s, scheduling: { antiAffinity: Required } }
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: external, type: Template, port: 20911, advertised: { hostTemplate: \"{pod}.example.com\" } }
  brokers:
    storage: { size: 10Gi, storageClassName: fast, accessMode: ReadWriteOnce }
    scaleIn: { policy: Drain, minDrainTime: 2m }
    rollout: { window: [{ schedule: \"0 3 * * 6\", duration: 2h }] }
    resources: { requests: { cpu: 500m } }
    scheduling: { zones: [a, b], zoneSpread: Disabled, tolerations: [{ key: mq, operator: Exists }] }
    podTemplate: { spec: { hostAliases: [] } }
  podDisruptionBudget: { enabled: false }
";
    let validated = load(text).unwrap();
    assert_eq!(
        validated.only_on_kubernetes(),
        [
            "spec.brokers.podTemplate",
            "spec.brokers.resources.requests",
            "spec.brokers.scheduling.tolerations",
            "spec.brokers.scheduling.zoneSpread",
            "spec.brokers.scheduling.zones",
            "spec.brokers.storage.storageClassName",
            "spec.deletion.policy",
            "spec.image.prefix",
            "spec.image.pullPolicy",
            "spec.listeners",
            "spec.nameServers.scheduling.antiAffinity",
            "spec.paused",
            "spec.podDisruptionBudget.enabled",
        ]
    );
    assert_eq!(load(SMALLEST).unwrap().only_on_kubernetes(), [""; 0]);
}

/// The API server returns manifests with every default filled in, which must not count as settings.
#[test]
fn a_manifest_with_every_default_filled_in_means_the_same() {
    for text in [SMALLEST, EVERYTHING] {
        let given: serde_json::Value = serde_yaml::from_str(text).unwrap();
        let filled = manifest::crd::with_defaults(&given).to_string();
        assert_eq!(effective(&filled), effective(text));
        assert_eq!(load(&filled).unwrap().only_on_kubernetes(), [""; 0]);
    }
}

/// An object from the API server also has fields that only the server writes.
#[test]
fn api_server_object_is_read_like_its_source_file() {
    for text in [SMALLEST, EVERYTHING] {
        let given: serde_json::Value = serde_yaml::from_str(text).unwrap();
        let mut object = manifest::crd::with_defaults(&given);
        for (field, value) in [
            ("uid", "u".into()),
            ("generation", 3.into()),
            ("resourceVersion", "17".into()),
            ("creationTimestamp", "2030-01-01T00:00:00Z".into()),
            ("finalizers", vec!["gantry.rs/cluster"].into()),
            ("managedFields", vec![serde_json::json!({})].into()),
        ] {
            let value: serde_json::Value = value;
            object["metadata"][field] = value;
        }
        object["status"] = serde_json::json!({ "conditions": [] });
        assert_eq!(resolve(&manifest::read(&object).unwrap()), effective(text));
    }
}

#[test]
fn malformed_api_server_objects_are_rejected_without_panic() {
    let values = [
        serde_json::json!(null),
        serde_json::json!(7),
        serde_json::json!([]),
        serde_json::json!({ "metadata": 7, "spec": "x" }),
        serde_json::json!({ "metadata": { "name": "a" }, "spec": { "brokers": [{ "storage": 1 }], "version": [] } }),
    ];
    for value in values {
        assert!(!manifest::read(&value).unwrap_err().0.is_empty(), "{value}");
    }
    let end = serde_json::json!({ "metadata": { "name": "a" }, "spec": { "brokers": 7, "deletion": { "policy": "Delete" } } });
    let validated = manifest::read_for_deletion(&end).unwrap();
    let deletion = &validated.cluster().spec.deletion;
    assert_eq!(deletion.policy, manifest::cluster::DeletionPolicy::Delete);
}

#[test]
fn both_readmes_show_the_same_valid_manifest_with_failover() {
    let shown =
        |page: &str| load(page.split_once("```yaml\n").unwrap().1.split("```").next().unwrap()).unwrap();

    let english = shown(include_str!("../../../../README.md"));

    assert_eq!(shown(include_str!("../../../../README.zh-CN.md")), english);
    assert!(english.cluster().spec.controllers_in_effect().is_some());
}

/// docs/deploy/providers.md gives the reasons for both minimums.
#[test]
fn examples_fit_the_minimums_of_managed_kubernetes() {
    use manifest::units::{parse_amount, parse_quantity};

    let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy");
    let files =
        ["", "archive", "documents", "security"].map(|below| std::fs::read_dir(dir.join(below)).unwrap());
    let texts =
        files.into_iter().flatten().filter_map(|file| std::fs::read_to_string(file.unwrap().path()).ok());
    let examples = Vec::from_iter(texts.filter_map(|text| load(&text).ok()));
    assert!(examples.len() >= 13, "{}", examples.len());

    for example in examples {
        let spec = &example.cluster().spec;
        let mut json = serde_json::json!(spec);
        json["controllers"] = serde_json::json!(spec.controllers_in_effect());

        for role in ["nameServers", "controllers", "brokers", "proxy", "gateway"] {
            let size = json[role]["storage"]["size"].as_str().and_then(parse_quantity);
            assert!(size.is_none_or(|size| size.0 >= 20 << 30), "{role}: {json}");
            let cpu = json[role]["resources"]["requests"]["cpu"].as_str().and_then(parse_amount);
            assert!(cpu.is_none_or(|millicores| millicores >= 500), "{role}: {json}");
        }
    }
}

/// `deploy/` is part of the product, so each file in it must be valid.
#[test]
fn example_manifests_are_valid() {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy");
    let expected = [
        ("1m-sync-flush.yaml", 1, FlushMode::Sync),
        ("2m-2s-async.yaml", 4, FlushMode::Async),
        ("2m-2s-sync.yaml", 4, FlushMode::Async),
        ("2m-async-flush.yaml", 2, FlushMode::Async),
        ("2m-sync-flush.yaml", 2, FlushMode::Sync),
        ("failover.yaml", 6, FlushMode::Sync),
        ("listeners.yaml", 4, FlushMode::Sync),
        ("production.yaml", 9, FlushMode::Sync),
        ("quickstart.yaml", 1, FlushMode::Sync),
    ];
    let mut found: Vec<String> = std::fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.ends_with(".yaml"))
        .collect();
    found.sort();
    assert_eq!(found, expected.map(|(name, ..)| name));
    for (name, brokers, flush_mode) in expected {
        let effective = effective(&std::fs::read_to_string(format!("{dir}/{name}")).unwrap());
        let found = effective.brokers.group_names.len() as u32 * effective.brokers.replicas_per_group;
        assert_eq!((found, effective.brokers.flush_mode), (brokers, flush_mode), "{name}");
        assert_eq!(effective.version, env!("CARGO_PKG_VERSION"), "{name}");
    }
}

#[test]
fn numbers_need_no_quotes_and_both_spellings_of_a_unit_are_read() {
    let spelt = |fields: &str| {
        let text = format!(
            "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
             spec: {{ version: 0.3.0, brokers: {{ {fields} }} }}\n"
        );
        load(&text).unwrap()
    };
    let plain = "storage: { size: 1073741824 }, resources: { requests: { cpu: 0.5 }, limits: { cpu: 1, memory: 1GiB } }, \
                 config: { defaultTopicQueueNums: 8, maxMessageSize: 4Mi, deleteWhen: 08 }";
    let quoted = "storage: { size: \"1073741824\" }, \
                  resources: { requests: { cpu: \"0.5\" }, limits: { cpu: \"1\", memory: 1Gi } }, \
                  config: { defaultTopicQueueNums: \"8\", maxMessageSize: 4MiB, deleteWhen: \"08\" }";
    assert_eq!(spelt(plain), spelt(quoted));
}

#[test]
fn tenant_limits_are_read_despite_errors_in_other_fields() {
    use serde_json::json;
    let read = |rate: &str| {
        let acl = json!({ "enabled": true, "superUserSecretRef": { "name": "a" }, "quotas": { "sendBytesPerSecond": rate } });
        json!(manifest::read_tenant_limits(
            &json!({ "version": 7, "acl": acl, "namespaceLimits": { "users": 2 } })
        ))
    };
    assert_eq!(read("1KiB"), json!([{ "sendBytesPerSecond": 1024 }, { "users": 2 }]));
    assert_eq!(read("9Ei"), json!(null));
    assert_eq!(manifest::read_tenant_limits(&json!({})), Some(Default::default()));
}

#[test]
fn a_new_object_of_every_kind_is_not_up_to_date_for_kstatus() {
    let documents = manifest::documents::Kind::ALL.map(manifest::documents::definition);
    for definition in documents.into_iter().chain([manifest::crd::definition()]) {
        let status = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"];
        assert_eq!(status["default"]["observedGeneration"], -1, "{}", definition["metadata"]["name"]);
        assert_eq!(status["properties"]["observedGeneration"]["default"], -1);
    }
}
