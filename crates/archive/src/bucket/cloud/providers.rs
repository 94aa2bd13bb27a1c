//! Builds the client of each provider. Only the environment variables that are named here have an effect.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::Uri;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Aws};
use object_store::azure::{AzureConfigKey as Azure, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::path::Path;
use object_store::{CredentialProvider, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use parking_lot::Mutex;
use settings::archive_url::{CloudUrl, Provider};

use super::addressing::{Addressing, aws_endpoint};
use super::checksum::{self, GOOGLE_HASH};
use super::credentials::{
    AWS_KEY_ID, AWS_SECRET, AWS_TOKEN, AZURE_ACCOUNT, AZURE_KEY, AZURE_SAS, Credentials, GOOGLE_KEY, variable,
};
use super::direct::{AzureRequests, S3Requests};
use super::transport::{Transport, UnsignedHeader, retries};
use crate::Location;

/// What EKS and ECS set for a workload, and the SDKs' variables for other endpoints.
const AWS_IDENTITY: [(&str, Aws); 8] = [
    ("AWS_WEB_IDENTITY_TOKEN_FILE", Aws::WebIdentityTokenFile),
    ("AWS_ROLE_ARN", Aws::RoleArn),
    ("AWS_ROLE_SESSION_NAME", Aws::RoleSessionName),
    ("AWS_ENDPOINT_URL_STS", Aws::StsEndpoint),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", Aws::ContainerCredentialsRelativeUri),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Aws::ContainerCredentialsFullUri),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Aws::ContainerAuthorizationTokenFile),
    ("AWS_EC2_METADATA_SERVICE_ENDPOINT", Aws::MetadataEndpoint),
];
/// What AKS and App Service set for a workload.
const AZURE_IDENTITY: [(&str, Azure); 5] = [
    ("AZURE_CLIENT_ID", Azure::ClientId),
    ("AZURE_TENANT_ID", Azure::AuthorityId),
    ("AZURE_FEDERATED_TOKEN_FILE", Azure::FederatedTokenFile),
    ("AZURE_AUTHORITY_HOST", Azure::AuthorityHost),
    ("IDENTITY_ENDPOINT", Azure::MsiEndpoint),
];

pub(super) struct Client {
    pub(super) store: Box<dyn ObjectStore>,
    pub(super) identity: Box<dyn Identity>,
    requests: Requests,
}

/// What a provider needs besides the `store`.
enum Requests {
    S3(S3Requests),
    Google,
    Azure(AzureRequests),
}

/// A provider's source of credentials.
pub(super) trait Identity: Send + Sync {
    /// Fetches a token, unless the credentials are static or the last token is still valid.
    fn authenticate(&self) -> BoxFuture<'_, object_store::Result<()>>;
}

impl<T: 'static> Identity for Arc<dyn CredentialProvider<Credential = T>> {
    fn authenticate(&self) -> BoxFuture<'_, object_store::Result<()>> {
        Box::pin(async { self.get_credential().await.map(drop) })
    }
}

impl Client {
    /// Makes no request.
    pub(super) fn new(
        url: &CloudUrl,
        location: &Location,
        credentials: &Credentials,
    ) -> Result<Client, String> {
        let transport = Transport::new(credentials.authorities.as_deref()).map_err(|why| {
            format!("the CA file {} {why}", location.ca_file.clone().unwrap_or_default().display())
        })?;
        let build = match url.provider {
            Provider::S3 => s3,
            Provider::Google => google,
            Provider::Azure => azure,
        };
        build(&url.bucket, location, credentials, transport)
    }

    /// Uploads an object with its checksum, unless the name exists.
    pub(super) async fn create(&self, path: &Path, content: Bytes) -> object_store::Result<()> {
        match &self.requests {
            Requests::S3(requests) => requests.create(path, content).await,
            Requests::Azure(requests) => requests.create(path, content).await,
            Requests::Google => {
                let hash = checksum::google_hash(&content).parse().expect("Base64 is valid in a header");
                let mut options = PutOptions::from(PutMode::Create);
                options.extensions.insert(UnsignedHeader(GOOGLE_HASH, hash));
                self.store.put_opts(path, content.into(), options).await.map(drop)
            }
        }
    }

    pub(super) async fn delete(&self, path: &Path) -> object_store::Result<()> {
        match &self.requests {
            Requests::Azure(requests) => requests.delete(path).await,
            Requests::S3(_) | Requests::Google => self.store.delete(path).await,
        }
    }

    fn of(identity: impl Identity + 'static, store: impl ObjectStore, requests: Requests) -> Client {
        Client { store: Box::new(store), identity: Box::new(identity), requests }
    }
}

