//! Converts a `plain_acl.yml` of RocketMQ's ACL 1.0 to `RocketMQUser` and `Secret` documents. Settings without an
//! equivalent are reported, and an invalid account is skipped.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};

use super::{Action, Kind, check_resource, read};
use crate::api_versions::API_VERSION;
use crate::parse::{one_line, to_yaml, values};

/// The minimum length of access keys and secret keys in ACL 1.0.
const MIN_KEY_LEN: usize = 7;
const FILE_KEYS: [&str; 3] = ["accounts", "globalWhiteRemoteAddresses", "dataVersion"];
const ACCOUNT_KEYS: [&str; 8] = [
    "accessKey",
    "secretKey",
    "whiteRemoteAddress",
    "admin",
    "defaultTopicPerm",
    "defaultGroupPerm",
    "topicPerms",
    "groupPerms",
];
const NO_WHITE_LIST: &str =
    "no address is exempt any more; give its clients a user with policies, and limit those with sourceIPs";

/// The result of converting a file.
#[derive(Default)]
pub struct Import {
    /// The documents, with passwords.
    pub yaml: String,
    /// The settings that were not converted, each with its remedy. Contains no passwords.
    pub findings: Vec<String>,
}

/// The structure of a `plain_acl.yml`. Typed parsing keeps a secret such as `00123456` a string.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct File {
    accounts: Option<Vec<Account>>,
    global_white_remote_addresses: Option<Vec<Option<String>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Account {
    access_key: Option<String>,
    secret_key: Option<String>,
    white_remote_address: Option<String>,
    admin: Option<bool>,
    default_topic_perm: Option<String>,
    default_group_perm: Option<String>,
    topic_perms: Option<Vec<String>>,
    group_perms: Option<Vec<String>>,
}

/// Converts a file to documents that refer to `cluster`.
///
/// # Errors
/// The text is not a `plain_acl.yml`.
pub fn import(text: &str, cluster: &str) -> Result<Import, String> {
    let tree = crate::spaces::explain(text, values)
        .map_err(|problems| problems.to_string())?
        .pop()
        .unwrap_or_default();
    if FILE_KEYS.iter().all(|key| tree.get(key).is_none()) {
        return Err(
            "it has neither accounts nor globalWhiteRemoteAddresses; expected a plain_acl.yml".to_owned()
        );
    }
    let file: File =
        serde_yaml::from_str(text).map_err(|error| format!("read YAML: {}", one_line(&error)))?;
    let mut import = Import { findings: unknown_keys(&tree, &FILE_KEYS), ..Import::default() };
    for address in file.global_white_remote_addresses.iter().flatten().flatten() {
        import.findings.push(format!("globalWhiteRemoteAddresses {address}: {NO_WHITE_LIST}"));
    }
    let (mut users, mut names) = (BTreeSet::new(), BTreeSet::new());
    for (index, account) in file.accounts.iter().flatten().enumerate() {
        let user = account.access_key.clone().unwrap_or_else(|| format!("number {}", index + 1));
        let mut errors = unknown_keys(&tree["accounts"][index], &ACCOUNT_KEYS);
        if !users.insert(user.clone()) {
            errors.push("named twice, and only the first entry counts".to_owned());
        }
        let documents = account.documents(&document_name(&user, &mut names), cluster, &mut errors);
        if errors.is_empty() {
            import.yaml.extend(documents.iter().map(|document| format!("---\n{}", to_yaml(document))));
            import.findings.extend(account.losses().iter().map(|loss| format!("account {user}: {loss}")));
        }
        import.findings.extend(errors.iter().map(|fault| format!("account {user} is left out: {fault}")));
    }
    Ok(import)
}

impl Account {
    fn documents(&self, name: &str, cluster: &str, errors: &mut Vec<String>) -> [Value; 2] {
        for (key, value) in [("accessKey", &self.access_key), ("secretKey", &self.secret_key)] {
            match value {
                None => errors.push(format!("it has no {key}")),
                Some(value) if value.chars().count() < MIN_KEY_LEN => {
                    errors.push(format!("{key} is too short; it needs {MIN_KEY_LEN} characters"));
                }
                Some(_) => {}
            }
        }
        let mut all =
            policies("Topic", self.default_topic_perm.as_deref(), self.topic_perms.as_deref(), errors);
        all.extend(policies(
            "Group",
            self.default_group_perm.as_deref(),
            self.group_perms.as_deref(),
            errors,
        ));
        let secret = format!("{name}-password");
        let user = json!({
            "apiVersion": API_VERSION, "kind": Kind::User.as_str(), "metadata": { "name": name },
            "spec": {
                "clusterRef": { "name": cluster }, "userName": self.access_key,
                "type": if self.admin == Some(true) { "Super" } else { "Normal" },
                "password": { "secretRef": { "name": secret } }, "policies": all,
            },
        });
        let (Ok((_, problems)) | Err(problems)) = read::check(Kind::User, user.clone());
        errors.extend(problems.0.iter().map(ToString::to_string));
        let data = json!({ "password": self.secret_key });
        [
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": secret }, "stringData": data }),
            user,
        ]
    }

