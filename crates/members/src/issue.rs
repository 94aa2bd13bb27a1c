//! Generates the passwords and certificates, and copies the values, that a plan specifies for a Secret. The caller
//! writes the Secret.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use data_encoding::HEXLOWER;
use planner::Timestamp;
use planner::access::users::{PASSWORD, PREVIOUS_PASSWORD, credentials};
use planner::access::{Entry, INNER_USER, INNER_USERS, MEMBER, SERVER, SUPER_USERS, SecretWrite};
use planner::step::Action;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};

use crate::Secret;

/// Certificates are backdated by this many seconds, to tolerate clock skew.
const BACKDATED_S: i64 = 3_600;
const SECRET_BYTES: usize = 32;
const SERIAL_BYTES: usize = 16;

/// The error for a Secret whose content cannot be generated.
#[derive(Debug, thiserror::Error)]
#[error("fill Secret {secret}: {why}")]
pub struct IssueError {
    secret: String,
    why: String,
}

/// Generates the content of a [`SecretWrite`] and returns the action that writes it. `secrets` are the Secrets that it was
/// planned from, by name.
///
/// # Errors
/// One of these Secrets is missing or invalid. Nothing must be written then.
pub fn fill(
    write: &SecretWrite,
    secrets: &BTreeMap<String, Secret>,
    now: Timestamp,
) -> Result<Action, IssueError> {
    let name = &write.object.reference.name;
    let mut texts = BTreeMap::new();
    for entry in &write.entries {
        let generated = generate(entry, name, secrets, now);
        texts.extend(generated.map_err(|why| IssueError { secret: name.clone(), why })?);
    }
    Ok(write.to_action(texts))
}

fn generate(
    entry: &Entry,
    own: &str,
    secrets: &BTreeMap<String, Secret>,
    now: Timestamp,
) -> Result<BTreeMap<String, String>, String> {
    let secret = |name: &str| secrets.get(name).ok_or_else(|| format!("there is no Secret {name}"));
    let existing = |key: &str| secrets.get(own)?.get(key).ok();
    let signing_error =
        |name: &str, error: rcgen::Error| format!("sign with Secret {name}: {error}; restore or delete it");
    let texts: Vec<(&str, String)> = match entry {
        Entry::Text { key, text } => vec![(key, text.clone())],
        Entry::Copy { key, from } => {
            let mut text = String::new();
            for (name, key) in from {
                let part = secret(name)?.get(key).unwrap_or_default().trim();
                if !text.contains(part) {
                    text.extend([part, "\n"]);
                }
            }
            vec![(key, text)]
        }
        // The account with which the cluster's servers call each other. An existing password is kept.
        Entry::InnerUser => {
            let password = new_password();
            vec![(
                INNER_USERS,
                existing(INNER_USERS).map_or(format!("{INNER_USER}:{password}\n"), str::to_owned),
            )]
        }
        Entry::SuperUser { from } => vec![(SUPER_USERS, secret(from)?.user()?)],
        Entry::Credentials { user, access, client_config } => {
            let own = existing(PASSWORD).map(str::trim).filter(|password| !password.is_empty());
            let copy = || user.password_in(secrets.get(access)?.get(user.key).ok()?);
            let password = own.or_else(copy).map_or_else(new_password, str::to_owned);
            return Ok(credentials(client_config, user.name, &password));
        }
        Entry::GeneratedUser { user, from } => {
            let own = secret(from)?;
            vec![(user.key, user.lines(own.get(PASSWORD)?, own.get(PREVIOUS_PASSWORD).ok())?)]
        }
        Entry::Authority { name, until } => {
            let generated = authority(params(name, &BTreeSet::new(), now, *until)?, existing(SERVER.key));
            let [certificate, key] = generated.map_err(|error| signing_error(own, error))?;
            vec![(SERVER.certificate, certificate), (SERVER.key, key)]
        }
        Entry::Certificate { keys, authority, names, until } => {
            let mut params = params(own, names, now, *until)?;
            // Only `MEMBER`, for mutual TLS between the cluster's servers, may be used as a client certificate.
            params.extended_key_usages =
                if *keys == MEMBER { vec![ServerAuth, ClientAuth] } else { vec![ServerAuth] };
            let signer = secret(authority)?;
            let generated = signed(params, signer.get(SERVER.certificate)?, signer.get(SERVER.key)?);
            let [certificate, key] = generated.map_err(|error| signing_error(authority, error))?;
            vec![(keys.certificate, certificate), (keys.key, key)]
        }
    };

    Ok(texts.into_iter().map(|(key, text)| (key.to_owned(), text)).collect())
}

fn new_password() -> String {
    HEXLOWER.encode(&rand::random::<[u8; SECRET_BYTES]>())
}

fn params(
    subject: &str,
    names: &BTreeSet<String>,
    now: Timestamp,
    until: i64,
) -> Result<CertificateParams, String> {
    let time =
        |second: i64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(second.max(0).unsigned_abs());
    let mut params =
        CertificateParams::new(Vec::from_iter(names.clone())).map_err(|error| error.to_string())?;
    params.distinguished_name.push(DnType::CommonName, subject);
    params.serial_number = Some(rand::random::<[u8; SERIAL_BYTES]>().to_vec().into());
    (params.not_before, params.not_after) = (time(now.as_second() - BACKDATED_S), time(until));
    Ok(params)
}

/// Returns a self-signed CA certificate and its key, reusing `key` if given. Keys are ECDSA P-256, whose handshakes are
/// much cheaper than RSA's.
fn authority(mut params: CertificateParams, key: Option<&str>) -> Result<[String; 2], rcgen::Error> {
    let key = key.map_or_else(KeyPair::generate, KeyPair::from_pem)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok([params.self_signed(&key)?.pem(), key.serialize_pem()])
}

