//! Parses and validates manifests. YAML is read as kubectl reads it: strictly, into JSON's data model.

use serde_json::{Map, Value, json};

use crate::api_versions::{API_VERSION, is_served};
use crate::cluster::{CommonMetadata, NamespaceLimits, QuotaValues, RocketMQCluster};
use crate::crd;
use crate::documents::{self, Documents};
use crate::normalize;
use crate::null_keys;
use crate::problem::{Problem, Problems};
use crate::safe_defaults::{self, Existing, Field};
use crate::spaces;
use crate::validate::schema;
use crate::validate::{Validated, validate_existing};

/// The kind of the manifests understood here.
pub const KIND: &str = "RocketMQCluster";

/// The maximum number of YAML documents in a file.
const MAX_DOCUMENTS: usize = 20_000;

/// The contents of a manifest file: a cluster and its documents.
#[derive(Debug, Clone)]
pub struct Bundle {
    pub cluster: Validated,
    pub documents: Documents,
}

/// Reads a manifest file, which is YAML (or JSON) with exactly one `RocketMQCluster`, and runs every check that needs
/// no running system.
///
/// # Errors
/// All problems of the manifest, ordered by field.
pub fn load(text: &str) -> Result<Validated, Problems> {
    load_all(text).map(|bundle| bundle.cluster)
}

/// Reads a manifest file, including its topics, groups, users and Secrets.
///
/// # Errors
/// All problems of the cluster, then those of each other document.
pub fn load_all(text: &str) -> Result<Bundle, Problems> {
    spaces::explain(text, read_bundle)
}

fn read_bundle(text: &str) -> Result<Bundle, Problems> {
    let mut others = values(text)?;
    let cluster = take_cluster(&mut others)?;
    check_kind(&cluster)?;
    let documents = documents::file::collect(others, cluster["metadata"]["name"].as_str());
    match (validate_document(cluster, &Existing::default()), documents) {
        (Ok(cluster), Ok(documents)) => Ok(Bundle { cluster, documents }),
        (cluster, documents) => Err(Problems(
            cluster.err().into_iter().chain(documents.err()).flat_map(|found| found.0).collect(),
        )),
    }
}

/// Reads and validates a cluster as the API server returns it. Of the fields that only the server writes, the status
/// decides about the defaults, and the others are ignored.
///
/// # Errors
/// All problems of the manifest, ordered by field. No input causes a panic.
pub fn read(object: &Value) -> Result<Validated, Problems> {
    read_existing(object, &Existing::from_status(&object["status"]))
}

/// Reads a cluster as [`read`] does, for a caller that knows more about it than its status.
///
/// # Errors
/// All problems of the manifest, ordered by field. No input causes a panic.
pub fn read_existing(object: &Value, existing: &Existing) -> Result<Validated, Problems> {
    let metadata =
        ["name", "namespace", "labels", "annotations"].map(|field| (field, &object["metadata"][field]));
    let document = json!({
        "apiVersion": API_VERSION, "kind": KIND, "metadata": Map::from_iter(
            metadata.into_iter().map(|(field, value)| (field.to_owned(), value.clone())),
        ),
        "spec": object["spec"],
    });
    validate_document(document, existing)
}

impl Validated {
    /// Returns the cluster as JSON, without the defaults that depend on the version.
    pub fn as_written(&self) -> Value {
        let mut cluster = json!(self.cluster);

        // In reverse, so that `spec.tls` goes after the field within it.
        for field in self.omitted.iter().rev() {
            field.set(&mut cluster["spec"], Value::Null);
        }
        cluster
    }

    /// Resolves the omitted fields of a manifest from a file again, for a cluster that exists.
    ///
    /// # Errors
    /// The manifest contradicts the defaults of that cluster.
    pub fn for_existing(&self, existing: &Existing) -> Result<Validated, Problems> {
        let mut resolved = read_existing(&self.as_written(), existing)?;
        resolved.kubernetes_problems.clone_from(&self.kubernetes_problems);
        Ok(resolved)
    }

    /// Returns what `kubectl apply` of this manifest makes of a `stored` cluster. A value that 0.3 stored as a default
    /// stays, because kubectl removes only what an earlier file named.
    ///
    /// # Errors
    /// The manifest contradicts the values that stay.
    pub fn applied_to(&self, stored: &Value, existing: &Existing) -> Result<Validated, Problems> {
        let last_applied = stored["metadata"]["annotations"][null_keys::LAST_APPLIED].as_str();
        let last_applied: Value =
            last_applied.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();

        // kubectl replaces a list as a whole.
        let replaces_listeners = !last_applied["spec"]["listeners"].is_null();
        let stays = |field: &&Field| match field {
            Field::ListenerTls(_) => !replaces_listeners,
            _ => field.get(&last_applied["spec"]).is_none(),
        };

        let mut cluster = self.as_written();
        for field in self.omitted.iter().filter(stays) {
            if let Some(value) = field.get(&stored["spec"]).filter(|value| !value.is_object()) {
                field.set(&mut cluster["spec"], value.clone());
            }
        }
        read_existing(&cluster, existing)
    }
}

/// Returns the unknown keys that `kubectl apply` dropped from a cluster on its way to the API server.
pub fn dropped_keys(object: &Value) -> Problems {
    null_keys::dropped(object, |applied| read(applied).err().unwrap_or_default())
}

