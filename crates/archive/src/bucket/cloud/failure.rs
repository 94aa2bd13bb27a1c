//! Classifies a failed request and explains it in one line. Of a response only the code and the message are kept, because
//! other parts repeat the signed request with its session token. Of a URL only the server is kept, because its query may
//! hold a token.

use std::error::Error;

use bytes::Bytes;
use hyper::{Response, StatusCode, Uri};
use settings::archive_url::{CloudUrl, Provider};

use crate::bucket::BucketError;

const MAX_MESSAGE_CHARS: usize = 240;

/// An exchange that did not end with a successful response.
#[derive(Debug, Clone, Default, thiserror::Error)]
#[error("{server} {what}")]
pub(super) struct Failure {
    server: String,
    /// What happened, without a remedy.
    what: String,
    /// `None` if there was no response.
    status: Option<StatusCode>,
    /// The provider's error code.
    code: String,
    /// The region that the server says the bucket is in.
    region: Option<String>,
    tls: Option<rustls::Error>,
}

impl Failure {
    pub(super) fn of_response(uri: &Uri, response: &Response<Bytes>) -> Failure {
        let body = String::from_utf8_lossy(response.body());
        let json: serde_json::Value = serde_json::from_str(&body).unwrap_or_default();
        let header = |name: &str| response.headers().get(name)?.to_str().ok().map(one_line);
        let field = |xml: &str, oauth: &str| element(&body, xml).or(json[oauth].as_str()).map(one_line);
        let code = field("Code", "error").or_else(|| header("x-ms-error-code")).unwrap_or_default();
        let status = response.status();
        let name = if code.is_empty() { status.canonical_reason().unwrap_or_default() } else { &code };
        let message = field("Message", "error_description").filter(|text| !text.is_empty());
        let message = message.map(|text| format!(" ({text})")).unwrap_or_default();
        let what = format!("responded {} {name}{message}", status.as_u16());
        let region = element(&body, "Region").map(one_line).or_else(|| header("x-amz-bucket-region"));
        Failure { server: server(uri), what, status: Some(status), code, region, tls: None }
    }

    pub(super) fn of_connection(uri: &Uri, e: &(dyn Error + 'static)) -> Failure {
        let tls = causes(e).find_map(|cause| cause.downcast_ref::<rustls::Error>()).cloned();
        let what = format!("cannot be reached: {}", root_cause(e));
        Failure { server: server(uri), what, tls, ..Failure::default() }
    }

    pub(super) fn find(e: &object_store::Error) -> Option<&Failure> {
        causes(e).find_map(|cause| cause.downcast_ref())
    }

    /// Returns whether the same request may succeed a moment later.
    pub(super) fn is_transient(&self) -> bool {
        self.status
            .map_or(self.tls.is_none(), |status| matches!(status.as_u16(), 408 | 429 | 500 | 502..=504))
    }

    /// Returns whether a create failed because the object exists, or because another request is creating it.
    pub(super) fn is_name_taken(&self) -> bool {
        matches!(self.status, Some(StatusCode::NOT_MODIFIED | StatusCode::PRECONDITION_FAILED))
            || (self.status == Some(StatusCode::CONFLICT) && self.code.contains("Exist"))
            || matches!(self.code.as_str(), "PreconditionFailed" | "ConditionalRequestConflict")
            || self.is_retained()
    }

    /// Returns whether a concurrent attempt of the same request may still succeed.
    pub(super) fn is_inconclusive(&self) -> bool {
        self.status.is_none() || self.is_transient() || self.code == "ConditionalRequestConflict"
    }

    /// Returns whether the server may have objected to a header of a create.
    pub(super) fn is_rejection(&self) -> bool {
        self.status.is_some_and(|status| matches!(status.as_u16(), 400 | 403 | 501)) && !self.is_name_taken()
    }

    /// Returns whether a retention policy or a hold protects an existing object. The codes are those of GCS, Azure and
    /// OSS.
    fn is_retained(&self) -> bool {
        let code = self.code.to_lowercase();
        ["retentionpolicynotmet", "objectunderactivehold", "immutable"].iter().any(|part| code.contains(part))
    }

    /// Returns whether a range begins after the object's last byte.
    pub(super) fn is_past_the_end(&self) -> bool {
        self.status == Some(StatusCode::RANGE_NOT_SATISFIABLE)
    }

    fn explain(&self, url: &CloudUrl) -> BucketError {
        // Any other 404 comes from a missing bucket or a wrong server, and must not look like an empty archive.
        if matches!(self.code.as_str(), "NoSuchKey" | "BlobNotFound") {
            return BucketError::NotFound;
        }
        BucketError::Failed(match self.remedy(url) {
            Some(remedy) => format!("{self}; {remedy}"),
            None => self.to_string(),
        })
    }

    fn remedy(&self, url: &CloudUrl) -> Option<String> {
        let (credentials, permissions) = match url.provider {
            Provider::S3 => (
                "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN",
                "s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject",
            ),
            Provider::Google => ("GOOGLE_SERVICE_ACCOUNT_KEY", "the role Storage Object User"),
            Provider::Azure => (
                "AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_KEY",
                "the role Storage Blob Data Contributor, or a SAS that can read, write, delete and list",
            ),
        };
        let Some(status) = self.status else { return Some(self.connection_remedy().to_owned()) };
        Some(match (status.as_u16(), self.code.as_str(), &self.region) {
            (_, "NoSuchBucket" | "ContainerNotFound", _) => {
                format!("create the bucket {}, or correct the URL", url.bucket)
            }
            (
                _,
                "InvalidPathAccess"
                | "PathStyleDomainForbidden"
                | "SecondLevelDomainForbidden"
                | "VirtualHostDomainRequired",
                _,
            ) => {
                "set virtualHosted: true in the manifest, or give a command --virtual-hosted true".to_owned()
            }
            (_, "RequestTimeTooSkewed", _) => "correct this machine's clock".to_owned(),
            (301 | 307, _, Some(region))
            | (_, "AuthorizationHeaderMalformed" | "InvalidRegion", Some(region)) => {
                format!("set the region to {region}")
            }
            (300..=399, ..)
            | (_, "AuthorizationHeaderMalformed" | "IllegalLocationConstraintException", _) => {
                "check the region and the endpoint".to_owned()
            }
            (_, "AccessDenied" | "AuthorizationPermissionMismatch", _) => {
                format!("the credentials need {permissions} on the bucket {}", url.bucket)
            }
            (401 | 403, ..) | (_, "ExpiredToken" | "InvalidToken" | "InvalidAuthenticationInfo", _) => {
                format!("check the credentials ({credentials})")
            }
            (400..=499, "", _) => {
                "check that the endpoint is the storage's API, with the right scheme".to_owned()
            }
            _ => return None,
        })
    }

    fn connection_remedy(&self) -> &'static str {
        use rustls::CertificateError::{
            BadSignature, NotValidForName, NotValidForNameContext, UnknownIssuer,
        };
        use rustls::Error::{InvalidCertificate, InvalidMessage};
        match &self.tls {
            Some(InvalidCertificate(UnknownIssuer | BadSignature)) => {
                "give the certificate of its CA as the CA file (caSecretRef in a manifest)"
            }
            Some(InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
                "use a name from its certificate in the endpoint"
            }
            Some(InvalidCertificate(_)) => "give the server a valid certificate that a CA has signed",
            Some(InvalidMessage(_)) => "if the server has no TLS, write http:// in the endpoint",
            _ => "check the endpoint and the network",
        }
    }
}

