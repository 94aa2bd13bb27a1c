//! Decides which addresses may replicate the log without a member certificate. The replication protocol has no credentials.

use std::net::IpAddr;
use std::sync::Arc;

use access::AccessDenied;

use crate::catalog::state::Catalog;

/// Admits or rejects a slave's address. The future of an admitted one resolves if a peer that connected before ACLs were
/// enforced turns out not to be a member.
pub fn admit_slave(catalog: &Arc<Catalog>, from: IpAddr) -> Option<impl Future<Output = ()> + use<>> {
    let catalog = catalog.clone();
    may_replicate(&catalog, from).then_some(async move {
        while !catalog.callers.is_trusted_slave(from) {
            // No address is recorded while access control is off, so give slaves a full interval to send a signed
            // request.
            let was_on = catalog.access.authorizer.is_on();
            tokio::time::sleep(catalog.config.ha.housekeeping).await;
            if was_on && !may_replicate(&catalog, from) {
                return;
            }
        }
        std::future::pending().await
    })
}

fn may_replicate(catalog: &Catalog, from: IpAddr) -> bool {
    !catalog.access.authorizer.is_on()
        || catalog.callers.is_trusted_slave(from)
        || !catalog.access.on_denied(&AccessDenied::unsigned(), from, "FOLLOW_LOG")
}
