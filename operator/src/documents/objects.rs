//! API server reads and writes of the document reconciler. Objects created here must not have the cluster's label, or
//! the planner would delete them as obsolete child resources.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use manifest::cluster::CommonMetadata;
use manifest::documents::{Document, SecretData, Status};
use planner::add_common_metadata;
use planner::documents::{Claims, OWNERS, Plan, SecretChange, record_name};
use planner::object::Kind;
use planner::observed::ObservedCluster;
use serde_json::{Value, json};

use super::caches::{DocumentCaches, DocumentEntry, FINALIZER, cache_key};
use crate::api::{self};
use crate::apply::{Executor, to_dynamic_object};
use crate::caches::{ClusterKey, Entry};
use crate::failure::Failure;

const CLAIMS: &str = "claims";
/// A ConfigMap is limited to 1 MiB. Above this size the owners, which are only informational, are dropped in favor of
/// the claims.
const MAX_RECORD_BYTES: usize = 1_000_000;

pub(super) struct Objects<'a> {
    pub executor: &'a Executor,
    pub caches: &'a DocumentCaches,
}

/// A cluster's ConfigMap of claims and owners, or JSON null if it does not exist.
pub(super) struct Record(Value);

impl Record {
    pub fn claims(&self) -> Claims {
        Claims::read(self.0["data"][CLAIMS].as_str().unwrap_or_default())
    }
}

/// The API and name of one object.
struct ObjectHandle {
    api: Api<DynamicObject>,
    resource: ApiResource,
    name: String,
    /// Identifies the object in error messages.
    title: String,
}

