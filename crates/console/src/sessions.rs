//! Login sessions and rate limiting of failed logins. The caller supplies the current time.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use remoting::shares::Shares;

const MAX_AGE: Duration = Duration::from_secs(8 * 3_600);
const MAX_IDLE: Duration = Duration::from_secs(30 * 60);
const MAX_SESSIONS: usize = 256;
/// Maximum number of failed logins per address and user within [`ATTEMPT_WINDOW`].
const MAX_ATTEMPTS: u32 = 10;
const MAX_ATTEMPTS_PER_ADDRESS: u32 = 100;
const ATTEMPT_WINDOW: Duration = Duration::from_secs(60);
const MAX_TRACKED: usize = 4_096;

/// Returns 144 random bits, encoded to be safe in URLs and cookies.
pub fn random_token() -> String {
    BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 18]>())
}

/// Sessions by their cookies.
pub struct Sessions<T>(HashMap<String, Entry<T>>);

struct Entry<T> {
    session: T,
    owner: String,
    opened: Instant,
    used: Instant,
}

impl<T: Clone> Sessions<T> {
    pub fn new() -> Self {
        Sessions(HashMap::new())
    }

    /// Opens a session and returns its cookie. At the limit, the owner with the most sessions loses the one that has
    /// been idle longest.
    pub fn open(&mut self, owner: &str, session: T, now: Instant) -> String {
        if self.0.len() >= MAX_SESSIONS {
            let mut shares = Shares::default();
            self.0.values().map(|entry| &*entry.owner).chain([owner]).for_each(|owner| shares.add(owner, 1));
            let evicted =
                self.0.iter().min_by_key(|(_, entry)| (Reverse(shares.held(&&*entry.owner)), entry.used));
            if let Some((cookie, _)) = evicted {
                self.close(&cookie.clone());
            }
        }
        let cookie = random_token();
        self.0.insert(cookie.clone(), Entry { session, owner: owner.to_owned(), opened: now, used: now });
        cookie
    }

    pub fn find(&mut self, cookie: &str, now: Instant) -> Option<T> {
        self.expire(now);
        let entry = self.0.get_mut(cookie)?;
        entry.used = now;
        Some(entry.session.clone())
    }

    /// Returns the cookie of a session that satisfies `is_wanted`.
    pub fn cookie_of(&self, is_wanted: impl Fn(&T) -> bool) -> Option<String> {
        self.0.iter().find(|(_, entry)| is_wanted(&entry.session)).map(|(cookie, _)| cookie.clone())
    }

    pub fn close(&mut self, cookie: &str) {
        self.0.remove(cookie);
    }

    pub fn expire(&mut self, now: Instant) {
        self.0.retain(|_, entry| now - entry.opened < MAX_AGE && now - entry.used < MAX_IDLE);
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.values().map(|entry| &entry.session)
    }
}

/// Failed and in-progress login attempts. Behind an ingress all viewers have one address, so each user name has its own
/// limit, and the address a higher one.
#[derive(Default)]
pub struct Attempts(HashMap<Key, (Instant, u32)>);

/// An address, alone or with the hash of a user name. The name itself can be as long as a form.
type Key = (IpAddr, Option<u64>);

impl Attempts {
    /// Counts an attempt and returns whether it is allowed. Counting before verification stops concurrent attempts from
    /// exceeding the limit.
    pub fn admit(&mut self, from: IpAddr, user: &str, now: Instant) -> bool {
        self.0.retain(|_, (first, _)| now - *first < ATTEMPT_WINDOW);
        let [address, name] = self.keys(from, user);
        // The address comes first, so that it cannot fill the table with names.
        self.count(address, now) <= MAX_ATTEMPTS_PER_ADDRESS && self.count(name, now) <= MAX_ATTEMPTS
    }