fn signed(
    mut params: CertificateParams,
    authority: &str,
    authority_key: &str,
) -> Result<[String; 2], rcgen::Error> {
    let issuer = Issuer::from_ca_cert_pem(authority, KeyPair::from_pem(authority_key)?)?;
    let key = KeyPair::generate()?;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    Ok([params.signed_by(&key, &issuer)?.pem(), key.serialize_pem()])
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use planner::access::users::ADMINISTRATOR;
    use planner::object::{Kind, Object, ObjectRef};
    use rustls::RootCertStore;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier;
    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, UnixTime};

    use super::*;

    const NOW: i64 = 1_900_000_000;

    /// Generates an entry of the Secret `ca`, whose previous content is `before`.
    fn filled(entry: Entry, before: &Secret) -> Secret {
        let object = Object { reference: ObjectRef::new(Kind::Secret, "ca"), json: serde_json::json!({}) };
        let secrets = BTreeMap::from([("ca".to_owned(), before.clone())]);
        let issue = SecretWrite { object, precondition: None, entries: vec![entry] };
        match fill(&issue, &secrets, Timestamp::from_second(NOW).unwrap()).unwrap() {
            Action::Create(object) => Secret::from_json(&object.json),
            other => panic!("{other:?}"),
        }
    }

    fn authority(before: &Secret) -> Secret {
        filled(Entry::Authority { name: "mq-ca".to_owned(), until: NOW + 9_000 }, before)
    }

    fn certificate(authority: &Secret) -> Secret {
        let names = ["*.hl.example.com", "10.0.0.1"].map(str::to_owned).into();
        filled(
            Entry::Certificate { keys: SERVER, authority: "ca".to_owned(), names, until: NOW + 120 },
            authority,
        )
    }

    fn verifies(authorities: &[&Secret], server: &Secret, name: &str, after_s: i64) -> bool {
        let der =
            |secret: &Secret| CertificateDer::from_pem_slice(secret.data["tls.crt"].as_bytes()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().map(|secret| der(secret)));
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build().unwrap();
        let at = UnixTime::since_unix_epoch(Duration::from_secs((NOW + after_s).unsigned_abs()));
        verifier.verify_server_cert(&der(server), &[], &name.try_into().unwrap(), &[], at).is_ok()
    }

    #[test]
    fn certificate_is_valid_only_for_its_names_and_period() {
        let authority = authority(&Secret::default());
        let server = certificate(&authority);
        let cases = [("a.hl.example.com", -60), ("10.0.0.1", 120), ("10.0.0.1", 121), ("10.0.0.2", 0)];
        let verified = cases.map(|(name, after_s)| verifies(&[&authority], &server, name, after_s));
        assert_eq!(verified, [true, true, false, false]);
    }

    #[test]
    fn renewed_ca_stays_trusted_but_replaced_ca_does_not() {
        let first = authority(&Secret::default());
        let (renewed, replaced) = (authority(&first), authority(&Secret::default()));
        assert_ne!(first.data["tls.crt"], renewed.data["tls.crt"]);
        assert!(verifies(&[&first], &certificate(&renewed), "10.0.0.1", 0));
        assert!(verifies(&[&renewed], &certificate(&first), "10.0.0.1", 0));
        assert!(!verifies(&[&first], &certificate(&replaced), "10.0.0.1", 0));
        assert!(verifies(&[&first, &replaced], &certificate(&replaced), "10.0.0.1", 0));
    }

    #[test]
    fn generated_password_is_kept_and_else_recovered_from_the_access_secret() {
        let password = |pairs: &[(&str, &str)]| {
            let data = pairs.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned()));
            let entry = Entry::Credentials {
                user: ADMINISTRATOR,
                access: "ca".to_owned(),
                client_config: BTreeMap::new(),
            };
            filled(entry, &Secret::new(data.collect())).data[PASSWORD].clone()
        };
        let copy = (SUPER_USERS, "gantry-admin:copied\ngantry-admin:previous\n");

        assert_eq!(password(&[(PASSWORD, "own\n"), copy]), "own");
        assert_eq!(password(&[copy]), "copied");
        assert_eq!(password(&[(SUPER_USERS, "root:another\n")]).len(), 2 * SECRET_BYTES);
    }

    #[test]
    fn unusable_or_key_leaking_secrets_are_detected() {
        let authority = authority(&Secret::default());
        let with = |pairs: &[(&str, &str)]| {
            let mut secret = certificate(&authority);
            secret.data.extend(pairs.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())));
            secret
        };
        let (pem, key) = (&authority.data["tls.crt"], &authority.data["tls.key"]);
        let good = with(&[("ca.crt", pem)]).facts().certificate.unwrap();
        assert_eq!((good.until, good.has_authority), (NOW + 120, true));
        for pair in
            [("tls.key", key.as_str()), ("tls.crt", ""), ("ca.crt", "x"), ("ca.crt", &format!("{pem}{key}"))]
        {
            assert!(with(&[pair]).facts().certificate.is_err(), "{}", pair.0);
        }
        let user = |name, password| with(&[("username", name), ("password", password)]).user().ok();
        assert_eq!(user("admin\n", "a:b\n").unwrap(), "admin:a:b\n");
        assert_eq!(
            [user("a", "b\nc:d"), user("a:b", "c"), user(INNER_USER, "c"), user("a", " ")],
            [const { None }; 4]
        );
    }
}
