//! Parses one document and validates it against its schema and the cross-field rules.

use std::sync::LazyLock;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::definition::{ONE_PASSWORD, PLACEMENT, UNREAD_QUEUES, spec_schema};
use super::policy::{check_action, check_resource, check_source, is_name_character};
use super::{Document, Kind, PlacementType, ROTATE, Spec, Status, TopicSpec, UserSpec};
use crate::api_versions::{API_VERSION, is_served};
use crate::problem::{Problem, Problems};
use crate::units::parse_duration;
use crate::validate::archive::{MAX_RETENTION_DAYS, check_hours};
use crate::validate::kubernetes::{NAME_FORM, is_name};
use crate::validate::schema;
use crate::{normalize, null_keys};

/// Name prefixes that are reserved for the brokers.
const RESERVED: [&str; 4] = ["%", "rmq_sys_", "RMQ_SYS_", "CID_RMQ_SYS_"];
/// A mounted Secret takes about this long to update.
const MIN_ROTATION_INTERVAL: Duration = Duration::from_secs(60);

static SCHEMAS: LazyLock<[Value; 3]> =
    LazyLock::new(|| Kind::ALL.map(|kind| schema::document_schema(spec_schema(kind))));

impl Document {
    /// Reads an object as the API server returns it. An invalid document is returned with `problem` set.
    ///
    /// # Errors
    /// The object cannot be deserialized at all.
    pub fn read(kind: Kind, object: &Value) -> Result<Document, Problems> {
        let metadata = &object["metadata"];
        let text = |field: &str| metadata[field].as_str().unwrap_or_default().to_owned();
        let read = |object: &Value| {
            let metadata = &object["metadata"];
            check(
                kind,
                json!({
                    "apiVersion": API_VERSION, "kind": kind.as_str(), "spec": object["spec"],
                    "metadata": { "name": metadata["name"], "annotations": { ROTATE: metadata["annotations"][ROTATE] } },
                }),
            )
        };
        let (document, mut problems) = read(object)?;
        let dropped =
            null_keys::dropped(object, |applied| read(applied).map_or_else(|all| all, |(_, all)| all));
        problems.add_unrelated(dropped);
        let problems: Vec<String> = problems.0.iter().map(ToString::to_string).collect();
        Ok(Document {
            namespace: text("namespace"),
            created: text("creationTimestamp"),
            generation: metadata["generation"].as_i64().unwrap_or(1),
            deleting: !metadata["deletionTimestamp"].is_null(),
            problem: (!problems.is_empty()).then(|| problems.join("; ")),
            status: Status::deserialize(&object["status"]).unwrap_or_default(),
            ..document
        })
    }
}

/// Parses a document as the user wrote it, and returns it with all of its problems.
pub(super) fn check(kind: Kind, mut written: Value) -> Result<(Document, Problems), Problems> {
    let mut problems = Problems::default();
    normalize::amounts(&SCHEMAS[kind as usize], &mut written);
    schema::check_value(&SCHEMAS[kind as usize], "", &mut written, &mut problems);
    for problem in &mut problems.0 {
        // Never quote the value: the user may have put the password itself there.
        if problem.path.starts_with("spec.password")
            || (kind == Kind::User && problem.text.starts_with(null_keys::UNKNOWN))
        {
            problem.value = None;
        }
        if problem.path == "spec" && problem.value.is_none() {
            problem.text = "required, for example { clusterRef: { name: dev } }".to_owned();
        }
    }
    let document = typed(kind, &written)
        .map_err(|error| Problems(vec![Problem::plain("", format!("read the custom resource: {error}"))]))?;
    let mut violations = Problems::default();
    if !is_served(&written["apiVersion"]) {
        violations.reject("apiVersion", &written["apiVersion"], format!("must be {API_VERSION}"));
    }
    check_names(&document, &mut violations);
    match &document.spec {
        Spec::Topic(topic) => check_topic(topic, &mut violations),
        Spec::Group(_) => {}
        Spec::User(user) => check_user(&document, user, &mut violations),
    }
    problems.add_unrelated(violations);
    Ok((document, problems.sorted()))
}

