//! Credentials in files, and the checks before the first request.

use std::fs;

use archive::Location;
use testkit::wait::asynchronous::until;

use super::server::{Server, header, response};
use super::{credentials, location};

#[tokio::test]
async fn changed_credential_files_take_effect_without_a_restart() {
    let server = Server::start(|_| response(200, &[], "")).await;
    let credentials = credentials();
    let bucket = location("s3://archive", &server.endpoint, credentials.path()).bucket().unwrap();
    let signature = async || {
        bucket.read("a", None).await.unwrap();
        let request = server.take_requests().remove(0);
        let key = header(&request, "authorization").split(['=', '/']).nth(1).unwrap().to_owned();
        (key, header(&request, "x-amz-security-token").to_owned())
    };
    assert_eq!(signature().await, ("testkey".to_owned(), String::new()));
    for (name, value) in [("AWS_SESSION_TOKEN", "token\n"), ("AWS_ACCESS_KEY_ID", "\u{feff}second \r\n")] {
        fs::write(credentials.path().join("next"), value).unwrap();
        fs::rename(credentials.path().join("next"), credentials.path().join(name)).unwrap();
    }
    until("the new key", async || signature().await == ("second".to_owned(), "token".to_owned())).await;
}

#[test]
fn missing_or_malformed_credentials_are_named_and_not_quoted() {
    for (scheme, name, content, expected) in [
        ("s3", "AWS_ACCESS_KEY_ID", None, "lack AWS_ACCESS_KEY_ID; add a file"),
        ("s3", "AWS_SECRET_ACCESS_KEY", Some("\n"), "lack AWS_SECRET_ACCESS_KEY; add a file"),
        (
            "s3",
            "AWS_SESSION_TOKEN",
            Some("HIDDEN\nHIDDEN"),
            "AWS_SESSION_TOKEN contains a space, a line break",
        ),
        ("gs", "GOOGLE_SERVICE_ACCOUNT_KEY", None, "lack GOOGLE_SERVICE_ACCOUNT_KEY"),
        ("gs", "GOOGLE_SERVICE_ACCOUNT_KEY", Some("\"HIDDEN\""), "use the whole content of its JSON file"),
        ("az", "AZURE_STORAGE_ACCOUNT_KEY", None, "lack AZURE_STORAGE_ACCOUNT_KEY or AZURE_STORAGE_SAS_KEY"),
        ("az", "AZURE_STORAGE_ACCOUNT_KEY", Some("HIDDEN!"), "is malformed"),
        ("az", "AZURE_STORAGE_ACCOUNT_NAME", None, "the storage account is unknown"),
    ] {
        let credentials = credentials();
        let path = credentials.path().join(name);
        content.map_or_else(|| fs::remove_file(&path), |content| fs::write(&path, content)).unwrap();
        let why =
            rejection(&location(&format!("{scheme}://archive"), "http://127.0.0.1", credentials.path()));
        assert!(why.starts_with(&format!("access {scheme}://archive: ")) && why.contains(expected), "{why}");
        assert!(!why.contains("HIDDEN"), "{why}");
    }
}

#[test]
fn a_wrong_endpoint_region_or_ca_file_is_rejected_with_its_fix() {
    let credentials = credentials();
    let valid = || location("s3://archive", "http://127.0.0.1", credentials.path());
    let endpoint = |text: &str| Location { endpoint: Some(text.to_owned()), ..valid() };
    let ca_file = |name: &str| Location { ca_file: Some(credentials.path().join(name)), ..valid() };
    for (location, expected) in [
        (endpoint("localhost:9000"), "\"localhost:9000\" is not a URL with https:// or http://"),
        (endpoint("http://localhost:90000"), "is not a URL with https:// or http://"),
        (endpoint("http://key:HIDDEN@localhost"), "give the credentials separately"),
        (Location { region: Some("EU (Frankfurt)".to_owned()), ..valid() }, "such as eu-central-1"),
        (ca_file("absent"), "read the CA file"),
        (ca_file("AWS_ACCESS_KEY_ID"), "must contain certificates in PEM format"),
        (Location { workload_identity: true, ..valid() }, "remove one of them"),
    ] {
        let why = rejection(&location);
        assert!(why.contains(expected) && !why.contains("HIDDEN"), "{why}");
    }
}

fn rejection(location: &Location) -> String {
    location.bucket().err().unwrap_or_else(|| panic!("{location:?} is accepted")).to_string()
}
