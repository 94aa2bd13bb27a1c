//! The syntax of an archive's URL, for brokers, commands and the manifest.

use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;

use crate::may_have_credentials;

/// The valid forms, for error messages.
pub const FORMS: &str = "file:///PATH, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX";

/// Where an archive is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Url {
    /// An absolute path.
    Directory(PathBuf),
    Cloud(CloudUrl),
}

/// A part of a bucket in object storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CloudUrl {
    pub provider: Provider,
    pub bucket: String,
    /// Empty, or ends with `/`. It is not percent-decoded, as in the providers' own tools.
    pub prefix: String,
}

/// The API of object storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    S3,
    Google,
    Azure,
}

/// The error for text that is not the URL of an archive. It omits a URL that may contain credentials.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{subject}; {fix}")]
pub struct InvalidUrl {
    subject: String,
    /// What to write instead.
    pub fix: String,
}

impl Url {
    /// Parses a URL.
    ///
    /// # Errors
    /// The text has none of the [`FORMS`], or may contain credentials.
    pub fn parse(text: &str) -> Result<Url, InvalidUrl> {
        let text = text.trim();
        if may_have_credentials(text) {
            let fix = format!("write {FORMS}, and give the credentials separately");
            return Err(InvalidUrl {
                subject: "the URL of an archive cannot contain @ or ?".to_owned(),
                fix,
            });
        }

        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        let parsed = match scheme.to_ascii_lowercase().as_str() {
            "file" => directory(rest),
            "s3" => cloud(Provider::S3, rest),
            "gs" => cloud(Provider::Google, rest),
            "az" => cloud(Provider::Azure, rest),
            "http" | "https" => Err(format!("write {FORMS}, and give the server's address as the endpoint")),
            "" if rest.starts_with('/') => Err(format!("write {}", of_directory(Path::new(rest)))),
            _ => Err(format!("write {FORMS}")),
        };
        parsed.map_err(|fix| InvalidUrl { subject: format!("{text:?} is not the URL of an archive"), fix })
    }
}

/// Returns the URL of an absolute path. Only what [`Url::parse`] would change is percent-encoded.
pub fn of_directory(path: &Path) -> String {
    let path = path.to_string_lossy().replace('%', "%25");
    let slash = if path.ends_with(char::is_whitespace) { "/" } else { "" };
    format!("file://{path}{slash}")
}

fn directory(rest: &str) -> Result<Url, String> {
    let path = rest.strip_prefix("localhost").filter(|path| path.starts_with('/')).unwrap_or(rest);
    if !path.starts_with('/') {
        let example = if path.is_empty() || path.starts_with(['.', '~']) { "backups/orders" } else { path };
        return Err(format!("write an absolute path, with three slashes: file:///{example}"));
    }
    match percent_decode_str(path).decode_utf8() {
        Ok(path) if !path.contains(char::is_control) => Ok(Url::Directory(path.as_ref().into())),
        _ => Err("its path must be UTF-8 without control characters; write a % in a name as %25".to_owned()),
    }
}

fn cloud(provider: Provider, rest: &str) -> Result<Url, String> {
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    if !bucket.starts_with(|letter: char| letter.is_ascii_alphanumeric()) || !bucket.chars().all(is_name) {
        return Err(
            "begin with the name of the bucket, and give a server's address as the endpoint".to_owned()
        );
    }
    let parts: Vec<&str> = prefix.split_terminator('/').collect();
    if parts.iter().any(|part| ["", ".", ".."].contains(part) || part.contains(char::is_control)) {
        return Err("remove //, . and .. and control characters from its prefix".to_owned());
    }
    let prefix = parts.iter().map(|part| format!("{part}/")).collect();
    Ok(Url::Cloud(CloudUrl { provider, bucket: bucket.to_owned(), prefix }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_understood_as_people_type_them() {
        let directory = |path: &str| Url::Directory(path.into());
        let cloud = |provider, bucket: &str, prefix: &str| {
            Url::Cloud(CloudUrl { provider, bucket: bucket.into(), prefix: prefix.into() })
        };
        for (text, expected) in [
            ("file:///backups/orders/", directory("/backups/orders")),
            (" FILE://localhost/backups\n", directory("/backups")),
            ("file:///my%20data/%E5%A4%87%E4%BB%BD", directory("/my data/备份")),
            ("file:///my data/备份", directory("/my data/备份")),
            ("file:///100%/me@home?#", directory("/100%/me@home?#")),
            ("s3://backups", cloud(Provider::S3, "backups", "")),
            ("S3://backups/", cloud(Provider::S3, "backups", "")),
            ("gs://my.backups/eu/订单%20/", cloud(Provider::Google, "my.backups", "eu/订单%20/")),
            ("az://backups/orders", cloud(Provider::Azure, "backups", "orders/")),
        ] {
            assert_eq!(Url::parse(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_wrong_url_is_rejected_with_its_fix() {
        for (text, fix) in [
            ("file://backups/orders", "three slashes: file:///backups/orders"),
            ("file://~/archive", "write an absolute path"),
            ("file://", "write an absolute path"),
            ("file:///a%00", "write a % in a name as %25"),
            ("file:///50%discount%ff", "write a % in a name as %25"),
            ("/backups", "write file:///backups"),
            ("backups", FORMS),
            ("oss://backups", FORMS),
            ("https://minio:9000/backups", "as the endpoint"),
            ("s3://minio:9000/backups", "as the endpoint"),
            ("s3:///orders", "the name of the bucket"),
            ("s3://backups//orders", "remove //"),
            ("s3://backups/a/../b", "remove //"),
        ] {
            let error = Url::parse(text).unwrap_err().to_string();
            assert!(error.contains(text) && error.contains(fix), "{error}");
        }
    }

    #[test]
    fn credentials_in_a_url_are_not_repeated() {
        for text in [
            "s3://key:se/cret@backups/a",
            "az://backups?sig=cret",
            "https://key:cret@minio",
            "key:cret@backups",
            "file://me:cret@server/a",
        ] {
            let error = Url::parse(text).unwrap_err().to_string();
            assert!(error.contains("credentials separately") && !error.contains("cret"), "{error}");
        }
    }

    #[test]
    fn the_url_of_a_directory_names_that_directory() {
        for path in ["/a/b", "/a%20b/100%", "/备份 /x "].map(Path::new) {
            assert_eq!(Url::parse(&of_directory(path)), Ok(Url::Directory(path.into())));
        }
    }
}
