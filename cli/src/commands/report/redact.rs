//! Removes from Kubernetes objects what may be a credential. Gantry keeps its own in Secrets, but a manifest can put
//! one into a sidecar's environment or arguments, or into an annotation.

use manifest::may_have_credentials;
use planner::access::SERVERS;
use serde_json::{Value, json};

const REDACTED: &str = "REDACTED";
/// Parts of names whose values are replaced, in lower case and without separators.
const SENSITIVE: [&str; 10] = [
    "accesskey",
    "apikey",
    "authorization",
    "credential",
    "licensekey",
    "passwd",
    "password",
    "privatekey",
    "secret",
    "token",
];
/// Fields that are removed: bookkeeping, and copies of the object that would bypass the redaction.
const REMOVED: [&str; 2] = ["managedFields", manifest::LAST_APPLIED];

pub(super) fn redact(json: &mut Value) {
    match json {
        Value::Array(list) => list.iter_mut().for_each(redact),
        Value::Object(map) => {
            map.retain(|key, _| !REMOVED.contains(&key.as_str()));
            // Gantry's own containers get their credentials from files.
            let is_own = map
                .get("name")
                .is_some_and(|name| SERVERS.iter().chain(&["console", "operator"]).any(|own| name == own));
            for (key, value) in map {
                match (key.as_str(), value) {
                    ("env" | "httpHeaders", Value::Array(entries)) => {
                        let values = entries.iter_mut().filter_map(|entry| entry.get_mut("value"));
                        values.for_each(|value| *value = json!(REDACTED));
                    }
                    ("args" | "command", Value::Array(words)) if !is_own => *words = vec![json!(REDACTED)],
                    (key, Value::String(text)) if is_sensitive(key) => *text = REDACTED.to_owned(),
                    ("url" | "endpoint", Value::String(url)) if may_have_credentials(url) => {
                        *url = REDACTED.to_owned();
                    }
                    // Its digest follows an @.
                    ("imageID", _) => {}
                    (_, value) => redact(value),
                }
            }
        }
        // The last accepted manifest is stored as JSON in a string, and so are some annotations of other tools.
        Value::String(text) if text.starts_with(['{', '[']) => {
            if let Ok(mut inner) = serde_json::from_str::<Value>(text) {
                redact(&mut inner);
                *text = inner.to_string();
            }
        }
        Value::String(text) if has_password_in_url(text) || assigns_a_credential(text) => {
            *text = REDACTED.to_owned()
        }
        _ => {}
    }
}

fn is_sensitive(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['-', '_', '.'], "");
    name != "secretname" && SENSITIVE.iter().any(|part| name.contains(part))
}

/// Whether a text has something like `password=...`. The path of a file is not a credential.
fn assigns_a_credential(text: &str) -> bool {
    let names =
        text.rsplit('=').skip(1).filter_map(|before| before.rsplit([' ', '\n', '&', ',', ';']).next());
    names.filter(|name| !name.to_ascii_lowercase().ends_with("file")).any(is_sensitive)
}

fn has_password_in_url(text: &str) -> bool {
    text.split_whitespace().any(|word| word.contains("://") && may_have_credentials(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_removed_wherever_a_manifest_can_put_them() {
        let sidecar = json!({
            "name": "shipper",
            "env": [{ "name": "ANYTHING", "value": "hunter2" }, { "name": "POD", "valueFrom": { "fieldRef": {} } }],
            "command": ["sh", "-c", "ship --api-key hunter2"],
            "args": ["-u", "me:hunter2"],
        });
        let mut object = json!({
            "metadata": { "annotations": {
                manifest::LAST_APPLIED: "hunter2",
                "example.com/access-token": "hunter2",
                "example.com/options": "user=me password=hunter2",
                "example.com/sink": "amqp://me:hunter2@example.com",
                "example.com/bucket": "copy to s3://key:a/hunter2@backups",
                "example.com/archive": json!({ "url": "az://backups?sig=hunter2", "endpoint": "me:hunter2@minio" }).to_string(),
            } },
            "spec": { "containers": [sidecar, { "name": "console", "args": ["--password-file=/p"] }], "volumes": [{ "secret": { "secretName": "mq-access" } }] },
            "data": { "spec.json": json!({ "podTemplate": { "containers": [sidecar] } }).to_string() },
        });
        redact(&mut object);
        let text = object.to_string();
        assert!(!text.contains("hunter2"), "{text}");
        for kept in ["shipper", "ANYTHING", "fieldRef", "mq-access", "--password-file=/p"] {
            assert!(text.contains(kept), "{kept} is missing in {text}");
        }
    }
}
