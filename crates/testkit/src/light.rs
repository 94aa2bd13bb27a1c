//! The light configuration of tests that are not about the defaults: a fixed master, no synchronous flush, no users and
//! no TLS. A value that a test names stays.

use serde_json::{Value, json};

/// Returns a manifest file with the light values in the fields that its cluster omits. A file that is no valid YAML
/// stays as it is, for the tests of errors.
pub fn manifest(text: &str) -> String {
    edit_spec(text, complete)
}

/// Returns a manifest that needs no users and no TLS unless it names them. An example keeps the durability that it shows.
pub fn open_manifest(text: &str) -> String {
    edit_spec(text, open)
}

/// Puts the light values into the fields that a spec omits.
pub fn complete(spec: &mut Value) {
    let brokers = &mut spec["brokers"];
    or_insert(&mut brokers["replicasPerGroup"], json!(2));
    or_insert(&mut brokers["replication"]["mode"], json!("Async"));
    or_insert(&mut brokers["flush"]["mode"], json!("Async"));

    if brokers.pointer("/config/cleanFileForciblyEnable").is_none() {
        or_insert(&mut brokers["storage"]["whenFull"], json!("DeleteOldest"));
    }
    open(spec);
}

/// Returns the settings of a broker that acknowledges without a flush and creates a topic on its first send, followed by
/// `settings`, which override them.
pub fn broker<'a>(settings: impl IntoIterator<Item = &'a (&'a str, &'a str)>) -> Vec<(String, String)> {
    let light = [("flushDiskType", "ASYNC_FLUSH"), ("autoCreateTopicEnable", "true")];
    let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    light.iter().map(owned).chain(settings.into_iter().map(owned)).collect()
}

/// Returns the only listener of a cluster, without TLS. A patch replaces the whole list, so it has to name the mode again.
pub fn listeners(kind: &str) -> Value {
    json!([{ "name": "internal", "type": kind, "port": 10911, "tls": { "mode": "Disabled" } }])
}

fn open(spec: &mut Value) {
    or_insert(&mut spec["acl"]["enabled"], json!(false));
    or_insert(&mut spec["tls"]["internal"], json!("Disabled"));
    or_insert(&mut spec["listeners"], listeners("PodService"));

    for listener in spec["listeners"].as_array_mut().expect("the listeners are a list") {
        or_insert(&mut listener["tls"]["mode"], json!("Disabled"));
    }
}

fn or_insert(field: &mut Value, value: Value) {
    if field.is_null() {
        *field = value;
    }
}

fn edit_spec(text: &str, edit: fn(&mut Value)) -> String {
    let Ok(mut documents) = serde_yaml::from_multiple::<Value>(text) else { return text.to_owned() };

    for document in documents.iter_mut().filter(|document| document["kind"] == "RocketMQCluster") {
        // The defaults of 0.x are light already, and naming `tls` would add certificates to the released data.
        if !document["spec"]["version"].as_str().is_some_and(|version| version.starts_with("0.")) {
            edit(&mut document["spec"]);
        }
    }

    let texts = documents.iter().map(|document| serde_yaml::to_string(document).expect("JSON is valid YAML"));
    Vec::from_iter(texts).join("---\n")
}