    /// Returns warnings about settings of this account that have no equivalent in ACL 2.0.
    fn losses(&self) -> Vec<String> {
        let addresses = self.white_remote_address.iter().filter(|address| !address.trim().is_empty());
        let mut losses: Vec<String> =
            addresses.map(|address| format!("whiteRemoteAddress {address}: {NO_WHITE_LIST}")).collect();
        if self.admin == Some(true)
            && self.topic_perms.iter().chain(&self.group_perms).any(|list| !list.is_empty())
        {
            losses.push("the permissions of an administrator no longer limit it; to keep them, change its type to Normal".to_owned());
        }
        losses
    }
}

/// Converts an account's permissions on topics or on groups to policies.
fn policies(
    kind: &str,
    default: Option<&str>,
    named: Option<&[String]>,
    errors: &mut Vec<String>,
) -> Vec<Value> {
    const WORDS: &str = "DENY, PUB, SUB or PUB|SUB";
    let policy = |policy_type: &str, name: &str, allowed: &[Action]| {
        let (actions, effect) =
            if allowed.is_empty() { (&[Action::All][..], "Deny") } else { (allowed, "Allow") };
        json!({ "type": policy_type, "resource": format!("{kind}:{name}"), "actions": actions, "effect": effect })
    };
    let default = default.filter(|word| !word.trim().is_empty());
    let by_default = default.and_then(allowed);
    if let (Some(word), None) = (default, by_default) {
        errors.push(format!("default{kind}Perm {word}: must be {WORDS}"));
    }
    let mut policies = Vec::new();
    for line in named.unwrap_or_default() {
        let entry = line.split_once('=').and_then(|(name, word)| Some((name.trim(), allowed(word)?)));
        // A `*` matches nothing in ACL 1.0, but would be a wildcard in ACL 2.0.
        let is_plain = |name: &str| !name.contains('*') && check_resource(&format!("{kind}:{name}")).is_ok();
        let Some((name, actions)) = entry.filter(|(name, _)| is_plain(name)) else {
            errors.push(format!(
                "{}Perms {line}: must be a name without *, then =, then {WORDS}",
                kind.to_lowercase()
            ));
            continue;
        };
        policies.push(policy("Custom", name, actions));
        // In ACL 1.0 a named permission replaces the default. In 2.0 the default would add the missing actions, so deny
        // them.
        if !actions.is_empty()
            && by_default.unwrap_or_default().iter().any(|action| !actions.contains(action))
        {
            policies.push(policy("Default", name, &[]));
        }
    }
    policies.extend(by_default.map(|actions| policy("Default", "*", actions)));
    policies
}

fn allowed(word: &str) -> Option<&'static [Action]> {
    match word.trim() {
        "DENY" => Some(&[]),
        "PUB" => Some(&[Action::Pub]),
        "SUB" => Some(&[Action::Sub]),
        "PUB|SUB" | "SUB|PUB" => Some(&[Action::Pub, Action::Sub]),
        _ => None,
    }
}

fn unknown_keys(map: &Value, known: &[&str]) -> Vec<String> {
    let keys = map.as_object().into_iter().flatten().map(|(key, _)| key.as_str());
    keys.filter(|key| !known.contains(key))
        .map(|key| format!("unknown key {key}; allowed are {}", known.join(", ")))
        .collect()
}

/// Returns a valid Kubernetes name that no earlier account has taken.
fn document_name(user: &str, taken: &mut BTreeSet<String>) -> String {
    let plain = user.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let stem = Some(plain.trim_matches('-')).filter(|stem| !stem.is_empty()).unwrap_or("user");
    let (mut name, mut count) = (stem.to_owned(), 1);
    while !taken.insert(name.clone()) {
        count += 1;
        name = format!("{stem}-{count}");
    }
    name
}
