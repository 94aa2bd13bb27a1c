//! API server reads and writes of the document reconciler. Objects created here must not have the cluster's label, or
//! the planner would delete them as obsolete child resources.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use kube::{Api, Client};
use manifest::documents::{Document, SecretData, Status};
use planner::documents::{Claims, OWNERS, Plan, SecretChange, record_name};
use planner::facts::ClusterFacts;
use planner::object::Kind;
use serde_json::{Value, json};

use super::shelves::{Cached, FINALIZER, Shelves, shelf_key};
use crate::api::{self, REQUEST_TIMEOUT};
use crate::caches::{ClusterKey, Entry};
use crate::failure::Failure;
use crate::leader::Leads;

const CLAIMS: &str = "claims";
/// A ConfigMap is limited to 1 MiB. Above this size the owners, which are only informational, are dropped in favor of
/// the claims.
const LARGEST_RECORD: usize = 1_000_000;

pub(super) struct Objects<'a> {
    pub client: &'a Client,
    pub leads: &'a Leads,
    pub shelves: &'a Shelves,
}

/// A cluster's ConfigMap of claims and owners, or JSON null if it does not exist.
pub(super) struct Record(Value);

impl Record {
    pub fn claims(&self) -> Claims {
        Claims::read(self.0["data"][CLAIMS].as_str().unwrap_or_default())
    }
}

/// The API and name of one object.
struct Place {
    api: Api<DynamicObject>,
    resource: ApiResource,
    name: String,
    /// Identifies the object in error messages.
    title: String,
}

