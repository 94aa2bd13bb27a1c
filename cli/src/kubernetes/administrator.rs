//! Reads the credentials of a cluster's generated administrator, so that Kubernetes RBAC decides who administers it.

use client::{ClientOptions, Credentials};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use members::Caller;
use planner::access::users::{ADMINISTRATOR, PASSWORD};
use planner::labels::CLUSTER;
use planner::names::Names;
use serde_json::{Value, json};

use super::Kubernetes;
use crate::{credentials, output};

/// Returns the name of the Secret with the generated administrator, unless the cluster's manifest rules one out.
pub fn secret_name(cluster: &Value) -> Option<String> {
    let acl = &cluster["spec"]["acl"];
    let is_generated = acl["enabled"] != false && acl["superUserSecretRef"].is_null();
    Some(ADMINISTRATOR.secret(cluster["metadata"]["name"].as_str().filter(|_| is_generated)?))
}

/// Adds the generated administrator and the members' certificate, unless the command has its own user or TLS settings.
pub async fn log_in(kubernetes: &Kubernetes, name: &str, cluster: &Value, options: &mut ClientOptions) {
    let user = match secret_name(cluster).filter(|_| options.signer.get().is_none()) {
        Some(secret) => read_user(kubernetes, name, &secret).await,
        None => None,
    };

    // Controllers accept only the members' certificate, regardless of the user that signs the request.
    let has_controllers = cluster["status"]["controllers"].is_object();
    if user.is_none() && !has_controllers {
        return;
    }

    // Most commands do not call controllers, so the certificate is optional.
    let names = Names { cluster: name.to_owned(), namespace: String::new(), domain: String::new() };
    let access = read(kubernetes, name, &names.access_secret()).await.ok().flatten().unwrap_or_default();
    credentials::fill(options, user, Caller::from_secret(&access).options().tls);
}

/// Returns the generated administrator. If its Secret cannot be read, the command says so and continues without a user,
/// because name servers need none.
async fn read_user(kubernetes: &Kubernetes, cluster: &str, secret: &str) -> Option<Credentials> {
    let found = read(kubernetes, cluster, secret).await;
    let found = found.map_err(|error| output::note(&describe_error(secret, &kubernetes.namespace, &error)));

    let password = found.ok()??.data.remove(PASSWORD)?;
    Some(Credentials::new(ADMINISTRATOR.name, password.trim()))
}

/// Reads a Secret. Another application's Secret of that name counts as missing.
async fn read(kubernetes: &Kubernetes, cluster: &str, name: &str) -> kube::Result<Option<members::Secret>> {
    let secrets: Api<Secret> = Api::namespaced(kubernetes.client.clone(), &kubernetes.namespace);
    let found = json!(secrets.get_opt(name).await?);
    Ok((found["metadata"]["labels"][CLUSTER] == cluster).then(|| members::Secret::from_json(&found)))
}

fn describe_error(secret: &str, namespace: &str, error: &kube::Error) -> String {
    let cause = match error {
        kube::Error::Api(status) if [401, 403].contains(&status.code) => {
            "the user of this kubeconfig needs permission to get it".to_owned()
        }
        error => error.to_string(),
    };
    format!(
        "gantry: read the administrator's password in Secret {secret} in namespace {namespace}: {cause}; or give \
         --user and --secret-file"
    )
}