    /// Uncounts only this attempt, so that a valid login does not allow more guesses for another account.
    pub fn succeeded(&mut self, from: IpAddr, user: &str) {
        for key in self.keys(from, user) {
            self.0.entry(key).and_modify(|(_, count)| *count = count.saturating_sub(1));
        }
    }

    fn keys(&self, from: IpAddr, user: &str) -> [Key; 2] {
        [(from, None), (from, Some(self.0.hasher().hash_one(user)))]
    }

    fn count(&mut self, key: Key, now: Instant) -> u32 {
        // Rejecting new addresses instead would let a caller with many addresses lock everyone out. Names go
        // first and never evict their own address, or the two counters of a new address would evict each other.
        if self.0.len() >= MAX_TRACKED
            && !self.0.contains_key(&key)
            && let Some((&fewest, _)) = self
                .0
                .iter()
                .filter(|(other, _)| **other != (key.0, None))
                .min_by_key(|((_, name), (first, count))| (name.is_none(), *count, *first))
        {
            self.0.remove(&fewest);
        }
        let (_, count) = self.0.entry(key).or_insert((now, 0));
        *count += 1;
        *count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_when_idle_and_after_eight_hours_of_use() {
        let (mut sessions, start) = (Sessions::new(), Instant::now());
        let (idle, busy) = (sessions.open("a", 1, start), sessions.open("a", 2, start));
        for quarter in 1..32 {
            let now = start + MAX_IDLE / 2 * quarter;
            assert_eq!(sessions.find(&busy, now), Some(2));
            assert!(quarter < 2 || sessions.find(&idle, now).is_none());
        }
        assert_eq!(sessions.find(&busy, start + MAX_AGE), None);
    }

    #[test]
    fn guesses_are_limited_per_name_and_address_whatever_succeeds_between_them() {
        let (mut attempts, now, from) = (Attempts::default(), Instant::now(), IpAddr::from([127, 0, 0, 1]));
        for _ in 0..MAX_ATTEMPTS {
            assert!(attempts.admit(from, "ann", now));
            attempts.succeeded(from, "ann");
            assert!(attempts.admit(from, "ann", now));
        }
        assert!(!attempts.admit(from, "ann", now));
        let other_names = (0..1000).filter(|name| attempts.admit(from, &name.to_string(), now)).count();
        assert_eq!(other_names as u32, MAX_ATTEMPTS_PER_ADDRESS - MAX_ATTEMPTS - 1);
        assert!(attempts.admit([127, 0, 0, 2].into(), "ann", now));
        assert!(attempts.admit(from, "ann", now + ATTEMPT_WINDOW));
    }

    #[test]
    fn repeated_logins_of_one_user_do_not_log_out_another() {
        let (mut sessions, start) = (Sessions::new(), Instant::now());
        let (other, later) = (sessions.open("a", 1, start), start + MAX_IDLE / 2);
        (0..2 * MAX_SESSIONS).for_each(|_| _ = sessions.open("b", 2, later));
        assert_eq!((sessions.find(&other, later), sessions.iter().count()), (Some(1), MAX_SESSIONS));
    }

    #[test]
    fn guesses_from_many_addresses_do_not_lock_out_another() {
        let (now, address) = (Instant::now(), |number: usize| IpAddr::from((number as u32).to_be_bytes()));
        let mut attempts =
            Attempts((0..MAX_TRACKED).map(|number| ((address(number), None), (now, 1))).collect());
        attempts.0.insert((address(0), None), (now, MAX_ATTEMPTS_PER_ADDRESS));
        assert!(attempts.admit(address(MAX_TRACKED), "", now) && !attempts.admit(address(0), "", now));
        assert_eq!(attempts.0.len(), MAX_TRACKED);
        attempts.0.values_mut().for_each(|(_, count)| *count = MAX_ATTEMPTS);
        let guesses = (0..200).filter(|_| attempts.admit(address(MAX_TRACKED + 1), "", now)).count();
        assert!(guesses <= MAX_ATTEMPTS_PER_ADDRESS as usize, "{guesses}");
    }
}
