//! Reconciles against an API server whose admission changes or rejects what is written.

use planner::labels::RESTART;

use super::*;

const SET: &str = "/apis/apps/v1/namespaces/ns/statefulsets/c-broker-0";

/// Changes every kind of child resource, as GKE Autopilot, registry mirrors and label policies do.
fn mutate(object: &mut Value) {
    if object["kind"] != manifest::KIND {
        object["metadata"]["labels"]["app.kubernetes.io/name"] = json!("policy");
    }
    if let Some(container) = object.pointer_mut("/spec/template/spec/containers/0") {
        container["image"] = json!("mirror.example.com/gantry:1");
    }
}

fn admit(fixture: &Fixture, admission: Option<fn(&mut Value)>) {
    fixture.server.lock().admission = admission;
}

async fn reconcile(fixture: &Fixture, key: &ClusterKey, times: usize) {
    for _ in 0..times {
        fixture.run_once(key).await;
        tokio::time::advance(Duration::from_secs(2)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn changes_by_admission_are_accepted_and_those_of_other_writers_are_reverted() {
    let fixture = new_fixture();
    admit(&fixture, Some(mutate));
    let mut spec = small_spec();
    (spec["proxy"], spec["tls"]) = (json!({ "enabled": true }), json!({}));
    let key = fixture.create_cluster("c", spec);
    fixture.settle(&key).await;
    let status = fixture.status("c");
    assert_eq!(status["observedGeneration"], 1);
    let changes = status["admissionChanges"].as_array().unwrap();
    let of_set = changes.iter().find(|change| change["object"] == "StatefulSet c-broker-0").unwrap();
    assert!(of_set["fields"].as_str().unwrap().contains("containers[broker].image"), "{of_set}");

    // A new leader takes the baseline from the status. Only the ConfigMap with the accepted manifest is not listed there.
    let before = fixture.writes().len();
    fixture.reconciler.states.lock().clear();
    fixture.settle(&key).await;
    let writes = fixture.writes().split_off(before);
    assert!(writes.iter().all(|write| write.ends_with("/c-accepted")), "{writes:?}");

    let mut edited = fixture.server.lock().objects[SET].clone();
    edited["spec"]["template"]["spec"]["containers"][0]["image"] = json!("by-hand");
    fixture.server.lock().put(SET, edited);
    let path = format!("{CLUSTERS}/c");
    let template = || fixture.server.lock().objects[SET]["spec"]["template"].clone();
    fixture.sync_caches();
    fixture.settle(&key).await;
    assert_eq!(template()["spec"]["containers"][0]["image"], "mirror.example.com/gantry:1");

    let mut cluster = fixture.server.lock().objects[&path].clone();
    cluster["metadata"]["annotations"][RESTART] = json!("now");
    fixture.server.lock().put(&path, cluster);
    fixture.sync_caches();
    fixture.settle(&key).await;
    assert_eq!(template()["metadata"]["annotations"][RESTART], "now");
}

#[tokio::test(start_paused = true)]
async fn a_change_that_the_cluster_cannot_work_with_is_reported_with_its_field() {
    let fixture = new_fixture();
    admit(
        &fixture,
        Some(|object| {
            object.pointer_mut("/spec/replicas").into_iter().for_each(|replicas| *replicas = json!(1))
        }),
    );
    let mut spec = small_spec();
    spec["nameServers"]["replicas"] = json!(2);
    let key = fixture.create_cluster("c", spec);
    fixture.settle(&key).await;
    let (reason, message) = fixture.condition("c", "Stuck");
    assert_eq!(reason, "WriteFailed");
    assert!(
        message.starts_with("StatefulSet c-namesrv: ") && message.contains(" spec.replicas,"),
        "{message}"
    );

    admit(&fixture, None);
    for admitted in fixture.reconciler.states.lock().get_mut(&key).unwrap().admitted.values_mut() {
        admitted.at -= Duration::from_secs(120);
    }
    fixture.settle(&key).await;
    let set = fixture.server.lock().objects[&SET.replace("broker-0", "namesrv")].clone();
    assert_eq!(set["spec"]["replicas"], 2);
}

#[tokio::test(start_paused = true)]
async fn a_write_that_keeps_being_rejected_is_reported_until_it_succeeds() {
    let fixture = new_fixture();
    let request = "POST /apis/apps/v1/namespaces/ns/statefulsets";
    fixture.server.lock().failures.insert(request.to_owned(), 422);
    let key = fixture.create_cluster("c", small_spec());
    reconcile(&fixture, &key, 10).await;
    let (reason, message) = fixture.condition("c", "Stuck");
    assert_eq!(reason, "WriteFailed");
    assert!(message.starts_with("create StatefulSet c-namesrv: rejected"), "{message}");
    fixture.server.lock().failures.clear();
    reconcile(&fixture, &key, 5).await;
    assert!(!fixture.status("c").to_string().contains("WriteFailed"), "{}", fixture.status("c"));
}
