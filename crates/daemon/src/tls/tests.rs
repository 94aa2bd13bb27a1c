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
struct Rig(TempDir, Watch);

impl Rig {
    fn new(settings: &str) -> Rig {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("settings");
        fs::write(&file, settings).unwrap();
        let config = read(&format!("tls.config.file={}", file.display())).unwrap();
        Rig(folder, Watch::new(&config).unwrap())
    }

    /// Writes the files, reloads, and returns the problems.
    fn after(&mut self, files: &[(&str, &str)]) -> String {
        files.iter().for_each(|(name, text)| fs::write(self.0.path().join(name), text).unwrap());
        let found = self.1.look_at_settings();
        self.1.look_at_certificates(found);
        self.1.report.lock().problems.join("\n")
    }
}

#[test]
fn a_certificate_stays_until_its_files_hold_a_usable_one() {
    let [first, next, expired, early] = [2000..2200, 2000..2300, 2000..2001, 2900..3000]
        .map(|years| Authority::new("a").issue_for(&["a"], years));
    let mut rig = Rig::new(SERVES);
    assert!(rig.after(&[]).contains("handshakes that need it fail"));
    assert_eq!((rig.1.tls.policy().mode, rig.1.tls.policy().server.is_some()), (Mode::Enforcing, false));
    assert_eq!(rig.after(&[("crt", &first.certificate), ("key", &first.key)]), "");
    let before = rig.1.tls.policy();
    for (certificate, key, why) in [
        (&next.certificate[..], &first.key[..], "does not belong"),
        (&next.certificate[..200], &next.key, "no complete certificate"),
        (&next.certificate, &next.key.replace("PRIVATE", "ENCRYPTED PRIVATE"), "no unencrypted private key"),
        (&expired.certificate, &expired.key, "has expired"),
        (&early.certificate, &early.key, "not valid yet"),
    ] {
        let problems = rig.after(&[("crt", certificate), ("key", key)]);
        assert!(problems.contains(why) && Arc::ptr_eq(&before, &rig.1.tls.policy()), "{why}: {problems}");
    }
    assert_eq!(rig.after(&[("crt", &next.certificate), ("key", &next.key)]), "");
    assert!(!Arc::ptr_eq(&before, &rig.1.tls.policy()));
    assert_eq!(rig.1.report.lock().ends, [("server", 10_413_792_000)]);
}

#[test]
fn without_the_authorities_of_required_client_certificates_nobody_gets_in() {
    let authority = Authority::new("a");
    let own = authority.issue(&["a"]);
    let mut rig =
        Rig::new(&format!("{SERVES}tls.server.need.client.auth=require\ntls.server.trustCertPath=ca"));
    rig.after(&[("crt", &own.certificate), ("key", &own.key)]);
    assert!(rig.1.tls.policy().server.is_none());
    rig.after(&[("ca", &authority.pem())]);
    assert!(rig.1.tls.policy().server.is_some());
}

#[test]
fn a_wrong_or_missing_file_of_settings_switches_nothing_off() {
    let mut rig = Rig::new(SERVES);
    assert!(
        rig.after(&[("settings", "tls.server.mode=of")]).contains("tls.server.mode=of: allowed is disabled")
    );
    fs::remove_file(rig.0.path().join("settings")).unwrap();
    assert!(rig.after(&[]).contains("the settings stay"));
    assert_eq!(rig.1.tls.policy().mode, Mode::Enforcing);
    assert!(Watch::new(&rig.1.config).is_err());
    assert_eq!(rig.after(&[("settings", "tls.revision=7\naclMode=off")]), "");
    assert_eq!((rig.1.tls.policy().mode, rig.1.report.lock().revision), (Mode::Disabled, 7));
}

#[test]
fn javas_settings_are_read_and_what_cannot_work_is_refused_by_name() {
    let java = "tls.test.mode.enable=false\ntls.server.authClient=false\ntls.server.keyPassword=secret\n";
    let shown = read(&format!("{java}{SERVES}")).unwrap().to_properties();
    assert_eq!(shown, config::parse(SERVES).unwrap());
    for (given, refusal) in [
        ("tls.test.mode.enable=true", "tls.test.mode.enable=true: allowed is false"),
        ("GANTRY_TLS_SERVER_MODE=permissive", "tls.server.certPath is missing"),
        ("tls.server.listenerModes=outside=enforcing", "tls.server.keyPath is missing"),
        ("tls.server.need.client.auth=require", "tls.server.trustCertPath is missing"),
        ("tls.internal.mode=permissive", "tls.internal.trustCertPath is missing"),
        ("tls.enable=true", "tls.client.trustCertPath is missing"),
    ] {
        assert!(read(given).unwrap_err().contains(refusal), "{given}");
    }
}

#[test]
fn a_caller_does_not_miss_the_servers_key() {
    let Rig(folder, server) =
        Rig::new("tls.server.mode=enforcing\ntls.server.certPath=a\ntls.server.keyPath=b");
    let caller = Watch::new(&Config::of_caller(folder.path().join("settings"))).unwrap();
    assert_eq!([server, caller].map(|watch| watch.report.lock().problems.is_empty()), [false, true]);
}
