//! A mock of the providers' APIs for the bucket `archive`. It checks no credentials, and lists two objects per page.

use std::collections::BTreeMap;

use bytes::Bytes;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use settings::archive_url::Provider;

use super::server::{Request, Response, error, header, response};

const PAGE: usize = 2;

pub struct Storage {
    provider: Provider,
    /// The header and value that make a write conditional. Without them, a write overwrites.
    condition: (&'static str, &'static str),
    pub objects: Mutex<BTreeMap<String, Bytes>>,
}

impl Storage {
    pub fn new(provider: Provider, condition: (&'static str, &'static str)) -> Storage {
        Storage { provider, condition, objects: Mutex::default() }
    }

    pub fn respond(&self, request: &Request) -> Response {
        let is_azure = self.provider == Provider::Azure;
        let Some(name) = object_name(request.uri().path()) else {
            return error(404, if is_azure { "ContainerNotFound" } else { "NoSuchBucket" });
        };
        let mut objects = self.objects.lock();
        match (request.method().as_str(), objects.get(&name)) {
            ("GET", _) if name.is_empty() => list(request, &objects, is_azure),
            ("PUT", Some(_)) if header(request, self.condition.0) == self.condition.1 => {
                match self.provider {
                    Provider::S3 => error(409, "FileAlreadyExists"),
                    Provider::Google => error(412, "PreconditionFailed"),
                    Provider::Azure => error(409, "BlobAlreadyExists"),
                }
            }
            ("PUT", _) => {
                objects.insert(name, request.body().clone());
                response(200, &[], "")
            }
            (_, None) => error(404, if is_azure { "BlobNotFound" } else { "NoSuchKey" }),
            ("GET" | "HEAD", Some(content)) => read(request, content, is_azure),
            (_, Some(_)) => {
                objects.remove(&name);
                response(204, &[], "")
            }
        }
    }
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8().unwrap().into_owned()
}

fn object_name(path: &str) -> Option<String> {
    Some(decode(path).strip_prefix("/archive")?.trim_start_matches('/').to_owned())
}

fn read(request: &Request, content: &Bytes, is_azure: bool) -> Response {
    let Some(range) = header(request, "range").strip_prefix("bytes=") else {
        return response(200, &[], content.clone());
    };
    let (first, last) = range.split_once('-').unwrap();
    let (first, last) = (first.parse::<usize>().unwrap(), last.parse::<usize>().unwrap());
    // Azurite accepts a range that begins at the end.
    if first >= content.len() + usize::from(is_azure) {
        return error(416, "InvalidRange");
    }
    let last = last.min(content.len() - 1);
    let range = format!("bytes {first}-{last}/{}", content.len());
    response(206, &[("content-range", &range)], content.slice(first..last + 1))
}

fn list(request: &Request, objects: &BTreeMap<String, Bytes>, is_azure: bool) -> Response {
    let query = request.uri().query().unwrap().replace('+', " ");
    let parameter = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)).map(decode);
    let prefix = parameter("prefix=").unwrap_or_default();
    let from = parameter("marker=").or_else(|| parameter("continuation-token=")).unwrap_or_default();
    let mut matching = objects.range(from..).filter(|(name, _)| name.starts_with(&prefix));
    let now = jiff::Timestamp::now();
    let row = |(name, content): (&String, &Bytes)| match (is_azure, content.len()) {
        (true, size) => format!(
            "<Blob><Name>{name}</Name><Properties><Last-Modified>{}</Last-Modified><Content-Length>{size}</Content-Length>\
             <Content-Type>a/b</Content-Type></Properties></Blob>",
            now.strftime("%a, %d %b %Y %T GMT")
        ),
        (false, size) => {
            format!(
                "<Contents><Key>{name}</Key><Size>{size}</Size><LastModified>{now}</LastModified></Contents>"
            )
        }
    };
    let rows: String = matching.by_ref().take(PAGE).map(row).collect();
    let tag = if is_azure { "NextMarker" } else { "NextContinuationToken" };
    let next = matching.next().map(|(name, _)| format!("<{tag}>{name}</{tag}>")).unwrap_or_default();
    let body = if is_azure {
        format!("<EnumerationResults><Blobs>{rows}</Blobs>{next}</EnumerationResults>")
    } else {
        format!("<ListBucketResult>{rows}{next}</ListBucketResult>")
    };
    response(200, &[], body)
}
