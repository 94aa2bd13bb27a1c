//! The credentials for calling a cluster's servers (its members): the account (the inner user) and the certificate with
//! which they authenticate to each other.

use std::sync::Arc;

use client::tls::Connector;
use client::{ClientOptions, Connections, Credentials, Signer};
use planner::access::{INNER_USERS, MEMBER, requires_member_tls};

use crate::Secret;

/// The inner user and member certificate of one cluster. The default sends unsigned requests in plain text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Caller(Arc<Secret>);

impl Caller {
    /// Takes the credentials from the Secret `<cluster>-access`.
    pub fn from_secret(access: &Secret) -> Caller {
        Caller(Arc::new(access.clone()))
    }

    /// Returns the client options for TLS and request signing.
    pub fn options(&self) -> ClientOptions {
        ClientOptions { tls: self.connector(), signer: Signer::new(self.user()), ..ClientOptions::default() }
    }

    /// Returns new connections with these options.
    pub fn connections(&self) -> Connections {
        Connections::new(self.options())
    }

    pub(crate) fn user(&self) -> Option<Credentials> {
        Credentials::parse_lines(self.0.get(INNER_USERS).ok()?).ok()?.into_iter().next()
    }

    /// Returns a connector that falls back to plain text until all members are known to use TLS.
    pub(crate) fn connector(&self) -> Connector {
        let pem = [MEMBER.certificate, MEMBER.key, MEMBER.authorities]
            .map(|key| self.0.get(key).map(str::as_bytes));
        let [Ok(certificate), Ok(key), Ok(authorities)] = pem else { return Connector::default() };
        Connector::member(certificate, key, authorities, !requires_member_tls(&self.0.data)).unwrap_or_else(|error| {
            tracing::warn!("cannot load the member certificate: {error}; remove member.crt from its Secret to get a new one");
            Connector::default()
        })
    }
}