impl Objects<'_> {
    /// Returns the labels of a namespace, if it exists.
    pub async fn labels(&self, namespace: &str) -> Result<Option<BTreeMap<String, String>>, Failure> {
        let existing = self.get(self.handle(api::namespaces(), None, namespace)).await?;
        Ok(existing.map(|existing| existing.metadata.labels.unwrap_or_default()))
    }

    pub async fn secret(&self, namespace: &str, name: &str) -> Result<Option<SecretData>, Failure> {
        let existing = self.get(self.handle(api::resource(Kind::Secret), Some(namespace), name)).await?;
        Ok(existing.map(|secret| members::Secret::from_json(&json!(secret)).data))
    }

    pub async fn record(&self, cluster: &ClusterKey) -> Result<Record, Failure> {
        Ok(Record(json!(self.get(self.record_handle(&cluster.namespace, &cluster.name)).await?)))
    }

    /// Stores the claims and owners. Fails if the ConfigMap has changed since it was read.
    pub async fn write_record(
        &self,
        cluster: &ObservedCluster,
        Record(existing): &Record,
        plan: &Plan,
        common: Option<&CommonMetadata>,
    ) -> Result<(), Failure> {
        let claims = plan.claims.to_string();
        let owners = plan.owners.to_string();
        let owners = if claims.len() + owners.len() <= MAX_RECORD_BYTES { &owners } else { "{}" };
        let owner = json!({ "apiVersion": manifest::API_VERSION, "kind": manifest::KIND, "name": cluster.name, "uid": cluster.uid });
        let mut wanted =
            json!({ "metadata": { "ownerReferences": [owner] }, "data": { CLAIMS: claims, OWNERS: owners } });
        add_common_metadata(&mut wanted, common);

        let handle = self.record_handle(&cluster.namespace, &cluster.name);
        if existing.is_null() {
            return self.create(&handle, wanted).await;
        }

        // A restore from a backup removes the owner reference.
        let metadata = &existing["metadata"];
        let is_owned = metadata["ownerReferences"]
            .as_array()
            .is_some_and(|owners| owners.iter().any(|owner| owner["uid"] == cluster.uid));
        if is_owned && [CLAIMS, OWNERS].iter().all(|key| existing["data"][key] == wanted["data"][key]) {
            return Ok(());
        }

        wanted["metadata"]["resourceVersion"] = metadata["resourceVersion"].clone();
        self.merge(&handle, wanted).await.map(drop)
    }

    /// Writes or deletes a user's credentials Secret. The Secret has no owner reference, because with
    /// `reclaimPolicy: Retain` the user and its applications outlive the document.
    pub async fn change_secret(
        &self,
        user: &Document,
        existing: Option<&SecretData>,
        change: SecretChange,
        common: Option<&CommonMetadata>,
    ) -> Result<(), Failure> {
        let handle =
            self.handle(api::resource(Kind::Secret), Some(&user.namespace), &user.credentials_secret());
        let SecretChange::Write(wanted) = change else {
            return self
                .write(&handle, handle.api.delete(&handle.name, &DeleteParams::default()))
                .await
                .map(drop);
        };

        let mut data = json!({});
        existing.into_iter().flatten().for_each(|(key, _)| data[key] = Value::Null);
        wanted.into_iter().for_each(|(key, text)| data[key] = json!(ByteString(text.into_bytes())));
        let mut secret = json!({ "data": data });
        add_common_metadata(&mut secret, common);

        match existing {
            None => self.create(&handle, secret).await,
            Some(_) => self.merge(&handle, secret).await.map(drop),
        }
    }

    /// Adds or removes the finalizer, and returns the document's resulting resource version.
    pub async fn set_finalizer(&self, cached: &DocumentEntry, present: bool) -> Result<String, Failure> {
        let current = &cached.value;
        let version = &cached.resource_version;
        if current.has_finalizer() == present {
            return Ok(version.clone());
        }

        let mut finalizers = current.finalizers.clone();
        finalizers.retain(|finalizer| finalizer != FINALIZER);
        finalizers.extend(present.then(|| FINALIZER.to_owned()));
        let patch = json!({ "metadata": { "resourceVersion": version, "finalizers": finalizers } });
        let written = self.merge(&self.document_handle(&current.document), patch).await?;

        let version = written.metadata.resource_version.clone().unwrap_or_default();
        if !current.document.deleting {
            self.cache_written(&current.document, written);
        }
        Ok(version)
    }

    pub async fn write_status(
        &self,
        document: &Document,
        version: &str,
        status: &Status,
    ) -> Result<(), Failure> {
        let handle = self.document_handle(document);
        let object =
            handle.object(json!({ "metadata": { "resourceVersion": version }, "status": status }))?;
        let written = self
            .write(&handle, handle.api.replace_status(&handle.name, &PostParams::default(), &object))
            .await?;
        self.cache_written(document, written);
        Ok(())
    }

    /// Caches a written document, because the next reconcile may start before the watch event arrives.
    fn cache_written(&self, document: &Document, written: DynamicObject) {
        if let Some(key) = cache_key(&written)
            && let Ok(entry) = Entry::read(written)
        {
            self.caches.of_kind(document.entity().kind).put(&key, &document.name, entry);
        }
    }

    fn handle(&self, resource: ApiResource, namespace: Option<&str>, name: &str) -> ObjectHandle {
        let within = namespace.map(|namespace| format!("{namespace}/")).unwrap_or_default();
        let title = format!("{} {within}{name}", resource.kind);
        ObjectHandle {
            api: api::objects(&self.executor.client, &resource, namespace),
            resource,
            name: name.to_owned(),
            title,
        }
    }

    fn document_handle(&self, document: &Document) -> ObjectHandle {
        self.handle(api::documents(document.entity().kind), Some(&document.namespace), &document.name)
    }

    fn record_handle(&self, namespace: &str, cluster: &str) -> ObjectHandle {
        self.handle(api::resource(Kind::ConfigMap), Some(namespace), &record_name(cluster))
    }

    async fn get(&self, handle: ObjectHandle) -> Result<Option<DynamicObject>, Failure> {
        Failure::read(&format!("read {}", handle.title), handle.api.get_opt(&handle.name)).await
    }

    async fn create(&self, handle: &ObjectHandle, fields: Value) -> Result<(), Failure> {
        self.write(handle, handle.api.create(&PostParams::default(), &handle.object(fields)?)).await.map(drop)
    }

    async fn merge(&self, handle: &ObjectHandle, patch: Value) -> Result<DynamicObject, Failure> {
        self.write(handle, handle.api.patch(&handle.name, &PatchParams::default(), &Patch::Merge(patch)))
            .await
    }

    /// Sends a write if this pod is the leader. The future is boxed because a reconcile holds one for each of thousands
    /// of documents, and few of them write.
    fn write<T>(
        &self,
        handle: &ObjectHandle,
        request: impl Future<Output = kube::Result<T>>,
    ) -> impl Future<Output = Result<T, Failure>> {
        Box::pin(async move {
            self.executor.ensure_leader()?;
            Failure::write(&format!("write {}", handle.title), request).await
        })
    }
}

impl ObjectHandle {
    fn object(&self, mut fields: Value) -> Result<DynamicObject, Failure> {
        fields["metadata"]["name"] = json!(self.name);
        Ok(api::typed(to_dynamic_object(fields)?, &self.resource))
    }
}