/// Reads only the fields that deletion needs, so that an error elsewhere in the spec cannot block the deletion of a
/// cluster.
///
/// # Errors
/// The name or `spec.deletion` is invalid and must be fixed by an administrator.
pub fn read_for_deletion(object: &Value) -> Result<Validated, Problems> {
    let storage = json!({ "storage": { "type": "EmptyDir" } });
    read(&json!({
        "metadata": object["metadata"],
        "spec": { "brokers": storage, "deletion": object["spec"]["deletion"] },
    }))
}

/// Reads only the default quotas and the namespace limits of a spec, so that an error elsewhere does not lift them.
/// Returns `None` if `acl` or `namespaceLimits` is invalid.
pub fn read_tenant_limits(spec: &Value) -> Option<(QuotaValues, NamespaceLimits)> {
    let spec = json!({
        "brokers": { "storage": { "type": "EmptyDir" } },
        "acl": spec["acl"], "namespaceLimits": spec["namespaceLimits"],
    });
    let spec = read(&json!({ "metadata": { "name": "limits" }, "spec": spec })).ok()?.cluster.spec;
    Some((spec.acl.default_quotas(), spec.namespace_limits.unwrap_or_default()))
}

/// Reads only `commonMetadata` of a spec. Returns `None` if it is absent or invalid.
pub fn read_common_metadata(spec: &Value) -> Option<CommonMetadata> {
    let given = spec.get("commonMetadata")?;
    let spec = json!({ "brokers": { "storage": { "type": "EmptyDir" } }, "commonMetadata": given });
    read(&json!({ "metadata": { "name": "metadata" }, "spec": spec })).ok()?.cluster.spec.common_metadata
}

fn validate_document(mut document: Value, existing: &Existing) -> Result<Validated, Problems> {
    let spec = &mut document["spec"];
    normalize::amounts(crd::spec_schema(), spec);
    normalize::config_values(spec);
    let mut problems = schema::check_and_repair(&mut document);
    let omitted = safe_defaults::fill(&mut document["spec"], existing);

    let validate = |cluster| validate_existing(cluster, existing.version.as_deref());
    match serde_json::from_value::<RocketMQCluster>(document).map(validate) {
        Ok(Ok(mut validated)) if problems.0.is_empty() => {
            validated.omitted = omitted;
            return Ok(validated);
        }
        Ok(validated) => problems.add_unrelated(validated.err().unwrap_or_default()),
        Err(error) => problems.add("", format!("read the manifest: {error}")),
    }
    Err(problems.sorted())
}

/// Writes plain data as YAML.
pub fn to_yaml(value: &Value) -> String {
    serde_yaml::to_string(value).expect("a JSON value always serializes to YAML")
}

/// Parses a file into its non-empty YAML documents.
pub(crate) fn values(text: &str) -> Result<Vec<Value>, Problems> {
    let options = serde_yaml::options! {
        // YAML 1.1, as kubectl: 0777 is octal, yes and on are booleans, a key given twice is an error.
        legacy_octal_numbers: true,
        strict_booleans: false,
        budget: serde_yaml::budget! { max_documents: MAX_DOCUMENTS, max_nodes: 40 * MAX_DOCUMENTS },
    };
    let documents: Vec<Value> = serde_yaml::from_multiple_with_options(text, options).map_err(|error| {
        let why = one_line(&error);
        let joined = why.contains("duplicate mapping key `apiVersion`");
        let hint = if joined { "; separate documents with a line ---" } else { "" };
        file_problem(format!("read YAML: {why}{hint}"))
    })?;
    Ok(documents.into_iter().filter(|document| !document.is_null()).collect())
}

fn take_cluster(documents: &mut Vec<Value>) -> Result<Value, Problems> {
    let clusters: Vec<usize> = (0..documents.len()).filter(|at| documents[*at]["kind"] == KIND).collect();
    if let [only] = clusters[..] {
        return Ok(documents.remove(only));
    }
    match documents.len() {
        0 => Err(file_problem(format!("the file holds no manifest; expected one {KIND} of {API_VERSION}"))),
        1 => Ok(documents.remove(0)),
        _ => {
            let mut kinds: Vec<String> = documents.iter().map(kind_of).collect();
            kinds.dedup();
            Err(file_problem(format!(
                "the file holds {} documents ({}); expected exactly one {KIND} of {API_VERSION}",
                documents.len(),
                kinds.join(", ")
            )))
        }
    }
}

fn check_kind(document: &Value) -> Result<(), Problems> {
    let Some(object) = document.as_object() else {
        return Err(file_problem(format!(
            "the file holds no map of fields; expected one {KIND} of {API_VERSION}"
        )));
    };
    // Further checks make no sense for another kind. Missing fields are reported by the schema check.
    let mut problems = Problems::default();
    let given = |field: &str| object.get(field).filter(|value| !value.is_null());
    if let Some(version) = given("apiVersion").filter(|version| !is_served(version)) {
        problems.reject("apiVersion", version, format!("must be {API_VERSION}"));
    }
    if let Some(kind) = given("kind").filter(|kind| *kind != KIND) {
        problems.reject("kind", kind, format!("must be {KIND}"));
    }
    if problems.0.is_empty() { Ok(()) } else { Err(problems) }
}

pub(crate) fn kind_of(document: &Value) -> String {
    document.get("kind").and_then(Value::as_str).unwrap_or("no kind").to_owned()
}

pub(crate) fn one_line(error: &serde_yaml::Error) -> String {
    error.render_with_options(serde_yaml::render_options! {
        formatter: &serde_yaml::UserMessageFormatter,
        snippets: serde_yaml::SnippetMode::Off,
    })
}

fn file_problem(text: String) -> Problems {
    Problems(vec![Problem::plain("", text)])
}
