//! Throwaway authorities and certificates (ECDSA P-256), for tests and measurements.

use std::ops::Range;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};

/// An in-memory certificate authority.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A certificate for servers and clients, and its key.
#[derive(Clone)]
pub struct Issued {
    /// In PEM form.
    pub certificate: String,
    /// In PEM form.
    pub key: String,
}

impl Authority {
    /// Creates a CA with this common name.
    pub fn new(name: &str) -> Authority {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority(CertifiedIssuer::self_signed(params, key()).expect("the parameters are valid"))
    }

    /// Returns the CA's certificate in PEM form.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Issues a certificate for these DNS names and addresses.
    pub fn issue(&self, names: &[&str]) -> Issued {
        self.issue_for(names, 2000..3000)
    }

    /// Issues a certificate that is valid in these years.
    pub fn issue_for(&self, names: &[&str], years: Range<i32>) -> Issued {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).expect("the names are ASCII");
        (params.not_before, params.not_after) =
            (date_time_ymd(years.start, 1, 1), date_time_ymd(years.end, 1, 1));
        let key = key();
        let certificate = params.signed_by(&key, &self.0).expect("the parameters are valid");
        Issued { certificate: certificate.pem(), key: key.serialize_pem() }
    }
}

fn key() -> KeyPair {
    KeyPair::generate().expect("the system has randomness")
}
