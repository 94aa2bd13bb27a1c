//! Limits on what clients leave in memory between requests. An entry of a table owns a [`Reservation`], so every way of
//! removing the entry also returns its part of the limit.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::Caller;
use remoting::shares::{Exceeded, Shares, decide};

use crate::base::error::ResponseError;
use crate::base::settings::config::Config;
use crate::base::tenant::Tenant;

/// Memory of a suspended request that the limits on their number cover. Only the excess is reserved, so that ordinary
/// long polls keep working when the memory is used up.
pub const SUSPENDED_BYTES: usize = 2048;

/// The budgets of a broker.
pub struct Budgets {
    /// Estimated bytes of members, subscriptions, locks, filters and relayed responses.
    pub memory: Budget,
    /// Number of suspended pulls.
    pub pulls: Budget,
    /// Number of suspended pops and notifications.
    pub pops: Budget,
    /// Number of suspended pops and notifications of lite topics.
    pub lite_pops: Budget,
}

/// A handle to one limit, of which each tenant may reserve its share.
#[derive(Debug, Clone)]
pub struct Budget(Arc<Limit>);

#[derive(Debug)]
struct Limit {
    name: &'static str,
    value: usize,
    /// All that is reserved, and the part of it that tenants hold.
    used: Mutex<(usize, Shares<Caller>)>,
}

/// A part of a budget, which is released on drop. The default is empty.
#[derive(Debug, Default)]
pub struct Reservation {
    budget: Option<Budget>,
    tenant: Option<Tenant>,
    amount: usize,
}

impl Budgets {
    /// Creates the budgets with nothing reserved.
    pub fn new(config: &Config) -> Budgets {
        Budgets {
            memory: Budget::new("maxClientStateBytes", config.max_client_state_bytes),
            pulls: Budget::new("maxParkedPulls", config.max_suspended_pulls),
            pops: Budget::new("maxPopPollingSize", config.pop.waiting),
            lite_pops: Budget::new("maxParkedPulls", config.max_suspended_pulls),
        }
    }
}

impl Budget {
    /// Creates a budget. Errors refer to it by `name`.
    pub fn new(name: &'static str, value: usize) -> Budget {
        Budget(Arc::new(Limit { name, value, used: Mutex::default() }))
    }

    /// Reserves an amount for the current tenant.
    ///
    /// # Errors
    /// The limit or the tenant's share would be exceeded.
    pub fn reserve(&self, amount: usize) -> Result<Reservation, ResponseError> {
        let mut reservation = Reservation::default();
        self.resize(&mut reservation, amount).map(|()| reservation)
    }

    /// Changes the amount of a reservation, which must be empty or of this budget, and charges it to the current tenant.
    /// Only growth can fail, so a client can always renew what it has.
    ///
    /// # Errors
    /// The limit or the tenant's share would be exceeded. The reservation is unchanged.
    pub fn resize(&self, reservation: &mut Reservation, amount: usize) -> Result<(), ResponseError> {
        if amount == 0 && reservation.amount == 0 {
            return Ok(());
        }

        let Limit { name, value, used } = &*self.0;
        let tenant = Tenant::current();
        let (used, shares) = &mut *used.lock();
        let held = || tenant.as_ref().map(|tenant| shares.held(&tenant.holder));
        decide(*value, *used, held, amount.saturating_sub(reservation.amount)).map_err(|exceeded| {
            let reason = explain(exceeded);
            ResponseError::busy(format!(
                "no room within {name}={value}{reason}; use fewer clients or raise {name}"
            ))
        })?;

        reservation.release(used, shares);
        *used += amount;
        tenant.iter().for_each(|tenant| shares.add(tenant.holder.clone(), amount));
        reservation.budget.get_or_insert_with(|| self.clone());
        reservation.tenant = tenant;
        reservation.amount = amount;
        Ok(())
    }
}

impl Reservation {
    /// Returns the tenant that last made or renewed the reservation.
    pub fn tenant(&self) -> Option<&Tenant> {
        self.tenant.as_ref()
    }

    /// Returns how much is reserved.
    pub fn amount(&self) -> usize {
        self.amount
    }

    fn release(&self, used: &mut usize, shares: &mut Shares<Caller>) {
        *used -= self.amount;
        self.tenant.iter().for_each(|tenant| shares.remove(&tenant.holder, self.amount));
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(Budget(limit)) = &self.budget {
            let (used, shares) = &mut *limit.used.lock();
            self.release(used, shares);
        }
    }
}

/// Returns the text that follows a limit in an error.
pub fn explain(exceeded: Exceeded) -> &'static str {
    match exceeded {
        Exceeded::Limit => "",
        Exceeded::Share => ", of which this user has used its share",
    }
}

/// Frees the slots of a map that is mostly empty, because no reservation covers them.
pub fn shrink<K: Hash + Eq, V>(map: &mut HashMap<K, V>) {
    map.shrink_to(2 * map.len());
}
