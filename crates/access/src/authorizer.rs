//! The gate: who sends a request, and whether they may. It only judges; what a refusal means in mode `Report`, and who
//! hears of it, is up to its caller.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use arc_swap::ArcSwap;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC, SCHEDULE_TOPIC, TIMER_TOPIC};
use protocol::signature::{ACCESS_KEY, Credentials, ON_BEHALF_OF, SortedFields};

use crate::account::{Account, Rank};
use crate::needs::{Need, Server};
use crate::refused::{Reason, Refused};
use crate::resource::{Actions, Kind};
use crate::rights::Decision;

/// These hold messages of all topics, so a right on `Topic:*` alone would get around every `Deny`.
const SHARED_TOPICS: [&str; 4] = [SCHEDULE_TOPIC, TIMER_TOPIC, HALF_TOPIC, CHECK_MAX_TIME_TOPIC];

/// What becomes of requests without the right.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Mode {
    /// Nobody looks.
    #[default]
    Off,
    /// They are counted, logged and served.
    Report,
    /// They are refused.
    Enforce,
}

/// What a server's settings and files say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// Whether requests are judged.
    pub mode: Mode,
    /// What holds for topics and groups that no entry matches.
    pub default: Decision,
    /// As whom members speak to each other; a name may have several secrets.
    pub inner_users: Vec<Credentials>,
    /// Super users that no request can change; likewise.
    pub super_users: Vec<Credentials>,
}

/// Judges the requests of one server. A change holds for every request that is judged after it returns.
pub struct Gate {
    server: Server,
    mode: AtomicU8,
    /// Grows after each change of the directory.
    generation: AtomicU64,
    directory: ArcSwap<Directory>,
}

/// All users, replaced as a whole.
#[derive(Clone, Default)]
struct Directory {
    default: Decision,
    /// They hide stored users of the same name.
    configured: HashMap<String, Arc<Account>>,
    stored: HashMap<Arc<str>, Arc<Account>>,
}

/// What one connection keeps, so that a request like the last one takes no lookup and no allocation.
#[derive(Default)]
pub struct Visitor {
    fields: SortedFields,
    /// The user that the last request named, and the generation in which it was looked up.
    last: Option<(u64, Arc<Account>)>,
}

/// An authenticated caller.
#[derive(Debug, Clone)]
pub struct Who {
    /// The user.
    pub account: Arc<Account>,
    /// The address that rights go by.
    pub from: IpAddr,
}

impl Gate {
    /// Makes one that is off and knows nobody.
    pub fn new(server: Server) -> Gate {
        Gate { server, mode: AtomicU8::new(0), generation: AtomicU64::new(0), directory: ArcSwap::default() }
    }

