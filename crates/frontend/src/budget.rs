//! Resource limits. A permit reserves an amount and releases it when dropped.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::error::{ResponseError, Result};

/// A limit on a resource, such as bytes or connections, and its current usage.
pub struct Budget {
    /// The name of the setting that defines the limit, for error messages.
    setting: &'static str,
    limit: usize,
    used: AtomicUsize,
    /// The budget that this one also counts against.
    parent: Option<Arc<Budget>>,
}

pub struct Permit {
    budget: Arc<Budget>,
    amount: usize,
}

impl Budget {
    pub fn new(setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget { setting, limit, used: AtomicUsize::new(0), parent: None })
    }

    /// Creates a child budget whose usage also counts against this one.
    pub fn child(self: &Arc<Self>, setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget { setting, limit, used: AtomicUsize::new(0), parent: Some(self.clone()) })
    }

    /// Creates one client's part of this budget, which must be that of `maxBufferedBytes`.
    pub fn for_client(self: &Arc<Self>) -> Arc<Budget> {
        self.child("a quarter of maxBufferedBytes per client", self.limit / 4)
    }

    /// Reserves `amount`. Succeeds while usage is below the limit, so that an amount larger than the limit can still
    /// pass.
    pub fn try_acquire(self: &Arc<Self>, amount: usize) -> Result<Permit> {
        let permit = Permit { budget: self.clone(), amount };
        let mut exhausted = None;
        for budget in self.ancestors() {
            if budget.used.fetch_add(amount, Relaxed) >= budget.limit {
                exhausted = Some(budget);
            }
        }
        exhausted.map_or(Ok(permit), |budget| Err(ResponseError::limit_reached(budget.setting, budget.limit)))
    }

    /// Reserves `amount` regardless of the limit, for resources that are already in use.
    pub fn force_acquire(self: &Arc<Self>, amount: usize) -> Permit {
        self.ancestors().for_each(|budget| _ = budget.used.fetch_add(amount, Relaxed));
        Permit { budget: self.clone(), amount }
    }

    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns this budget, followed by its parents.
    fn ancestors(&self) -> impl Iterator<Item = &Budget> {
        std::iter::successors(Some(self), |budget| budget.parent.as_deref())
    }
}

impl Permit {
    /// Replaces this permit with one for another amount of the same budget.
    pub fn resize(self, amount: usize) -> Result<Permit> {
        let budget = self.budget.clone();
        drop(self);
        budget.try_acquire(amount)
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
}
