//! Checks whether ports are free. The result can be stale by the time it is used; a member that then cannot bind
//! reports the error itself.

use std::net::{IpAddr, TcpListener};

use crate::placement::Placement;
use crate::port_holder::port_holder;
use crate::start_error::PortInUse;

/// Returns the ports of the placements that another process listens on.
pub(crate) fn ports_in_use(placements: &[Placement]) -> Vec<PortInUse> {
    let mut in_use = Vec::new();
    for placement in placements {
        for (what, port) in
            placement.ports.labeled().filter(|(_, port)| !is_free(placement.ports.bind, *port))
        {
            let member = placement.name.clone();
            in_use.push(PortInUse { member, what, port, holder: port_holder(port) });
        }
    }
    in_use
}

pub(crate) fn is_free(bind: IpAddr, port: u16) -> bool {
    TcpListener::bind((bind, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_free_unless_a_listener_is_bound() {
        let taken = TcpListener::bind(testkit::ports::reserve()).unwrap();
        let address = taken.local_addr().unwrap();
        assert!(!is_free(address.ip(), address.port()));
        drop(taken);
        assert!(is_free(address.ip(), address.port()));
    }
}