    /// Says whether requests are to be judged. One load, which is all that `Off` costs.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.mode.load(Ordering::Acquire) != Mode::Off as u8
    }

    /// Returns the mode.
    pub fn mode(&self) -> Mode {
        [Mode::Off, Mode::Report, Mode::Enforce][usize::from(self.mode.load(Ordering::Acquire))]
    }

    /// Returns whose requests it judges.
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Judges a request, whatever the mode. Every request's signature is checked: a connection that is trusted after its
    /// first would be open to whoever repeats a recorded one.
    ///
    /// # Errors
    /// The first reason to refuse. No body is decoded before the signature is known to be right.
    pub fn admit(
        &self,
        visitor: &mut Visitor,
        from: IpAddr,
        frame: &FrameView<'_>,
        now_ms: impl Fn() -> i64,
    ) -> Result<(), Refused> {
        if self.server.is_public(RequestCode(frame.header.code)) {
            return Ok(());
        }
        self.as_caller(visitor, from, frame, now_ms, |account, from, fields| {
            if self.server.is_for_members(frame) {
                return self.authorize(account, &Need::Rank(Rank::Inner), from);
            }
            if account.rank >= Rank::Super {
                return Ok(());
            }
            let mut verdict = Ok(());
            let read = self.server.needs(frame, fields, &mut |need| {
                if verdict.is_ok() {
                    verdict = self.authorize(account, &need, from);
                }
            });
            read.map_err(|_| Refused::malformed(&account.name, "its body cannot be read")).and(verdict)
        })
    }

    /// Returns who has signed a request, for the few whose answer depends on it.
    ///
    /// # Errors
    /// The request proves nobody's identity.
    pub fn identify(&self, from: IpAddr, frame: &FrameView<'_>, now_ms: i64) -> Result<Who, Refused> {
        let who = |account: &Arc<Account>, from, _: &SortedFields| Ok(Who { account: account.clone(), from });
        self.as_caller(&mut Visitor::default(), from, frame, || now_ms, who)
    }

    /// Returns the user who has made `mac` of `content`, as gRPC clients do.
    ///
    /// # Errors
    /// The user is unknown or disabled, or has another password.
    pub fn authenticate(
        &self,
        name: &str,
        content: &[u8],
        mac: &[u8],
        now_ms: i64,
    ) -> Result<Arc<Account>, Refused> {
        let account = self.enabled(name)?;
        let is_signed = account.has_key(|key| key.verifies(content, mac), || now_ms);
        if is_signed { Ok(account) } else { Err(Refused::signature(name)) }
    }

    /// Decides one need.
    ///
    /// # Errors
    /// The user may not.
    pub fn authorize(&self, account: &Account, need: &Need<'_>, from: IpAddr) -> Result<(), Refused> {
        let refuse = |reason, kind: Kind, name: Option<&str>, why| {
            let resource = format!("{kind:?}:{}", name.unwrap_or("*"));
            Err(Refused::forbidden(reason, &account.name, &resource, from, why))
        };
        let cluster = self.server.cluster();
        let (kind, name, actions) = match *need {
            Need::Rank(Rank::Inner) if account.rank < Rank::Inner => {
                return refuse(Reason::NoRight, Kind::Cluster, cluster, "only the inner user may ask this");
            }
            _ if account.rank >= Rank::Super => return Ok(()),
            Need::Rank(Rank::Normal) => return Ok(()),
            Need::Rank(_) => {
                return refuse(Reason::NoRight, Kind::Cluster, cluster, "only super users may ask this");
            }
            Need::Cluster(actions) => (Kind::Cluster, cluster, actions),
            Need::On(kind, name, actions) => (kind, Some(name), actions),
        };
        // Never for the cluster: whoever may change it can remove any `Deny`.
        let by_default = || kind != Kind::Cluster && self.directory.load().default == Decision::Allow;
        match account.rights.decide(kind, name, actions, from) {
            Some(Decision::Deny) => refuse(Reason::Denied, kind, name, "the decision is deny"),
            None if !by_default() => refuse(Reason::NoRight, kind, name, "no matched policies"),
            _ if kind == Kind::Topic && name.is_some_and(|name| SHARED_TOPICS.contains(&name)) => {
                self.authorize(account, &Need::Cluster(Actions::GET), from)
            }
            _ => Ok(()),
        }
    }

    /// Returns a user, stored or configured.
    pub fn account(&self, name: &str) -> Option<Arc<Account>> {
        let directory = self.directory.load();
        directory.configured.get(name).or_else(|| directory.stored.get(name)).cloned()
    }

    /// Returns a user who may be let in.
    ///
    /// # Errors
    /// The user is unknown or disabled.
    pub fn enabled(&self, name: &str) -> Result<Arc<Account>, Refused> {
        match self.account(name) {
            _ if name.is_empty() => Err(Refused::unsigned()),
            None => Err(Refused::unknown(name)),
            Some(account) if account.disabled => Err(Refused::disabled(name)),
            Some(account) => Ok(account),
        }
    }

    /// Returns the names of the policy's users.
    pub fn configured(&self) -> Vec<String> {
        self.directory.load().configured.keys().cloned().collect()
    }

    /// Puts a policy in force. A name that is an inner user's is no super user's.
    pub fn set_policy(&self, policy: &Policy) {
        let mut configured: HashMap<String, Arc<Account>> = HashMap::new();
        for (rank, all) in [(Rank::Inner, &policy.inner_users), (Rank::Super, &policy.super_users)] {
            for Credentials { user, secret } in all {
                let account =
                    configured.entry(user.clone()).or_insert_with(|| Arc::new(Account::new(user, rank)));
                if account.rank == rank {
                    Arc::make_mut(account).accept(Some(secret), None);
                }
            }
        }
        self.change(|directory| {
            (directory.default, directory.configured) = (policy.default, configured.clone())
        });
        self.mode.store(policy.mode as u8, Ordering::Release);
    }

    /// Adds or replaces a stored user.
    pub fn put_account(&self, account: Account) {
        let account = Arc::new(account);
        self.change(|directory| _ = directory.stored.insert(account.name.as_str().into(), account.clone()));
    }

    /// Removes a stored user.
    pub fn remove_account(&self, name: &str) {
        if self.directory.load().stored.contains_key(name) {
            self.change(|directory| _ = directory.stored.remove(name));
        }
    }

    /// Replaces all stored users; of two with one name the later counts.
    pub fn set_accounts(&self, accounts: impl Iterator<Item = Account>) {
        let stored: HashMap<_, _> =
            accounts.map(|account| (account.name.as_str().into(), Arc::new(account))).collect();
        self.change(|directory| directory.stored = stored.clone());
    }

    fn change(&self, edit: impl Fn(&mut Directory)) {
        self.directory.rcu(|directory| {
            let mut directory = Directory::clone(directory);
            edit(&mut directory);
            directory
        });
        self.generation.fetch_add(1, Ordering::Release);
    }

    /// Authenticates a request, and calls `then` with the user and the address that it is judged by.
    fn as_caller<T>(
        &self,
        Visitor { fields, last }: &mut Visitor,
        from: IpAddr,
        frame: &FrameView<'_>,
        now_ms: impl Fn() -> i64,
        then: impl FnOnce(&Arc<Account>, IpAddr, &SortedFields) -> Result<T, Refused>,
    ) -> Result<T, Refused> {
        let read = fields.read(&frame.header.ext);
        let name = fields.get(ACCESS_KEY).unwrap_or("");
        let verdict = read.map_err(|why| Refused::malformed(name, why)).and_then(|()| {
            let account = self.remembered(last, name)?;
            if !account
                .has_key(|key| fields.is_signed_with(key, RequestCode(frame.header.code), frame.body), now_ms)
            {
                return Err(Refused::signature(name));
            }
            let Some(client) = (account.rank == Rank::Inner).then(|| fields.get(ON_BEHALF_OF)).flatten()
            else {
                return then(account, from, fields);
            };
            let client = client.rsplit_once('@').and_then(|(name, from)| Some((name, from.parse().ok()?)));
            let (name, from) =
                client.ok_or_else(|| Refused::malformed(name, "onBehalfOf is not name@address"))?;
            then(&self.enabled(name)?, from, fields)
        });
        fields.clear();
        verdict
    }

    fn remembered<'v>(
        &self,
        last: &'v mut Option<(u64, Arc<Account>)>,
        name: &str,
    ) -> Result<&'v Arc<Account>, Refused> {
        // Before the directory is read, so that a change in between is noticed the next time.
        let generation = self.generation.load(Ordering::Acquire);
        let account = match last.take() {
            Some((of, account)) if of == generation && account.name == name => account,
            _ => self.enabled(name)?,
        };
        Ok(&last.insert((generation, account)).1)
    }
}