/// Returns the result of a request to the storage.
pub(super) fn of_storage(e: &object_store::Error, url: &CloudUrl) -> BucketError {
    Failure::find(e).map_or_else(|| BucketError::Failed(root_cause(e)), |failure| failure.explain(url))
}

/// Returns the results that only a conditional write has.
pub(super) fn of_create(e: &object_store::Error) -> Option<BucketError> {
    let failure = Failure::find(e)?;
    if failure.is_name_taken() {
        return Some(BucketError::Exists);
    }

    let is_unsupported =
        failure.status == Some(StatusCode::NOT_IMPLEMENTED) || failure.code == "NotImplemented";
    is_unsupported.then(|| BucketError::Unsupported(failure.to_string()))
}

/// Returns the result that only a delete has. S3 gives the same code for a policy and for a missing permission.
pub(super) fn of_delete(e: &object_store::Error) -> Option<BucketError> {
    let failure =
        Failure::find(e).filter(|failure| failure.is_retained() || failure.code == "AccessDenied")?;
    Some(BucketError::Failed(format!(
        "{failure}; the bucket keeps the object until its retention policy, holds and permissions allow deletes"
    )))
}

/// Returns the result of a request for a token.
pub(super) fn of_identity(e: &object_store::Error) -> BucketError {
    let why = Failure::find(e).map_or_else(|| root_cause(e), Failure::to_string);
    BucketError::Failed(format!(
        "get credentials through workload identity: {why}; check that the service account is bound to a cloud identity"
    ))
}

fn causes<'a>(e: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    // The `source` of an I/O error skips the error that it wraps.
    std::iter::successors(Some(e), |e| match e.downcast_ref::<std::io::Error>() {
        Some(e) => e.get_ref().map(|inner| inner as _),
        None => (*e).source(),
    })
}

pub(super) fn root_cause(e: &(dyn Error + 'static)) -> String {
    one_line(&causes(e).last().unwrap_or(e).to_string())
}

fn server(uri: &Uri) -> String {
    let port = uri.port().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}://{}{port}", uri.scheme_str().unwrap_or_default(), uri.host().unwrap_or_default())
}

fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}

/// Azure appends a request ID and the time as further lines.
fn one_line(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default().trim_end_matches('.');
    let line = line.replace("&#39;", "'").replace("&apos;", "'").replace("&quot;", "\"");
    line.chars().filter(|letter| !letter.is_control()).take(MAX_MESSAGE_CHARS).collect()
}
