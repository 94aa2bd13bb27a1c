//! Proxies on this machine. Port 8081 is popular and no member depends on a proxy's address, so a proxy whose port is taken
//! moves to the next free one.

use std::collections::BTreeMap;

use manifest::Role;

use crate::free_ports::is_free_for;
use crate::ports::{PROXY_SEATS, Seat, ports};
use crate::world::{World, ordinal, role};

/// Gives each new proxy a seat, which it keeps as long as the runner lives. Returns a note for each one that had to move.
pub(crate) fn seat_new(world: &World, offset: u16, seats: &mut BTreeMap<String, u32>) -> Vec<String> {
    let mut notes = Vec::new();
    for pod in world.pods_in_order().into_iter().filter(|pod| role(pod) == Role::Proxy) {
        if seats.contains_key(&pod.name) {
            continue;
        }
        let usual = ordinal(pod);
        let is_free = |seat: &u32| {
            !seats.values().any(|given| given == seat) && is_free_for(Seat::Proxy(*seat), offset)
        };
        let seat = (usual..PROXY_SEATS.into()).find(is_free).unwrap_or(usual);
        seats.insert(pod.name.clone(), seat);
        if seat != usual
            && let [Ok(from), Ok(to)] = [usual, seat].map(|seat| ports(Seat::Proxy(seat), offset))
        {
            notes.push(format!(
                "{} listens on port {}: port {} or health port {} is in use",
                pod.name, to.remoting, from.remoting, from.health
            ));
        }
    }
    notes
}
