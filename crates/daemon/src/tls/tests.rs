use std::fs;

use tempfile::TempDir;

use super::testing::Authority;
use super::*;

const SERVES: &str = "tls.server.mode=enforcing\ntls.server.certPath=crt\ntls.server.keyPath=key\n";

fn read(text: &str) -> Result<Config, String> {
    let pairs = config::parse(text).unwrap();
    let mut read = Reader::new(&pairs);
    let config = Config::read(&mut read);
    assert_eq!(read.finish().map_err(|e| e.to_string())?, []);
    Ok(config)
}

/// A watcher that reloads only when the test calls `after`.
struct Fixture(TempDir, Watcher);

impl Fixture {
    fn new(settings: &str) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("settings");
        fs::write(&file, settings).unwrap();
        let config = read(&format!("tls.config.file={}", file.display())).unwrap();
        Fixture(dir, Watcher::new(&config).unwrap())
    }

    /// Writes the files, reloads, and returns the problems.
    fn after(&mut self, files: &[(&str, &str)]) -> String {
        files.iter().for_each(|(name, text)| fs::write(self.0.path().join(name), text).unwrap());
        let outcome = self.1.reload_settings();
        self.1.reload_certificates(outcome);
        self.1.report.lock().problems.join("\n")
    }
}

#[test]
fn certificate_is_replaced_only_by_a_valid_one() {
    let [first, next, expired, early] = [2000..2200, 2000..2300, 2000..2001, 2900..3000]
        .map(|years| Authority::new("a").issue_for(&["a"], years));
    let mut fixture = Fixture::new(SERVES);
    assert!(fixture.after(&[]).contains("handshakes that need it fail"));
    assert_eq!(
        (fixture.1.tls.policy().mode, fixture.1.tls.policy().server.is_some()),
        (Mode::Enforcing, false)
    );
    assert_eq!(fixture.after(&[("crt", &first.certificate), ("key", &first.key)]), "");
    let before = fixture.1.tls.policy();
    for (certificate, key, reason) in [
        (&next.certificate[..], &first.key[..], "does not belong"),
        (&next.certificate[..200], &next.key, "no complete certificate"),
        (&next.certificate, &next.key.replace("PRIVATE", "ENCRYPTED PRIVATE"), "no unencrypted private key"),
        (&expired.certificate, &expired.key, "has expired"),
        (&early.certificate, &early.key, "not valid yet"),
    ] {
        let problems = fixture.after(&[("crt", certificate), ("key", key)]);
        assert!(
            problems.contains(reason) && Arc::ptr_eq(&before, &fixture.1.tls.policy()),
            "{reason}: {problems}"
        );
    }
    assert_eq!(fixture.after(&[("crt", &next.certificate), ("key", &next.key)]), "");
    assert!(!Arc::ptr_eq(&before, &fixture.1.tls.policy()));
    assert_eq!(fixture.1.report.lock().expiries, [("server", 10_413_792_000)]);
}

#[test]
fn required_client_auth_without_ca_rejects_all_clients() {
    let authority = Authority::new("a");
    let own = authority.issue(&["a"]);
    let mut fixture =
        Fixture::new(&format!("{SERVES}tls.server.need.client.auth=require\ntls.server.trustCertPath=ca"));
    fixture.after(&[("crt", &own.certificate), ("key", &own.key)]);
    assert!(fixture.1.tls.policy().server.is_none());
    fixture.after(&[("ca", &authority.pem())]);
    assert!(fixture.1.tls.policy().server.is_some());
}

#[test]
fn invalid_or_missing_settings_file_does_not_disable_tls() {
    let mut fixture = Fixture::new(SERVES);
    assert!(
        fixture
            .after(&[("settings", "tls.server.mode=of")])
            .contains("tls.server.mode=of: allowed is disabled")
    );
    fs::remove_file(fixture.0.path().join("settings")).unwrap();
    assert!(fixture.after(&[]).contains("keeping the current settings"));
    assert_eq!(fixture.1.tls.policy().mode, Mode::Enforcing);
    assert!(Watcher::new(&fixture.1.config).is_err());
    assert_eq!(fixture.after(&[("settings", "tls.revision=7\naclMode=off")]), "");
    assert_eq!((fixture.1.tls.policy().mode, fixture.1.report.lock().revision), (Mode::Disabled, 7));
}

#[test]
fn java_settings_are_read_and_invalid_ones_are_rejected_by_name() {
    let java = "tls.test.mode.enable=false\ntls.server.authClient=false\ntls.server.keyPassword=secret\n";
    let shown = read(&format!("{java}{SERVES}")).unwrap().to_properties();
    assert_eq!(shown, config::parse(SERVES).unwrap());
    for (given, error) in [
        ("tls.test.mode.enable=true", "tls.test.mode.enable=true: allowed is false"),
        ("GANTRY_TLS_SERVER_MODE=permissive", "tls.server.certPath is missing"),
        ("tls.server.listenerModes=outside=enforcing", "tls.server.keyPath is missing"),
        ("tls.server.need.client.auth=require", "tls.server.trustCertPath is missing"),
        ("tls.internal.mode=permissive", "tls.internal.trustCertPath is missing"),
        ("tls.enable=true", "tls.client.trustCertPath is missing"),
    ] {
        assert!(read(given).unwrap_err().contains(error), "{given}");
    }
}

#[test]
fn client_only_config_does_not_need_the_server_key() {
    let Fixture(dir, server) =
        Fixture::new("tls.server.mode=enforcing\ntls.server.certPath=a\ntls.server.keyPath=b");
    let caller = Watcher::new(&Config::for_client(dir.path().join("settings"))).unwrap();
    assert_eq!([server, caller].map(|watch| watch.report.lock().problems.is_empty()), [false, true]);
}