fn typed(kind: Kind, written: &Value) -> serde_json::Result<Document> {
    let (metadata, spec) = (&written["metadata"], &written["spec"]);
    Ok(Document {
        namespace: String::new(),
        name: Deserialize::deserialize(&metadata["name"])?,
        created: String::new(),
        generation: 1,
        deleting: false,
        rotate: metadata["annotations"][ROTATE].as_str().map(str::to_owned),
        common: Deserialize::deserialize(spec)?,
        spec: match kind {
            Kind::Topic => Spec::Topic(Deserialize::deserialize(spec)?),
            Kind::Group => Spec::Group(Deserialize::deserialize(spec)?),
            Kind::User => Spec::User(Deserialize::deserialize(spec)?),
        },
        problem: None,
        status: Status::default(),
    })
}

fn check_names(document: &Document, problems: &mut Problems) {
    let entity = document.entity();
    let field = format!("spec.{}Name", entity.kind.noun());
    if !is_name(&document.name) {
        return problems.reject(
            "metadata.name",
            &document.name,
            format!("{NAME_FORM}; {field} takes other names"),
        );
    }
    let name = entity.name.as_str();
    let why = match entity.kind {
        Kind::Topic | Kind::User if name.len() > 127 => "must have at most 127 characters",
        Kind::User if name.contains(|letter: char| letter == ':' || !letter.is_ascii_graphic()) => {
            "must be ASCII without spaces and colons"
        }
        Kind::User => return,
        _ if name.contains(['.', '/']) => {
            "must be letters, digits, %, |, - and _ (write % for each dot and %2F for each slash of a JMS name)"
        }
        _ if !name.chars().all(is_name_character) => "must be letters, digits, %, |, - and _",
        _ if RESERVED.iter().any(|prefix| name.starts_with(prefix)) => {
            "is reserved for the brokers; choose another"
        }
        _ => return,
    };
    if name == document.name {
        problems.reject("metadata.name", name, format!("{why}, unless {field} is set"))
    } else {
        problems.reject(&field, name, why)
    }
}

fn check_topic(topic: &TopicSpec, problems: &mut Problems) {
    if topic.write_queues > topic.read_queues {
        problems.reject("spec.writeQueues", topic.write_queues, UNREAD_QUEUES);
    }
    if (topic.placement.kind == PlacementType::Groups) == topic.placement.groups.is_empty() {
        problems.reject("spec.placement", &topic.placement, PLACEMENT);
    }
    if let Some(text) = topic.retention.as_deref().and_then(|period| check_hours(period, MAX_RETENTION_DAYS))
    {
        problems.reject("spec.retention", &topic.retention, text);
    }
}

fn check_user(document: &Document, user: &UserSpec, problems: &mut Problems) {
    let (password, written) = (&user.password, document.credentials_secret());
    if is_name(&document.name) && !is_name(&written) {
        problems.reject("metadata.name", &document.name, "is too long to name a Secret after it");
    }
    if let Some(secret) = &password.secret_ref {
        let path = "spec.password.secretRef.name";
        if password.generate.is_some() {
            problems.add("spec.password", ONE_PASSWORD);
        } else if !is_name(&secret.name) {
            problems.reject(path, &secret.name, NAME_FORM);
        } else if secret.name == written {
            problems.reject(path, written, "is the Secret that Gantry writes for this user; rename yours");
        }
    }
    if let Some(every) = password.generate.as_ref().and_then(|generate| generate.rotate_every.as_deref())
        && parse_duration(every) < parse_duration(&password.overlap).max(Some(MIN_ROTATION_INTERVAL))
    {
        let text = format!("must be at least 1m, and at least spec.password.overlap ({})", password.overlap);
        problems.reject("spec.password.generate.rotateEvery", every, &text);
    }
    for (index, policy) in user.policies.iter().enumerate() {
        let path = |field: &str| format!("spec.policies[{index}].{field}");
        let mut earlier = user.policies[..index].iter();
        if let Err(why) = check_resource(&policy.resource) {
            problems.reject(&path("resource"), &policy.resource, why);
        } else if earlier.any(|other| other.kind == policy.kind && other.resource == policy.resource) {
            problems.reject(
                &path("resource"),
                &policy.resource,
                "appears twice; RocketMQ keeps one policy per resource and type",
            );
        }
        if policy.actions.is_empty() {
            problems.reject(&path("actions"), json!([]), "needs at least one action, such as Pub or Sub");
        }
        for action in &policy.actions {
            if let Err(why) = check_action(&policy.resource, &format!("{action:?}")) {
                problems.reject(&path("actions"), action, why);
            }
        }
        for source in &policy.source_ips {
            if let Err(why) = check_source(source) {
                problems.reject(&path("sourceIPs"), source, why);
            }
        }
    }
}