impl Objects<'_> {
    pub fn may_write(&self) -> Result<(), Failure> {
        if self.leads.now() { Ok(()) } else { Err(Failure::NotLeading) }
    }

    /// Returns the labels of a namespace, if it exists.
    pub async fn labels(&self, namespace: &str) -> Result<Option<BTreeMap<String, String>>, Failure> {
        let found = self.get(self.place(api::namespaces(), None, namespace)).await?;
        Ok(found.map(|found| found.metadata.labels.unwrap_or_default()))
    }

    pub async fn secret(&self, namespace: &str, name: &str) -> Result<Option<SecretData>, Failure> {
        let found = self.get(self.place(api::resource(Kind::Secret), Some(namespace), name)).await?;
        Ok(found.map(|secret| members::Secret::of_json(&json!(secret)).data))
    }

    pub async fn record(&self, cluster: &ClusterKey) -> Result<Record, Failure> {
        Ok(Record(json!(self.get(self.record_place(&cluster.namespace, &cluster.name)).await?)))
    }

    /// Stores the claims and owners. Fails if the ConfigMap has changed since it was read.
    pub async fn keep_record(
        &self,
        cluster: &ClusterFacts,
        Record(found): &Record,
        plan: &Plan,
    ) -> Result<(), Failure> {
        let (claims, owners) = (plan.claims.to_string(), plan.owners.to_string());
        let owners = if claims.len() + owners.len() <= LARGEST_RECORD { &owners } else { "{}" };
        if found["data"][CLAIMS] == claims && found["data"][OWNERS] == owners {
            return Ok(());
        }
        let (place, data) =
            (self.record_place(&cluster.namespace, &cluster.name), json!({ CLAIMS: claims, OWNERS: owners }));
        if found.is_null() {
            let owner = json!({ "apiVersion": manifest::API_VERSION, "kind": manifest::KIND, "name": cluster.name, "uid": cluster.uid });
            return self
                .create(&place, json!({ "metadata": { "ownerReferences": [owner] }, "data": data }))
                .await;
        }
        let version = &found["metadata"]["resourceVersion"];
        self.merge(&place, json!({ "metadata": { "resourceVersion": version }, "data": data }))
            .await
            .map(drop)
    }

    /// Writes or deletes a user's credentials Secret. The Secret has no owner reference, because with
    /// `reclaimPolicy: Retain` the user and its applications outlive the document.
    pub async fn change_secret(
        &self,
        user: &Document,
        found: Option<&SecretData>,
        change: SecretChange,
    ) -> Result<(), Failure> {
        let place =
            self.place(api::resource(Kind::Secret), Some(&user.namespace), &user.credentials_secret());
        let SecretChange::Write(wanted) = change else {
            return self
                .write(&place, place.api.delete(&place.name, &DeleteParams::default()))
                .await
                .map(drop);
        };
        let mut data = json!({});
        found.into_iter().flatten().for_each(|(key, _)| data[key] = Value::Null);
        wanted.into_iter().for_each(|(key, text)| data[key] = json!(ByteString(text.into_bytes())));
        match found {
            None => self.create(&place, json!({ "data": data })).await,
            Some(_) => self.merge(&place, json!({ "data": data })).await.map(drop),
        }
    }

    /// Adds or removes the finalizer, and returns the document's resulting resource version.
    pub async fn hold(&self, cached: &Cached, holds: bool) -> Result<String, Failure> {
        let (seen, version) = (&cached.facts, &cached.resource_version);
        if seen.is_held() == holds {
            return Ok(version.clone());
        }
        let mut finalizers = seen.finalizers.clone();
        finalizers.retain(|finalizer| finalizer != FINALIZER);
        finalizers.extend(holds.then(|| FINALIZER.to_owned()));
        let patch = json!({ "metadata": { "resourceVersion": version, "finalizers": finalizers } });
        let written = self.merge(&self.place_of(&seen.document), patch).await?;
        let version = written.metadata.resource_version.clone().unwrap_or_default();
        if !seen.document.deleting {
            self.remember(&seen.document, written);
        }
        Ok(version)
    }

    pub async fn write_status(
        &self,
        document: &Document,
        version: &str,
        status: &Status,
    ) -> Result<(), Failure> {
        let place = self.place_of(document);
        let object = place.object(json!({ "metadata": { "resourceVersion": version }, "status": status }))?;
        let written = self
            .write(&place, place.api.replace_status(&place.name, &PostParams::default(), &object))
            .await?;
        self.remember(document, written);
        Ok(())
    }

    /// Caches a written document, because the next reconcile may start before the watch event arrives.
    fn remember(&self, document: &Document, written: DynamicObject) {
        if let (Some(key), Ok(entry)) = (shelf_key(&written), Entry::read(written)) {
            self.shelves.of_kind(document.entity().kind).put(&key, &document.name, entry);
        }
    }

    fn place(&self, resource: ApiResource, namespace: Option<&str>, name: &str) -> Place {
        let within = namespace.map(|namespace| format!("{namespace}/")).unwrap_or_default();
        let title = format!("{} {within}{name}", resource.kind);
        Place { api: api::objects(self.client, &resource, namespace), resource, name: name.to_owned(), title }
    }

    fn place_of(&self, document: &Document) -> Place {
        self.place(api::documents(document.entity().kind), Some(&document.namespace), &document.name)
    }

    fn record_place(&self, namespace: &str, cluster: &str) -> Place {
        self.place(api::resource(Kind::ConfigMap), Some(namespace), &record_name(cluster))
    }

    async fn get(&self, place: Place) -> Result<Option<DynamicObject>, Failure> {
        Failure::within(REQUEST_TIMEOUT, &format!("read {}", place.title), place.api.get_opt(&place.name))
            .await
    }

    async fn create(&self, place: &Place, fields: Value) -> Result<(), Failure> {
        self.write(place, place.api.create(&PostParams::default(), &place.object(fields)?)).await.map(drop)
    }

    async fn merge(&self, place: &Place, patch: Value) -> Result<DynamicObject, Failure> {
        self.write(place, place.api.patch(&place.name, &PatchParams::default(), &Patch::Merge(patch))).await
    }

    /// Sends a write if this pod is the leader. The future is boxed because a reconcile holds one for each of thousands
    /// of documents, and few of them write.
    fn write<T>(
        &self,
        place: &Place,
        request: impl Future<Output = kube::Result<T>>,
    ) -> impl Future<Output = Result<T, Failure>> {
        Box::pin(async move {
            self.may_write()?;
            Failure::within(REQUEST_TIMEOUT, &format!("write {}", place.title), request).await
        })
    }
}

impl Place {
    fn object(&self, mut fields: Value) -> Result<DynamicObject, Failure> {
        fields["metadata"]["name"] = json!(self.name);
        let object =
            serde_json::from_value(fields).map_err(|error| Failure::Unreadable(error.to_string()))?;
        Ok(api::typed(object, &self.resource))
    }
}
