//! Authenticates the sender of a request and checks its permissions. The caller decides whether to enforce the result
//! (see mode `Report`) and logs it.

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

/// System topics that hold messages of all topics. Access also requires `Get` on the cluster, because a permission on
/// `Topic:*` alone would bypass every `Deny`.
const SHARED_TOPICS: [&str; 4] = [SCHEDULE_TOPIC, TIMER_TOPIC, HALF_TOPIC, CHECK_MAX_TIME_TOPIC];

/// The handling of requests that lack a required permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Mode {
    /// Requests are not checked.
    #[default]
    Off,
    /// Unauthorized requests are counted and logged, but served.
    Report,
    /// Unauthorized requests are rejected.
    Enforce,
}

/// A server's access control configuration, from its settings and credential files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// Whether requests are checked, and whether the result is enforced.
    pub mode: Mode,
    /// The decision for topics and groups that no ACL entry matches.
    pub default: Decision,
    /// The credentials that members use among themselves. A name may have several secrets.
    pub inner_users: Vec<Credentials>,
    /// Super users that no request can change. A name may have several secrets.
    pub super_users: Vec<Credentials>,
}

/// Authenticates and authorizes the requests of one server. A change of policy or users applies to every request that
/// is checked after the changing call returns.
pub struct Gate {
    server: Server,
    mode: AtomicU8,
    /// Incremented after each change of `directory`, to invalidate the connections' cached accounts.
    generation: AtomicU64,
    directory: ArcSwap<Directory>,
}

/// All users, replaced as a whole.
#[derive(Clone, Default)]
struct Directory {
    default: Decision,
    /// The users from the policy. They shadow stored users of the same name.
    configured: HashMap<String, Arc<Account>>,
    stored: HashMap<Arc<str>, Arc<Account>>,
}

/// Per-connection cache, so that consecutive requests of one user need no lookup and no allocation.
#[derive(Default)]
pub struct Visitor {
    fields: SortedFields,
    /// The directory generation at the last lookup, and the account that it found.
    last: Option<(u64, Arc<Account>)>,
}

/// An authenticated caller.
#[derive(Debug, Clone)]
pub struct Who {
    pub account: Arc<Account>,
    /// The source address that ACL entries are matched against.
    pub from: IpAddr,
}

impl Gate {
    /// Makes one that is off and knows nobody.
    pub fn new(server: Server) -> Gate {
        Gate { server, mode: AtomicU8::new(0), generation: AtomicU64::new(0), directory: ArcSwap::default() }
    }

    /// Returns whether requests must be checked. This atomic load is the only cost of mode `Off`.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.mode.load(Ordering::Acquire) != Mode::Off as u8
    }

    pub fn mode(&self) -> Mode {
        [Mode::Off, Mode::Report, Mode::Enforce][usize::from(self.mode.load(Ordering::Acquire))]
    }

    /// Returns the kind of server whose requests are checked.
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Authenticates and authorizes a request, regardless of the mode. Every request's signature is verified: if a
    /// connection were trusted after its first request, replaying one recorded request would give full access.
    ///
    /// # Errors
    /// The first reason to reject the request. The body is not decoded until the signature is verified.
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

    /// Returns the account `name` if `mac` is its signature of `content`. Used by the proxy and the gateway.
    ///
    /// # Errors
    /// The user is unknown or disabled, or the signature is wrong.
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
        // The default never applies to the cluster: a user who may update the cluster can remove any `Deny`.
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

    /// Returns the account `name` if it exists and is enabled.
    ///
    /// # Errors
    /// The name is empty, or the user is unknown or disabled.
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

    /// Applies a policy. If an inner user and a super user have the same name, the super user is ignored.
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

    /// Replaces all stored users. If a name occurs twice, the later account wins.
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

    /// Authenticates a request and calls `then` with the effective user and source address. The inner user may
    /// substitute both with the `onBehalfOf` field.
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
        // Load the generation before the directory, so that the next request detects a change in between.
        let generation = self.generation.load(Ordering::Acquire);
        let account = match last.take() {
            Some((of, account)) if of == generation && account.name == name => account,
            _ => self.enabled(name)?,
        };
        Ok(&last.insert((generation, account)).1)
    }
}
