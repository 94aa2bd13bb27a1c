//! Simulates the workloads. Creates a StatefulSet's pods and PVCs, immediately ready, and serves member status
//! according to the live settings.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use testkit::kubernetes::{Location, SharedServer, Store};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::idle::NAMESPACE;

/// Address allocation. All pods share one port, so a pod is identified by its loopback address.
struct Addresses {
    admin: u16,
    pods: Mutex<HashMap<IpAddr, String>>,
}

impl Addresses {
    fn of_pod(&self, pod: &str) -> IpAddr {
        let mut pods = self.pods.lock();
        let number = 1 + pods.len() as u32;
        let address = Ipv4Addr::from_bits(u32::from(Ipv4Addr::new(127, 1, 0, 0)) + number).into();
        pods.insert(address, pod.to_owned());
        address
    }
}

/// Runs every StatefulSet that is written to the store, and serves the admin port of its pods.
pub async fn start(store: &SharedServer) {
    let listener = TcpListener::bind("0.0.0.0:0").await.unwrap();
    let members =
        Arc::new(Addresses { admin: listener.local_addr().unwrap().port(), pods: Mutex::default() });
    tokio::spawn(serve_members(listener, store.clone(), members.clone()));
    store.lock().on_write = Some(Arc::new(move |store: &mut Store, path: &str| {
        if Location::parse(path).plural == "statefulsets" {
            run_set(store, path, &members);
        }
    }));
}

/// Returns the path of an object of the core API group.
fn core_path(plural: &str, name: &str) -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/{plural}/{name}")
}

/// Creates the missing pods and PVCs of a StatefulSet, and reports all replicas as ready.
fn run_set(store: &mut Store, key: &str, members: &Addresses) {
    let set = store.objects[key].clone();
    let replicas = set["spec"]["replicas"].as_u64().unwrap_or(0);
    for ordinal in 0..replicas {
        let name = format!("{}-{ordinal}", set["metadata"]["name"].as_str().unwrap());
        for template in set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten() {
            let claim = format!("{}-{name}", template["metadata"]["name"].as_str().unwrap());
            let object_key = core_path("persistentvolumeclaims", &claim);
            if !store.objects.contains_key(&object_key) {
                store.put(&object_key, claim_of(&set, template, &claim));
            }
        }
        let object_key = core_path("pods", &name);
        if !store.objects.contains_key(&object_key) {
            let address = members.of_pod(&name);
            let pod = pod_of(&set, &name, ordinal, address, members.admin);
            store.put(&object_key, pod);
        }
    }
    let status = json!({
        "observedGeneration": set["metadata"]["generation"], "replicas": replicas, "readyReplicas": replicas,
        "availableReplicas": replicas, "currentReplicas": replicas, "updatedReplicas": replicas,
        "currentRevision": "1", "updateRevision": "1",
    });
    if set["status"] != status {
        let mut set = set;
        set["status"] = status;
        store.put(key, set);
    }
}

fn claim_of(set: &Value, template: &Value, name: &str) -> Value {
    let mut claim = template.clone();
    claim["metadata"]["name"] = json!(name);
    claim["metadata"]["namespace"] = json!(NAMESPACE);
    for (label, value) in set["spec"]["selector"]["matchLabels"].as_object().unwrap() {
        claim["metadata"]["labels"][label] = value.clone();
    }
    let size = claim["spec"]["resources"]["requests"]["storage"].clone();
    claim["status"] = json!({ "phase": "Bound", "capacity": { "storage": size } });
    claim
}

fn pod_of(set: &Value, name: &str, ordinal: u64, address: IpAddr, admin: u16) -> Value {
    let template = &set["spec"]["template"];
    let mut pod = json!({ "metadata": template["metadata"], "spec": template["spec"] });
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["namespace"] = json!(NAMESPACE);
    pod["metadata"]["labels"]["apps.kubernetes.io/pod-index"] = json!(ordinal.to_string());
    pod["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = json!(name);
    pod["spec"]["nodeName"] = json!("node-1");
    for port in pod["spec"]["containers"][0]["ports"].as_array_mut().unwrap() {
        if port["name"] == "admin" {
            port["containerPort"] = json!(admin);
        }
    }
    let since = k8s_openapi::jiff::Timestamp::now().to_string();
    pod["status"] = json!({
        "phase": "Running", "podIP": address, "hostIP": "192.168.0.7",
        "conditions": [{ "type": "Ready", "status": "True", "lastTransitionTime": since }],
        "containerStatuses": [],
    });
    pod
}

/// Serves the admin port of all members.
async fn serve_members(listener: TcpListener, store: SharedServer, members: Arc<Addresses>) {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let pod = members.pods.lock()[&stream.local_addr().unwrap().ip()].clone();
        tokio::spawn(serve_connection(stream, store.clone(), pod));
    }
}

async fn serve_connection(mut stream: TcpStream, store: SharedServer, pod: String) {
    let (mut request, mut buffer) = (Vec::new(), [0; 4096]);
    while let Ok(read @ 1..) = stream.read(&mut buffer).await {
        request.extend_from_slice(&buffer[..read]);
        while let Some(length) = request_length(&request) {
            let is_get = request.starts_with(b"GET ");
            request.drain(..length);
            let body = if is_get { status(&store, &pod).to_string() } else { String::new() };
            let text = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            if stream.write_all(text.as_bytes()).await.is_err() {
                return;
            }
        }
    }
}

/// Returns the length of the first request, if it is complete.
fn request_length(bytes: &[u8]) -> Option<usize> {
    let text = String::from_utf8_lossy(bytes);
    let head = text.find("\r\n\r\n")?;
    let body = text[..head].to_ascii_lowercase();
    let body = body.split("content-length: ").nth(1).and_then(|rest| rest.lines().next());
    let length = head + 4 + body.map_or(0, |length| length.parse().unwrap());
    (bytes.len() >= length).then_some(length)
}

/// Returns the status of a broker that has applied its group's live settings.
fn status(store: &SharedServer, pod: &str) -> Value {
    let (set, ordinal) = pod.rsplit_once('-').unwrap();
    let ordinal: i64 = ordinal.parse().unwrap();
    let (live, uid) = {
        let store = store.lock();
        let name = format!("{set}-live");
        let live = store.objects.get(&core_path("configmaps", &name)).cloned();
        (live, store.objects[&core_path("pods", pod)]["metadata"]["uid"].clone())
    };
    let file = live.as_ref().map(|live| live["data"][format!("{pod}.properties")].clone());
    let text = file.as_ref().and_then(Value::as_str).unwrap_or_default();
    let number = |key: &str| {
        let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        value.and_then(|value| value.parse::<u64>().ok()).unwrap_or(0)
    };
    json!({
        "version": "0.3.0", "role": if ordinal == 0 { "Master" } else { "Slave" }, "brokerName": set,
        "brokerId": ordinal, "storeId": uid, "state": "Ok", "ready": true, "reason": "", "logBegin": 0, "logEnd": 0,
        "masterEnd": 0, "lagBytes": 0, "lagMillis": 0, "inSync": true, "configRevision": number("configRevision"),
        "configHash": "0", "permission": number("brokerPermission"), "diskUsedPercent": 12,
        "hasOrderedTopics": false,
    })
}
