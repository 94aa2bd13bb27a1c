//! The rustls configurations for each side of a handshake, for TLS 1.2 and 1.3.

use std::sync::{Arc, LazyLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, ServerConfig, SignatureScheme};

use crate::{Authorities, Error, Identity, MEMBER_NAME};

/// Returns the crypto provider. It is always passed explicitly, so that providers compiled in by other crates do not
/// matter.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    static RING: LazyLock<Arc<CryptoProvider>> =
        LazyLock::new(|| Arc::new(rustls::crypto::ring::default_provider()));
    RING.clone()
}

/// Whether clients must present a certificate, and which CAs are trusted for it.
#[derive(Clone, Copy)]
pub enum ClientAuth<'a> {
    /// No certificate is requested.
    None,
    /// A certificate is optional, but must be from these CAs if presented.
    Optional(&'a Authorities),
    /// A certificate from these CAs is required.
    Required(&'a Authorities),
}

/// The TLS configuration for accepting connections.
#[derive(Clone)]
pub struct ServerTls(pub(crate) Arc<ServerConfig>);

impl ServerTls {
    /// Returns a server that presents `identity`.
    pub fn new(identity: &Identity, clients: ClientAuth<'_>) -> ServerTls {
        let builder = |trusted: &Authorities| {
            WebPkiClientVerifier::builder_with_provider(trusted.0.clone(), provider())
        };
        let verifier = match clients {
            ClientAuth::None => Ok(WebPkiClientVerifier::no_client_auth()),
            ClientAuth::Optional(trusted) => builder(trusted).allow_unauthenticated().build(),
            ClientAuth::Required(trusted) => builder(trusted).build(),
        };
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports both versions")
            .with_client_cert_verifier(verifier.expect("there is at least one authority"))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())));
        // Connections are long-lived, and a resumed session would skip the check of a certificate that has expired.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        ServerTls(Arc::new(config))
    }
}

/// The servers that a client trusts.
#[derive(Debug, Clone)]
pub enum Trust {
    /// Servers with a certificate from these CAs.
    Only(Authorities),
    /// Any server, as Apache's clients do by default. This prevents eavesdropping, but not man-in-the-middle attacks.
    Any,
}

/// The TLS configuration for opening connections.
#[derive(Clone)]
pub struct ClientTls {
    config: Arc<ClientConfig>,
    name: Option<ServerName<'static>>,
}

impl ClientTls {
    /// Creates a client configuration. A `server_name` is sent as SNI and required in the certificate. Without one, no
    /// name is checked, as in Apache's clients: routes contain addresses that certificates rarely list.
    ///
    /// # Errors
    /// The name is neither a DNS name nor an IP address.
    pub fn new(
        trust: Trust,
        identity: Option<&Identity>,
        server_name: Option<&str>,
    ) -> Result<ClientTls, Error> {
        let name = server_name.map(parse_name).transpose()?;
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Verifier { trust, checks_name: name.is_some() }));
        let mut config = match identity {
            Some(identity) => {
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())))
            }
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        Ok(ClientTls { config: Arc::new(config), name })
    }

    /// Starts a handshake with `host:port`. The caller performs the I/O.
    ///
    /// # Errors
    /// The host is neither a DNS name nor an IP address.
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

/// The server and client configurations for mutual TLS between a cluster's servers (its members). Both present the
/// member certificate, which is issued for [`MEMBER_NAME`].
#[derive(Clone)]
pub struct MemberTls {
    pub(crate) server: ServerTls,
    pub(crate) client: ClientTls,
}

impl MemberTls {
    /// Creates the configurations for a member of the cluster whose CAs are `authorities`.
    pub fn new(identity: &Identity, authorities: &Authorities) -> MemberTls {
        let client = ClientTls::new(Trust::Only(authorities.clone()), Some(identity), Some(MEMBER_NAME));
        MemberTls {
            server: ServerTls::new(identity, ClientAuth::Required(authorities)),
            client: client.expect("the members' name is a DNS name"),
        }
    }
}

/// Returns whether a verified certificate is a member certificate. Its CA may also have issued others.
pub(crate) fn is_member_certificate(certificate: &CertificateDer<'_>) -> bool {
    match (ParsedCertificate::try_from(certificate), parse_name(MEMBER_NAME)) {
        (Ok(certificate), Ok(name)) => verify_server_name(&certificate, &name).is_ok(),
        _ => false,
    }
}

/// rustls' standard verification, with the name check made optional.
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
