//! What the API server stores and checks, and that it means the same as the file.

use manifest::documents::{Kind, definition};
use manifest::{crd, read, resolve};
use serde_json::{Value, json};

use crate::rules::client_side;

fn cluster(mut spec: Value) -> Value {
    spec["brokers"]["storage"]["size"] = json!("1Gi");
    json!({ "metadata": { "name": "dev" }, "spec": spec })
}

fn schema(definition: &Value) -> &Value {
    &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
}

fn violations(cluster: &Value) -> Vec<(String, String)> {
    client_side::violations(schema(crd::definition()), &crd::with_defaults(cluster), None)
}

#[test]
fn tuning_defaults_are_not_stored_but_apply() {
    let given = cluster(json!({ "controllers": {}, "brokers": { "replication": { "mode": "Controller" } } }));

    let stored = crd::with_defaults(&given);

    let failover = json!({ "onControllerLoss": "KeepServing", "unclean": "Never" });
    assert_eq!(stored["spec"]["controllers"]["failover"], failover);
    assert_eq!(stored["spec"]["brokers"]["flush"], json!({}));
    assert_eq!(read(&stored).unwrap(), read(&crd::with_all_defaults(&given)).unwrap());
}

#[test]
fn no_default_is_stored_below_an_optional_role_or_hides_the_shared_scheduling() {
    let given = cluster(json!({ "proxy": { "enabled": true } }));

    let stored = crd::with_defaults(&given);

    let spec = &stored["spec"];
    assert_eq!(spec["proxy"], json!({ "enabled": true }));
    assert_eq!(["gateway", "console", "scheduling"].map(|name| spec.get(name)), [None; 3]);
    assert_eq!(spec["brokers"]["scheduling"], json!({}));
    assert_eq!(read(&stored).unwrap(), read(&crd::with_all_defaults(&given)).unwrap());
}

#[test]
fn a_listener_needs_no_port() {
    let given = cluster(json!({ "listeners": [{ "name": "internal", "type": "NodeLocal" }] }));

    assert_eq!(violations(&given), []);
    assert_eq!(read(&given).unwrap().cluster().spec.listeners[0].port, 10_911);
}

#[test]
fn the_api_server_takes_no_fewer_than_one_broker_group_but_a_stored_0_is_read() {
    let brokers = &schema(crd::definition())["properties"]["spec"]["properties"]["brokers"];

    assert_eq!(brokers["properties"]["groups"]["minimum"], 1);
    assert!(read(&cluster(json!({ "brokers": { "groups": 0 } }))).is_ok());
}

#[test]
fn scheduling_that_moves_between_the_roles_and_the_spec_is_no_change() {
    let role = json!({ "scheduling": { "antiAffinity": "Preferred", "zoneSpread": "Preferred" } });
    let stored = cluster(json!({ "nameServers": role, "brokers": role, "proxy": role }));

    for file in [json!({}), role] {
        assert_eq!(manifest::changes(&read(&stored).unwrap(), &read(&cluster(file)).unwrap()), []);
    }
}

#[test]
fn one_failover_time_is_checked_against_the_defaults_of_the_others() {
    let with = |failover: Value| {
        let brokers = json!({ "replication": { "mode": "Controller" } });
        violations(&cluster(json!({ "controllers": { "failover": failover }, "brokers": brokers }))).len()
    };

    assert_eq!(with(json!({ "electionTimeout": "2600ms" })), 0);
    assert_eq!(with(json!({ "electionTimeout": "2500ms" })), 1);
    assert_eq!(with(json!({ "heartbeatInterval": "2s" })), 1);
}

#[test]
fn every_duration_may_have_days() {
    let with = |week: &str, day: &str| {
        cluster(json!({
            "archive": { "url": "s3://a/b", "window": week, "maxLag": day },
            "brokers": { "storage": { "fileReservedTime": week }, "scaleIn": { "drainTimeout": day } },
        }))
    };

    assert_eq!(violations(&with("7d", "1d")), []);
    let [days, hours] = [with("7d", "1d"), with("168h", "24h")].map(|cluster| read(&cluster).unwrap());
    assert_eq!(resolve(&days).brokers, resolve(&hours).brokers);
    assert_eq!(days.times(), hours.times());
}

#[test]
fn days_that_the_api_server_cannot_compare_are_rejected_by_the_operator() {
    let given = cluster(json!({ "archive": { "url": "s3://a/b", "interval": "1d" } }));

    assert_eq!(violations(&given), []);
    assert!(read(&given).unwrap_err().to_string().starts_with("spec.archive.interval: "));
}

#[test]
fn a_boolean_in_config_equals_its_text_unless_the_setting_takes_any_text() {
    let with = |config: Value| read(&cluster(json!({ "brokers": { "config": config } })));

    let quoted = with(json!({ "enablePropertyFilter": "false" })).unwrap();
    assert_eq!(with(json!({ "enablePropertyFilter": false })).unwrap(), quoted);
    assert!(with(json!({ "regionId": false })).unwrap_err().to_string().ends_with("put it in quotes"));
    assert!(with(json!({ "enablePropertyFiltr": true })).unwrap_err().to_string().contains("did you mean"));
}

#[test]
fn the_conditions_of_every_kind_are_a_map_by_type() {
    for definition in Kind::ALL.map(definition).into_iter().chain([crd::definition()]) {
        let conditions = &schema(definition)["properties"]["status"]["properties"]["conditions"];
        assert_eq!(conditions["x-kubernetes-list-map-keys"], json!(["type"]));
    }
}
