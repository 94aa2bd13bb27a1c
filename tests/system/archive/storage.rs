//! The storage of a test's archive: a directory or an S3 server, with or without encryption.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use archive::{Journal, Location, State};
use tempfile::TempDir;
use testkit::{ports, s3};
use tests::command::{gantry, output};
use tests::group::NAME;
use tests::relay::Relay;

pub struct Storage {
    location: Location,
    _server: Option<s3::Server>,
    dir: TempDir,
}

impl Storage {
    pub fn directory() -> Storage {
        let dir = tempfile::Builder::new().prefix("gantry-test-").tempdir().unwrap();
        let url = manifest::archive_url::of_directory(&dir.path().join("archive"));
        Storage { location: Location { url, ..Location::default() }, _server: None, dir }
    }

    pub fn s3() -> Storage {
        let server = s3::Server::start();
        let location = Location {
            url: server.url("orders"),
            endpoint: Some(server.endpoint()),
            credentials_dir: Some(server.credentials_dir()),
            ..Location::default()
        };
        Storage { location, _server: Some(server), ..Storage::directory() }
    }

    pub fn mock(mock: &s3::mock::Mock) -> Storage {
        let location = Location {
            url: mock.url("orders"),
            endpoint: Some(mock.endpoint()),
            credentials_dir: Some(mock.credentials_dir()),
            ..Location::default()
        };
        Storage { location, ..Storage::directory() }
    }

    pub fn encrypted(mut self) -> Storage {
        let path = self.dir.path().join("keys");
        fs::write(&path, "the-key-of-a-test-archive-0123456789\n").unwrap();
        self.location.key_file = Some(path);
        self
    }

    pub fn url(&self) -> &str {
        &self.location.url
    }

    /// Returns where a [`Storage::directory`] has its objects.
    pub fn path(&self) -> PathBuf {
        self.dir.path().join("archive")
    }

    /// Returns a link to the S3 server that can be cut.
    pub fn link(&self) -> Option<Relay> {
        let address = self.location.endpoint.as_ref()?.strip_prefix("http://")?;
        Some(Relay::start(&ports::reserve().to_string(), address))
    }

    /// Returns the broker settings that begin with `prefix`, which is `archive` or `restore`.
    pub fn settings(&self, prefix: &str, link: Option<&Relay>) -> Vec<(String, String)> {
        let Location { url, endpoint, credentials_dir, key_file, .. } = self.location.clone();
        let settings = [
            ("Url", Some(url)),
            ("Endpoint", link.map(|link| format!("http://{}", link.addr())).or(endpoint)),
            ("CredentialsDir", credentials_dir.map(|path| path.display().to_string())),
            ("KeyFile", key_file.map(|path| path.display().to_string())),
        ];
        settings.into_iter().filter_map(|(key, value)| Some((format!("{prefix}{key}"), value?))).collect()
    }

    /// Asserts that `gantry archive verify --deep` finds no damage.
    pub fn verify(&self) {
        let mut command = Command::new(gantry());
        command.args(["archive", "verify", "--deep", &self.location.url]);
        command.args(self.location.endpoint.iter().flat_map(|endpoint| ["--endpoint", endpoint]));
        for (flag, path) in
            [("--credentials-dir", &self.location.credentials_dir), ("--key-file", &self.location.key_file)]
        {
            command.args(path.iter().flat_map(|path| [flag.as_ref(), path.as_os_str()]));
        }
        output(&mut command);
    }

    /// Returns the result of the journal.
    pub fn state(&self) -> Arc<State> {
        self.state_of(NAME)
    }

    pub fn state_of(&self, group: &str) -> Arc<State> {
        block_on(async {
            Journal::load(self.location.open().unwrap().group(group)).await.unwrap().state().clone()
        })
    }

    /// Returns the name and the stored bytes of every object. No broker may write meanwhile.
    pub fn objects(&self) -> Vec<(String, Vec<u8>)> {
        block_on(async {
            let (bucket, mut objects) = (self.location.bucket().unwrap(), Vec::new());
            for object in bucket.list("").await.unwrap() {
                let bytes = bucket.read(&object.name, None).await.unwrap();
                objects.push((object.name, bytes.to_vec()));
            }
            objects
        })
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}
