//! Sources of certificates: a CA that the operator manages, or a Secret that an administrator or cert-manager provides.

use std::collections::BTreeSet;

use manifest::cluster::{ClientAuth, IssuerType, Tls};
use serde_json::json;

use super::chain::Origin;
use super::{Decision, lacks, secret, source, unusable};
use crate::access::{Entry, MEMBER_NAME, SERVER};
use crate::desired::Desired;
use crate::labels::{SECRET_CONTENTS, annotation};
use crate::resources::certificates;
use crate::resources::child::kept_with_volumes;
use crate::step::{Action, Step, Waiting};
use crate::topology::Topology;

/// A CA's validity as a multiple of the certificate validity. The CA is renewed at half of it, because clients keep
/// copies.
const CA_VALIDITY_FACTOR: i64 = 20;

/// Returns the source of the client-facing certificate, if it is usable.
pub(super) fn server_origin(
    desired: &Desired,
    topology: &Topology,
    tls: &Tls,
    decision: &mut Decision,
) -> Option<Origin> {
    let mut names = certificates::names(desired, topology);
    if tls.issuer.kind == IssuerType::SelfSigned {
        // For `gantry up` and forwarded ports.
        names.extend(["localhost", "127.0.0.1"].map(str::to_owned));
        let origin = authority(desired, desired.names.authority(), names, decision)?;
        return Some(Origin { alternative_names: certificates::alternative_names(tls).collect(), ..origin });
    }

    let name = tls.issuer.secret_name.clone().unwrap_or_else(|| desired.names.certificate());
    external_origin(desired, tls, name).map_err(|waiting| decision.waiting.push(waiting)).ok()
}

/// Returns the source of the members' certificate. Members have a dedicated CA, because a company CA would authenticate
/// everyone in the company.
pub(super) fn member_origin(desired: &Desired, decision: &mut Decision) -> Option<Origin> {
    authority(desired, desired.names.members_authority(), BTreeSet::from([MEMBER_NAME.to_owned()]), decision)
}

fn external_origin(desired: &Desired, tls: &Tls, name: String) -> Result<Origin, Waiting> {
    const FIELD: &str = "spec.tls.issuer";
    let remedy = match (tls.issuer.kind, desired.observed.operator.certificate_kind) {
        (IssuerType::CertManager, true) => {
            "cert-manager has not issued it yet; see the Certificate of that name"
        }
        (IssuerType::CertManager, false) => {
            "the kind Certificate is unknown here or may not be read; install cert-manager, and restart Gantry's operator"
        }
        _ => "create it with the keys tls.crt, tls.key and ca.crt",
    };

    let now = desired.now.as_second();
    let (version, until) = match source(desired, FIELD, &name, remedy)? {
        Some(found) => {
            let certificate = found.certificate.as_ref().map_err(|why| unusable(FIELD, &name, why))?;
            if !(certificate.since..certificate.until).contains(&now) {
                return Err(unusable(FIELD, &name, "its certificate has expired or is not valid yet"));
            }
            if tls.client_auth != ClientAuth::None && !certificate.has_authority {
                return Err(unusable(FIELD, &name, "it has no ca.crt, which spec.tls.clientAuth needs"));
            }
            (found.version.clone(), certificate.until)
        }
        None => {
            let known = desired.access.as_ref().and_then(|record| record.server.as_ref());
            (known.map(|chain| chain.version.clone()).unwrap_or_default(), now + desired.validity_s())
        }
    };

    Ok(Origin {
        id: name.clone(),
        secret: name,
        version,
        external_expiry: Some(until),
        names: BTreeSet::new(),
        alternative_names: BTreeSet::new(),
    })
}

/// Creates or renews a self-signed CA. A renewal keeps the name and key, so the old and the new CA certificate verify
/// the same certificates.
fn authority(
    desired: &Desired,
    name: String,
    names: BTreeSet<String>,
    decision: &mut Decision,
) -> Option<Origin> {
    let observed = secret(desired, &name);
    let now = desired.now.as_second();
    let validity_s = CA_VALIDITY_FACTOR * desired.validity_s();
    let recorded = observed
        .filter(|observed| !lacks(observed, SERVER.certificate))
        .and_then(|observed| annotation(&observed.json, SECRET_CONTENTS)?.parse::<i64>().ok());
    let lasting = recorded.filter(|until| until - now > validity_s / 2);
    let until = lasting.unwrap_or(now + validity_s);

    let mut object = super::object(desired, &name, &json!(until));
    if name == desired.names.authority() {
        object = kept_with_volumes(desired, object);
    }

    if let Some(broken) = observed.filter(|it| !it.foreign && !it.deleting && lacks(it, SERVER.key)) {
        let action = Action::Delete { object: object.reference, uid: broken.uid.clone() };
        decision.steps.push(Step::non_disruptive(
            action,
            format!("Secret {name} has no {}: it is recreated", SERVER.key),
        ));
        return None;
    }

    let entry = lasting.is_none().then(|| Entry::Authority { name: name.clone(), until });
    let event = (observed.is_some() && entry.is_some()).then_some("CertificateRenewed");
    let reason = format!("the authority in Secret {name} is issued");
    let is_owned = decision.write(desired, object, entry.into_iter().collect(), reason, event);

    let id = observed.map(|observed| observed.uid.clone()).unwrap_or_default();
    is_owned.then(|| Origin {
        secret: name,
        id,
        version: until.to_string(),
        external_expiry: None,
        names,
        alternative_names: BTreeSet::new(),
    })
}
