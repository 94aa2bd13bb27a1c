//! Reads the documents and Secrets of one manifest file. A file has a single author, so namespaces are ignored.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::ByteString;
use serde::Deserialize;
use serde_json::Value;

use super::{Documents, Kind, SecretData, read};
use crate::parse::{KIND, kind_of, values};
use crate::problem::{Problem, Problems, child};
use crate::validate::kubernetes::{NAME_FORM, is_name};

const SECRET: &str = "Secret";
const SECRET_FIELDS: [&str; 7] =
    ["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"];
/// Kubernetes' `ObjectMeta`, so that the output of `kubectl get secret -o yaml` can be used.
const SECRET_METADATA: [&str; 15] = [
    "annotations",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "labels",
    "managedFields",
    "name",
    "namespace",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Reads the documents of a file for a cluster that is already running; a `RocketMQCluster` in it is skipped.
///
/// # Errors
/// All problems of all documents.
pub fn load(text: &str) -> Result<Documents, Problems> {
    crate::spaces::explain(text, read_all)
}

fn read_all(text: &str) -> Result<Documents, Problems> {
    let mut values = values(text)?;
    values.retain(|value| value["kind"] != KIND);
    let first = values.iter().find_map(|value| value.pointer("/spec/clusterRef/name")?.as_str());
    let cluster = first.map(str::to_owned);
    collect(values, cluster.as_deref())
}

/// Reads documents that must all refer to the same cluster.
pub(crate) fn collect(values: Vec<Value>, cluster: Option<&str>) -> Result<Documents, Problems> {
    let (mut documents, mut all) = (Documents::default(), Vec::new());
    let (mut titles, mut declared) = (BTreeSet::new(), BTreeMap::new());
    for value in values {
        let name = value["metadata"]["name"].as_str().unwrap_or("without a name").to_owned();
        let title = format!("{} {name}", kind_of(&value));
        let mut problems = Vec::new();
        if !titles.insert(title.clone()) {
            problems.push(Problem::plain("", "appears twice in the file"));
        }
        match Kind::ALL.into_iter().find(|kind| value["kind"] == kind.as_str()) {
            Some(kind) => match read::check(kind, value) {
                Ok((document, found)) if found.0.is_empty() => {
                    let (entity, named) = (document.entity(), document.common.cluster_ref.name.as_str());
                    if let Some(cluster) = cluster.filter(|cluster| *cluster != named) {
                        let text = format!("must be {cluster}, the cluster of this file");
                        problems.push(Problem::with_value("spec.clusterRef.name", named, text));
                    }
                    if let Some(other) =
                        declared.insert(entity.clone(), title.clone()).filter(|other| *other != title)
                    {
                        problems.push(Problem::plain("", format!("{entity} is already declared by {other}")));
                    }
                    documents.declared.push(document);
                }
                Ok((_, found)) | Err(found) => problems.extend(found.0),
            },
            None if value["kind"] == SECRET => {
                _ = documents.secrets.insert(name, secret(&value, &mut problems))
            }
            None => {
                let kinds = Kind::ALL.map(Kind::as_str).join(", ");
                problems.push(Problem::plain("kind", format!("must be one of {KIND}, {kinds}, {SECRET}")));
            }
        }
        all.extend(problems.into_iter().map(|problem| match problem.path.as_str() {
            "" => Problem { path: title.clone(), ..problem },
            path => Problem { path: format!("{title}: {path}"), ..problem },
        }));
    }
    if all.is_empty() { Ok(documents) } else { Err(Problems(all)) }
}

/// Reads a Secret. Problems never quote its values.
fn secret(value: &Value, problems: &mut Vec<Problem>) -> SecretData {
    let mut reject = |path: &str, text: &str| problems.push(Problem::plain(path, text));
    if value["apiVersion"] != "v1" {
        reject("apiVersion", "must be v1");
    }
    if !value["metadata"]["name"].as_str().is_some_and(is_name) {
        reject("metadata.name", NAME_FORM);
    }
    for (field, _) in value.as_object().into_iter().flatten() {
        if !SECRET_FIELDS.contains(&field.as_str()) {
            reject(field, "unknown field; values go into stringData or data");
        }
    }
    let metadata = value["metadata"].as_object().into_iter().flatten();
    for (field, _) in metadata.filter(|(field, _)| !SECRET_METADATA.contains(&field.as_str())) {
        reject(&child("metadata", field), "unknown field; is a space missing after a colon?");
    }
    let mut data = SecretData::new();
    // As in Kubernetes, stringData wins.
    for field in ["data", "stringData"] {
        if !value[field].is_null() && !value[field].is_object() {
            reject(field, "must be a map of text to text");
        }
        for (key, given) in value[field].as_object().into_iter().flatten() {
            let text = match given.as_str() {
                _ if !is_key(key) => {
                    reject(
                        field,
                        "keys must be letters, digits, -, _ and dots; is a space missing after a colon?",
                    );
                    continue;
                }
                None => Err("must be text; put it in quotes"),
                Some(_) if field == "data" => {
                    decode(given).ok_or("must be text in base64; stringData takes plain text")
                }
                Some(text) => Ok(text.to_owned()),
            };
            match text {
                Ok(text) => _ = data.insert(key.clone(), text),
                Err(why) => reject(&child(field, key), why),
            }
        }
    }
    data
}

fn decode(base64: &Value) -> Option<String> {
    crate::encoding::decode(ByteString::deserialize(base64).ok()?.0).ok()
}

/// Returns whether `key` is a valid Secret key. Keys are used as file names.
fn is_key(key: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=253).contains(&key.len()) && key.bytes().all(allowed) && key != "." && !key.starts_with("..")
}
