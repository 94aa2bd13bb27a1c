//! What each side of a handshake presents and verifies: rustls' configurations, for TLS 1.2 and 1.3.

use std::sync::{Arc, LazyLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, ServerConfig, SignatureScheme};

use crate::{Authorities, Error, Identity, MEMBER_NAME};

/// Always named, so that it does not matter which providers other crates compile in.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    static RING: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    RING.clone()
}

/// Whether clients present a certificate, and whose.
#[derive(Clone, Copy)]
pub enum ClientAuth<'a> {
    /// None is asked for.
    None,
    /// One that is presented must be from these authorities.
    Optional(&'a Authorities),
    /// One from these authorities is required.
    Required(&'a Authorities),
}

/// The side that accepts.
#[derive(Clone)]
pub struct ServerSide(pub(crate) Arc<ServerConfig>);

impl ServerSide {
    /// Returns a server that presents `identity`.
    pub fn new(identity: &Identity, clients: ClientAuth<'_>) -> ServerSide {
        let of = |trusted: &Authorities| {
            WebPkiClientVerifier::builder_with_provider(trusted.0.clone(), provider())
        };
        let verifier = match clients {
            ClientAuth::None => Ok(WebPkiClientVerifier::no_client_auth()),
            ClientAuth::Optional(trusted) => of(trusted).allow_unauthenticated().build(),
            ClientAuth::Required(trusted) => of(trusted).build(),
        };
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports both versions")
            .with_client_cert_verifier(verifier.expect("there is at least one authority"))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())));
        // Connections are long-lived, and a resumed session would skip the check of a certificate that has expired.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        ServerSide(Arc::new(config))
    }
}

/// Which servers a client believes.
#[derive(Debug, Clone)]
pub enum Trust {
    /// Those with a certificate from these authorities.
    Only(Authorities),
    /// All, as Apache's clients do by default. This stops eavesdroppers, but no man in the middle.
    Anybody,
}

/// The side that connects.
#[derive(Clone)]
pub struct ClientSide {
    config: Arc<ClientConfig>,
    name: Option<ServerName<'static>>,
}

impl ClientSide {
    /// Returns a client. With a `server_name` it asks for that name and requires it in the certificate. Without one it
    /// checks no name, like Apache's clients: routes hold addresses that certificates rarely list.
    ///
    /// # Errors
    /// The name is neither a DNS name nor an address.
    pub fn new(
        trust: Trust,
        identity: Option<&Identity>,
        server_name: Option<&str>,
    ) -> Result<ClientSide, Error> {
        let name = server_name.map(parse_name).transpose()?;
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier { trust, checks_name: name.is_some() }));
        let mut config = match identity {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own.key.clone()))),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        Ok(ClientSide { config: Arc::new(config), name })
    }

    /// Begins a handshake with `host:port`; the caller moves its bytes.
    ///
    /// # Errors
    /// The host is neither a DNS name nor an address.
    pub fn begin(&self, addr: &str) -> Result<ClientConnection, Error> {
        let host = addr.rsplit_once(':').map_or(addr, |(host, _)| host).trim_matches(['[', ']']);
        let name = self.name.clone().map_or_else(|| parse_name(host), Ok)?;
        ClientConnection::new(self.config.clone(), name).map_err(|e| Error(e.to_string()))
    }
}

fn parse_name(name: &str) -> Result<ServerName<'static>, Error> {
    ServerName::try_from(name.to_owned())
        .map_err(|_| Error(format!("server name {name}: allowed is a DNS name or an IP address")))
}

/// Both sides of a member: each presents the members' certificate and requires it of the other.
#[derive(Clone)]
pub struct MemberSides {
    pub(crate) server: ServerSide,
    pub(crate) client: ClientSide,
}

impl MemberSides {
    /// Returns the sides of a member of the cluster that `authorities` stand for.
    pub fn new(identity: &Identity, authorities: &Authorities) -> MemberSides {
        let client = ClientSide::new(Trust::Only(authorities.clone()), Some(identity), Some(MEMBER_NAME));
        MemberSides {
            server: ServerSide::new(identity, ClientAuth::Required(authorities)),
            client: client.expect("the members' name is a DNS name"),
        }
    }
}

/// Says whether a verified certificate is a member's. Its authority may have issued others too.
pub(crate) fn names_member(certificate: &CertificateDer<'_>) -> bool {
    match (ParsedCertificate::try_from(certificate), parse_name(MEMBER_NAME)) {
        (Ok(certificate), Ok(name)) => verify_server_name(&certificate, &name).is_ok(),
        _ => false,
    }
}

/// rustls' own checks, of which that of the name is optional.
#[derive(Debug)]
struct Verifier {
    trust: Trust,
    checks_name: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Trust::Only(Authorities(roots)) = &self.trust {
            let leaf = ParsedCertificate::try_from(leaf)?;
            let algorithms = provider().signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&leaf, roots, intermediates, now, algorithms)?;
            if self.checks_name {
                verify_server_name(&leaf, name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}