fn s3(
    bucket: &str,
    location: &Location,
    given: &Credentials,
    transport: Transport,
) -> Result<Client, String> {
    let region = setting(&location.region, &["AWS_REGION", "AWS_DEFAULT_REGION"]);
    let region = region.unwrap_or_else(|| "us-east-1".to_owned());
    if !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
        return Err(format!("{region:?} is not a region; write its code, such as eu-central-1"));
    }
    let endpoint = endpoint(location, &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"])?;
    let endpoint = endpoint.unwrap_or_else(|| aws_endpoint("s3", &region));
    let addressing = Addressing::of(&endpoint, bucket, location.virtual_hosted);
    let is_address =
        |uri: Uri| uri.host().is_some_and(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok());
    if addressing.endpoint != endpoint && endpoint.parse().is_ok_and(is_address) {
        return Err(format!(
            "the endpoint {endpoint} is an IP address, which cannot name the bucket; use a host name, or turn virtual-hosted addressing off"
        ));
    }

    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_region(&region)
        .with_endpoint(&addressing.endpoint)
        .with_virtual_hosted_style_request(addressing.is_virtual_host)
        .with_config(Aws::StsEndpoint, aws_endpoint("sts", &region))
        .with_disable_bulk_delete(true)
        .with_retry(retries())
        .with_http_connector(transport.clone());
    let keys = [(AWS_KEY_ID, Aws::AccessKeyId), (AWS_SECRET, Aws::SecretAccessKey), (AWS_TOKEN, Aws::Token)];
    for (key, value) in options(location, given, &keys, &AWS_IDENTITY) {
        builder = builder.with_config(key, value);
    }
    let store = builder.build().map_err(|e| e.to_string())?;

    let requests = S3Requests {
        bucket_url: addressing.bucket_url(bucket),
        region,
        accepts_if_none_match: addressing.accepts_if_none_match,
        is_content_protected: endpoint.starts_with("https://") || location.key_file.is_some(),
        support: Mutex::default(),
        credentials: store.credentials().clone(),
        transport,
    };
    Ok(Client::of(store.credentials().clone(), store, Requests::S3(requests)))
}

fn google(
    bucket: &str,
    location: &Location,
    given: &Credentials,
    transport: Transport,
) -> Result<Client, String> {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_bucket_name(bucket)
        .with_disable_bulk_delete(true)
        .with_retry(retries())
        .with_http_connector(transport);
    if let Some(endpoint) = endpoint(location, &[])? {
        builder = builder.with_base_url(&endpoint);
    }
    let store = match (given.get(GOOGLE_KEY), variable("GOOGLE_APPLICATION_CREDENTIALS")) {
        // The parser's own message could quote the key.
        (Some(key), _) => builder.with_service_account_key(key).build().map_err(|_| {
            format!(
                "{GOOGLE_KEY} is not the key of a service account; use the whole content of its JSON file"
            )
        }),
        (None, Some(path)) => builder.with_application_credentials(path).build().map_err(|e| e.to_string()),
        (None, None) => builder.build().map_err(|e| e.to_string()),
    }?;
    Ok(Client::of(store.credentials().clone(), store, Requests::Google))
}

fn azure(
    bucket: &str,
    location: &Location,
    given: &Credentials,
    transport: Transport,
) -> Result<Client, String> {
    let endpoint = endpoint(location, &[])?;
    let in_endpoint =
        endpoint.as_deref().and_then(|url| Some(url.split_once("://")?.1.split_once(".blob.")?.0));
    let account = given.get(AZURE_ACCOUNT).or(in_endpoint.and_then(|host| host.split('.').next()));
    let account = account.ok_or_else(|| {
        format!("the storage account is unknown; set the endpoint to https://ACCOUNT.blob.core.windows.net, or add {AZURE_ACCOUNT} to the credentials")
    })?;
    let endpoint = endpoint.clone().unwrap_or_else(|| format!("https://{account}.blob.core.windows.net"));
    let mut builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(bucket)
        .with_endpoint(endpoint.clone())
        .with_retry(retries())
        .with_http_connector(transport.clone());
    let keys = [(AZURE_KEY, Azure::AccessKey), (AZURE_SAS, Azure::SasKey)];
    for (key, value) in options(location, given, &keys, &AZURE_IDENTITY) {
        builder = builder.with_config(key, value);
    }
    // The parser's own message could quote the key.
    let store = builder.build().map_err(|_| {
        format!(
            "{AZURE_ACCOUNT}, {AZURE_KEY} or {AZURE_SAS} is malformed; copy it again from the storage account"
        )
    })?;
    let requests = AzureRequests {
        account: account.to_owned(),
        container_url: format!("{endpoint}/{bucket}"),
        credentials: store.credentials().clone(),
        transport,
    };
    Ok(Client::of(store.credentials().clone(), store, Requests::Azure(requests)))
}

/// Returns the builder's options: either the static credentials or the variables of workload identity.
fn options<K: Copy>(
    location: &Location,
    given: &Credentials,
    keys: &[(&str, K)],
    identity: &[(&str, K)],
) -> Vec<(K, String)> {
    if location.workload_identity {
        identity.iter().filter_map(|(name, key)| Some((*key, variable(name)?))).collect()
    } else {
        keys.iter().filter_map(|(name, key)| Some((*key, given.get(name)?.to_owned()))).collect()
    }
}

fn setting(given: &Option<String>, variables: &[&str]) -> Option<String> {
    let given = given.as_deref().map(str::trim).filter(|value| !value.is_empty());
    given.map(str::to_owned).or_else(|| variables.iter().find_map(|name| variable(name)))
}

/// Returns the endpoint without a final slash.
fn endpoint(location: &Location, variables: &[&str]) -> Result<Option<String>, String> {
    let Some(text) = setting(&location.endpoint, variables) else { return Ok(None) };
    if settings::may_have_credentials(&text) {
        return Err("the endpoint cannot contain @ or ?; give the credentials separately".to_owned());
    }
    let has_valid_port =
        |uri: &Uri| uri.port().is_some() || uri.authority().map(|a| a.as_str()) == uri.host();
    match text.parse::<Uri>() {
        Ok(uri) if matches!(uri.scheme_str(), Some("http" | "https")) && has_valid_port(&uri) => {
            Ok(Some(uri.to_string().trim_end_matches('/').to_owned()))
        }
        _ => Err(format!(
            "the endpoint {text:?} is not a URL with https:// or http://, such as https://minio.example.com:9000"
        )),
    }
}
