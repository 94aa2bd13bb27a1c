//! Divides a limit among callers, so that no caller can take all of it. A caller may hold at most four times what
//! stays free: the first one can reach 80 % of the limit, the next one 80 % of the rest, and so on. Unlike a fixed
//! share, this needs no setting and no knowledge of how many callers there are. Does no I/O and takes no lock.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

/// How many times the free part of a limit one caller may hold.
const HELD_PER_FREE: usize = 4;

/// The reason why a caller may not take more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exceeded {
    /// All callers together have reached the limit.
    Limit,
    /// The rest of the limit is reserved for callers that hold less.
    Share,
}

/// Decides whether `amount` more fits into a limit. `held` returns how much of `used` the caller holds, or `None` if it may
/// use the whole limit. It is called only near the limit. A caller that holds nothing may always take one free unit.
///
/// # Errors
/// The limit or the caller's share would be exceeded.
pub fn decide(
    limit: usize,
    used: usize,
    held: impl FnOnce() -> Option<usize>,
    amount: usize,
) -> Result<(), Exceeded> {
    if amount == 0 {
        return Ok(());
    }
    let free = limit.checked_sub(used.saturating_add(amount)).ok_or(Exceeded::Limit)?;
    let is_too_much = |held: usize| held + amount > free.saturating_mul(HELD_PER_FREE).max(1);
    if is_too_much(used) && held().is_some_and(is_too_much) { Err(Exceeded::Share) } else { Ok(()) }
}

/// What each caller holds of one limit. Callers that hold nothing have no entry.
#[derive(Debug)]
pub struct Shares<K> {
    used: usize,
    held: HashMap<K, usize>,
}

impl<K> Default for Shares<K> {
    fn default() -> Self {
        Shares { used: 0, held: HashMap::new() }
    }
}

impl<K: Hash + Eq> Shares<K> {
    /// Returns what all callers hold together.
    pub fn used(&self) -> usize {
        self.used
    }

    pub fn held<Q: Hash + Eq + ?Sized>(&self, caller: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.held.get(caller).copied().unwrap_or(0)
    }

    /// Returns the caller that holds the most, and how much.
    pub fn largest(&self) -> Option<(&K, usize)> {
        self.held.iter().map(|(caller, held)| (caller, *held)).max_by_key(|(_, held)| *held)
    }

    /// Records `amount` if [`decide`] allows it.
    ///
    /// # Errors
    /// The limit or the caller's share would be exceeded.
    pub fn try_add(&mut self, caller: K, amount: usize, limit: usize) -> Result<(), Exceeded> {
        decide(limit, self.used, || Some(self.held(&caller)), amount).map(|()| self.add(caller, amount))
    }

    /// Records `amount` regardless of any limit.
    pub fn add(&mut self, caller: K, amount: usize) {
        if amount > 0 {
            self.used += amount;
            *self.held.entry(caller).or_default() += amount;
        }
    }

    /// Releases `amount`, or all that the caller holds if that is less.
    pub fn remove<Q: Hash + Eq + ?Sized>(&mut self, caller: &Q, amount: usize)
    where
        K: Borrow<Q>,
    {
        let Some(held) = self.held.get_mut(caller) else { return };
        let amount = amount.min(*held);
        *held -= amount;
        self.used -= amount;
        if *held == 0 {
            self.held.remove(caller);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_caller_leaves_a_fifth_of_what_it_found() {
        let mut shares = Shares::default();
        let taken = ["a", "b", "c"]
            .map(|caller| (0..1000).take_while(|_| shares.try_add(caller, 1, 1000).is_ok()).count());
        assert_eq!(taken, [800, 160, 32]);
        assert_eq!(shares.try_add("a", 1, 1000), Err(Exceeded::Share));
        assert_eq!(shares.try_add("d", 9, 1000), Err(Exceeded::Limit));
        assert_eq!(shares.try_add("d", 6, 1000), Ok(()));
        shares.remove("a", usize::MAX);
        assert_eq!((shares.used(), shares.largest()), (198, Some((&"b", 160))));
    }

    #[test]
    fn a_share_applies_to_the_first_request_and_only_to_known_callers() {
        for (used, held, amount, expected) in [
            (0, Some(0), 80, Ok(())),
            (0, Some(0), 81, Err(Exceeded::Share)),
            (99, Some(0), 1, Ok(())),
            (0, None, 100, Ok(())),
            (0, None, 101, Err(Exceeded::Limit)),
            (200, Some(200), 0, Ok(())),
        ] {
            assert_eq!(decide(100, used, || held, amount), expected, "{used} {held:?} {amount}");
        }
    }
}
