//! Resource limits. A permit reserves an amount and releases it when dropped.

use std::collections::HashMap;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use remoting::Caller;
use remoting::shares::{self, Exceeded};

use crate::error::{Code, ResponseError, Result};

/// A limit on a resource, such as bytes or connections, and its current usage.
pub struct Budget {
    /// The name of the setting that defines the limit, for error messages.
    setting: &'static str,
    limit: usize,
    used: AtomicUsize,
    /// The budget that this one also counts against.
    parent: Option<Arc<Budget>>,
    /// Set if this is a caller's share of the parent.
    caller: Option<Caller>,
    shares: Mutex<HashMap<Caller, Weak<Budget>>>,
}

pub struct Permit {
    budget: Arc<Budget>,
    amount: usize,
}

impl Budget {
    pub fn new(setting: &'static str, limit: usize) -> Arc<Budget> {
        Budget::create(setting, limit, None, None)
    }

    /// Creates a child budget whose usage also counts against this one.
    pub fn child(self: &Arc<Self>, setting: &'static str, limit: usize) -> Arc<Budget> {
        Budget::create(setting, limit, Some(self.clone()), None)
    }

    /// Returns a caller's share of this budget, as [`remoting::shares`] defines it. Without a caller, that is all of it.
    pub fn share(self: &Arc<Self>, caller: Option<&Caller>) -> Arc<Budget> {
        let Some(caller) = caller else { return self.clone() };
        let mut shares = self.shares.lock();
        shares.get(caller).and_then(Weak::upgrade).unwrap_or_else(|| {
            let share = Budget::create(self.setting, self.limit, Some(self.clone()), Some(caller.clone()));
            shares.insert(caller.clone(), Arc::downgrade(&share));
            share
        })
    }

    /// Creates one client's part of this budget, which must be that of `maxBufferedBytes` or a share of it.
    pub fn for_client(self: &Arc<Self>) -> Arc<Budget> {
        self.child("a quarter of maxBufferedBytes per client", self.limit / 4)
    }

    /// Reserves `amount`. Succeeds while usage is below the limit, so that an amount larger than the limit can still
    /// pass.
    pub fn try_acquire(self: &Arc<Self>, amount: usize) -> Result<Permit> {
        for (level, budget) in self.ancestors().enumerate() {
            // A rejected amount never reaches the parent, where it could make another caller fail.
            if let Err(exceeded) = budget.decide(budget.used.fetch_add(amount, Relaxed), amount) {
                self.ancestors()
                    .take(level + 1)
                    .for_each(|budget| _ = budget.used.fetch_sub(amount, Relaxed));
                return Err(budget.error(exceeded));
            }
        }
        Ok(Permit { budget: self.clone(), amount })
    }

    /// Reserves `amount` regardless of the limit, for resources that are already in use.
    pub fn force_acquire(self: &Arc<Self>, amount: usize) -> Permit {
        self.ancestors().for_each(|budget| _ = budget.used.fetch_add(amount, Relaxed));
        Permit { budget: self.clone(), amount }
    }

    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns the caller whose share this budget counts against, and how much that caller holds.
    pub fn holder(&self) -> Option<(&Caller, usize)> {
        self.ancestors().find_map(|budget| Some((budget.caller.as_ref()?, budget.used())))
    }

    /// Returns the caller whose share this budget counts against.
    pub fn caller(&self) -> Option<&Caller> {
        self.holder().map(|(caller, _)| caller)
    }

    /// Returns whether this budget counts against a caller's share that is used up.
    pub fn is_share_exhausted(&self) -> bool {
        self.ancestors().any(|budget| budget.caller.is_some() && budget.decide(budget.used(), 0).is_err())
    }

    fn create(
        setting: &'static str,
        limit: usize,
        parent: Option<Arc<Budget>>,
        caller: Option<Caller>,
    ) -> Arc<Budget> {
        Arc::new(Budget {
            setting,
            limit,
            used: AtomicUsize::new(0),
            parent,
            caller,
            shares: Mutex::default(),
        })
    }

    fn decide(&self, held: usize, amount: usize) -> Result<(), Exceeded> {
        match (&self.caller, &self.parent) {
            // The cap lets a message pass that is larger than any share of a small limit.
            (Some(_), Some(whole)) => {
                shares::decide(self.limit, whole.used(), || Some(held), amount.min(self.limit / 2).max(1))
            }
            _ if held < self.limit => Ok(()),
            _ => Err(Exceeded::Limit),
        }
    }

    #[cold]
    fn error(&self, exceeded: Exceeded) -> ResponseError {
        let Budget { setting, limit, .. } = self;
        match (&self.caller, exceeded) {
            (Some(caller), Exceeded::Share) => ResponseError::new(
                Code::TooManyRequests,
                format_args!(
                    "{caller} has used its share of this server's limit of {limit} ({setting}); retry later or add replicas"
                ),
            ),
            _ => ResponseError::limit_reached(setting, *limit),
        }
    }

    /// Returns this budget, followed by its parents.
    fn ancestors(&self) -> impl Iterator<Item = &Budget> {
        std::iter::successors(Some(self), |budget| budget.parent.as_deref())
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        let (Some(caller), Some(whole)) = (&self.caller, &self.parent) else { return };
        let mut shares = whole.shares.lock();
        // A new share may already have replaced this one.
        if shares.get(caller).is_some_and(|share| share.strong_count() == 0) {
            shares.remove(caller);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.budget.ancestors().for_each(|budget| _ = budget.used.fetch_sub(self.amount, Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exhausted_child_does_not_block_others_and_rejections_reserve_nothing() {
        let parent = Budget::new("whole", 10);
        let (one, other) = (parent.child("one", 4), parent.child("other", 8));
        let first = one.try_acquire(5).unwrap();
        assert_eq!(one.try_acquire(1).err(), Some(ResponseError::limit_reached("one", 4)));
        let second = other.try_acquire(5).unwrap();
        assert_eq!(other.try_acquire(1).err(), Some(ResponseError::limit_reached("whole", 10)));
        drop((first, second));
        assert_eq!([parent.used(), one.used(), other.used()], [0; 3]);
    }

    #[test]
    fn all_clients_of_a_user_count_against_one_share() {
        let whole = Budget::new("whole", 100);
        let fill = |user: Option<&str>| {
            let caller = user.map(|name| Caller::User(name.into()));
            Vec::from_iter(std::iter::from_fn(|| {
                whole.share(caller.as_ref()).for_client().try_acquire(1).ok()
            }))
        };
        let held = [Some("a"), Some("b"), Some("a"), None].map(fill);
        assert_eq!(held.map(|permits| permits.len()), [80, 16, 0, 4]);
        assert_eq!((whole.used(), whole.shares.lock().len()), (0, 0));
    }
}
