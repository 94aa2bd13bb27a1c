//! Resource limits. A permit reserves an amount and releases it when dropped.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::refusal::Refusal;

/// A limit on a resource, such as bytes or connections, and its current usage.
pub struct Budget {
    /// The name of the setting that defines the limit, for error messages.
    setting: &'static str,
    limit: usize,
    used: AtomicUsize,
    /// The budget that this one also counts against.
    whole: Option<Arc<Budget>>,
}

pub struct Permit {
    budget: Arc<Budget>,
    amount: usize,
}

impl Budget {
    pub fn new(setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget { setting, limit, used: AtomicUsize::new(0), whole: None })
    }

    /// Creates a child budget whose usage also counts against this one.
    pub fn share(self: &Arc<Self>, setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget { setting, limit, used: AtomicUsize::new(0), whole: Some(self.clone()) })
    }

    /// Succeeds while anything is left, so that no amount is too large ever to get through.
    pub fn take(self: &Arc<Self>, amount: usize) -> Result<Permit, Refusal> {
        let permit = Permit { budget: self.clone(), amount };
        let mut spent = None;
        for budget in self.levels() {
            if budget.used.fetch_add(amount, Relaxed) >= budget.limit {
                spent = Some(budget);
            }
        }
        spent.map_or(Ok(permit), |budget| Err(Refusal::over(budget.setting, budget.limit)))
    }

    /// Reserves `amount` regardless of the limit, for resources that are already in use.
    pub fn charge(self: &Arc<Self>, amount: usize) -> Permit {
        self.levels().for_each(|budget| _ = budget.used.fetch_add(amount, Relaxed));
        Permit { budget: self.clone(), amount }
    }

    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns this budget, followed by its parents.
    fn levels(&self) -> impl Iterator<Item = &Budget> {
        std::iter::successors(Some(self), |budget| budget.whole.as_deref())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.budget.levels().for_each(|budget| _ = budget.used.fetch_sub(self.amount, Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spent_share_leaves_the_rest_to_others_and_refusals_take_nothing() {
        let whole = Budget::new("whole", 10);
        let (one, other) = (whole.share("one", 4), whole.share("other", 8));
        let first = one.take(5).unwrap();
        assert_eq!(one.take(1).err(), Some(Refusal::over("one", 4)));
        let second = other.take(5).unwrap();
        assert_eq!(other.take(1).err(), Some(Refusal::over("whole", 10)));
        drop((first, second));
        assert_eq!([whole.used(), one.used(), other.used()], [0; 3]);
    }
}
