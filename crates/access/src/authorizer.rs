//! Authenticates the sender of a request and checks its permissions. The caller decides whether to enforce the result
//! (see mode `Report`) and logs it.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::names::PENDING_TOPICS;
use protocol::signature::{ACCESS_KEY, Credentials, ON_BEHALF_OF, SortedFields};

use crate::account::{Account, Privilege};
use crate::error::{AccessDenied, Reason};
use crate::mqtt::{self, MqttAction};
use crate::permissions::Decision;
use crate::quota::{Meter, QuotaPolicy};
use crate::requirements::{Requirement, Server};
use crate::resource::{Actions, Kind};

/// System topics that hold messages of all topics. Access also requires `Get` on the cluster, because a permission on
/// `Topic:*` alone would bypass every `Deny`.
const SHARED_TOPICS: [&str; 4] = PENDING_TOPICS;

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
    /// Users that may send to and consume from every topic, and that no request can change. A name may have several
    /// secrets.
    pub application_users: Vec<Credentials>,
    /// Tells a client without credentials where they are.
    pub credentials_hint: Option<String>,
    pub quotas: QuotaPolicy,
}

/// Authenticates and authorizes the requests of one server. A change of policy or users applies to every request that
/// is checked after the changing call returns.
pub struct Authorizer {
    server: Server,
    mode: AtomicU8,
    /// Incremented after each change of `directory`, to invalidate the connections' cached accounts.
    generation: AtomicU64,
    directory: ArcSwap<Directory>,
    /// Serializes changes, because they also configure the meters, which all directories share.
    changing: Mutex<()>,
}

/// All users, replaced as a whole.
#[derive(Clone, Default)]
struct Directory {
    default: Decision,
    quotas: QuotaPolicy,
    credentials_hint: Option<String>,
    /// The users from the policy. They shadow stored users of the same name.
    configured: HashMap<String, Arc<Account>>,
    stored: HashMap<Arc<str>, Arc<Account>>,
}

impl Directory {
    /// Returns the entry of a stored account.
    fn metered(&self, account: Account) -> (Arc<str>, Arc<Account>) {
        let current = self.stored.get(account.name.as_str());
        (account.name.as_str().into(), self.with_meter(account, current))
    }

    /// Adds a meter to an account if quotas apply to it. The meter of its `current` version is kept, so that a change of
    /// its password or permissions does not refill its quotas.
    fn with_meter(&self, mut account: Account, current: Option<&Arc<Account>>) -> Arc<Account> {
        let quotas = self.quotas.effective(account.quotas, account.privilege);
        let current = current.and_then(|current| current.meter.clone());
        let meter = current.or_else(|| quotas.map(|_| Arc::new(Meter::new(&account.name))));
        // A meter that is no longer needed becomes unlimited, because waiting requests may still hold it.
        meter.iter().for_each(|meter| meter.configure(quotas.unwrap_or_default(), self.quotas.report_only));
        account.meter = quotas.and(meter);
        Arc::new(account)
    }
}

/// Per-connection cache, so that consecutive requests of one user need no lookup and no allocation.
#[derive(Default)]
pub struct AuthCache {
    fields: SortedFields,
    /// The directory generation at the last lookup, and the account that it found, unless authentication failed.
    last: Option<(u64, Arc<Account>)>,
}

impl AuthCache {
    /// Returns the user whose signature was verified on the last request that needed one.
    #[inline]
    pub fn user(&self) -> Option<&Arc<Account>> {
        self.last.as_ref().map(|(_, account)| account)
    }
}

/// The last successful check of a connection's password, for [`Authorizer::reauthenticate`].
pub struct Verified {
    /// The account at that time.
    pub account: Arc<Account>,
    generation: u64,
    until_ms: Option<i64>,
}

/// An authenticated caller.
#[derive(Debug, Clone)]
pub struct Principal {
    pub account: Arc<Account>,
    /// The source address that ACL entries are matched against.
    pub from: IpAddr,
}

impl Authorizer {
    /// Creates an authorizer in mode `Off`, without users.
    pub fn new(server: Server) -> Authorizer {
        Authorizer {
            server,
            mode: AtomicU8::new(0),
            generation: AtomicU64::new(0),
            directory: ArcSwap::default(),
            changing: Mutex::default(),
        }
    }

    /// Returns whether requests must be checked. This atomic load is the only cost of mode `Off`.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.mode.load(Ordering::Acquire) != Mode::Off as u8
    }

    pub fn mode(&self) -> Mode {
        [Mode::Off, Mode::Report, Mode::Enforce][usize::from(self.mode.load(Ordering::Acquire))]
    }

    /// Returns a number that increases with every change of users, permissions or policy.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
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
        cache: &mut AuthCache,
        from: IpAddr,
        frame: &FrameView<'_>,
        now_ms: impl Fn() -> i64,
    ) -> Result<(), AccessDenied> {
        if self.server.is_public(RequestCode(frame.header.code)) {
            return Ok(());
        }
        self.with_authenticated(cache, from, frame, now_ms, |account, from, fields| {
            if self.server.is_internal_request(frame) {
                return self.authorize(account, &Requirement::Privilege(Privilege::Inner), from);
            }
            if account.privilege >= Privilege::Super {
                return Ok(());
            }
            let mut result = Ok(());
            let read = self.server.requirements(frame, fields, &mut |requirement| {
                if result.is_ok() {
                    result = self.authorize(account, &requirement, from);
                }
            });
            read.map_err(|_| AccessDenied::malformed(&account.name, "its body cannot be read")).and(result)
        })
    }

    /// Returns the user who signed a request, for handlers whose response depends on the user.
    ///
    /// # Errors
    /// The request cannot be authenticated.
    pub fn identify(
        &self,
        from: IpAddr,
        frame: &FrameView<'_>,
        now_ms: i64,
    ) -> Result<Principal, AccessDenied> {
        let principal =
            |account: &Arc<Account>, from, _: &SortedFields| Ok(Principal { account: account.clone(), from });
        self.with_authenticated(&mut AuthCache::default(), from, frame, || now_ms, principal)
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
    ) -> Result<Arc<Account>, AccessDenied> {
        let account = self.enabled_account(name)?;
        let is_signed = account.has_key(|key| key.verifies(content, mac), || now_ms);
        if is_signed { Ok(account) } else { Err(AccessDenied::signature(name)) }
    }

    /// Like [`Authorizer::authenticate`] for a connection whose arguments never change. It verifies the signature only if
    /// users have changed or a password has expired since `last`.
    ///
    /// # Errors
    /// The user is unknown or disabled, or the signature is wrong. `last` is then unchanged.
    pub fn reauthenticate<'v>(
        &self,
        last: &'v mut Option<Verified>,
        (name, content, mac): (&str, &[u8], &[u8]),
        now_ms: fn() -> i64,
    ) -> Result<&'v Arc<Account>, AccessDenied> {
        // Load the generation before the directory, so that the next call detects a change in between.
        let generation = self.generation();
        let is_current = |last: &mut Verified| {
            last.generation == generation && last.until_ms.is_none_or(|until_ms| now_ms() < until_ms)
        };
        let verified = match last.take_if(is_current) {
            Some(verified) => verified,
            None => {
                let now_ms = now_ms();
                let account = self.authenticate(name, content, mac, now_ms)?;
                Verified { generation, until_ms: account.next_expiry(now_ms), account }
            }
        };
        Ok(&last.insert(verified).account)
    }

    /// Checks an action of an MQTT client.
    ///
    /// # Errors
    /// The user lacks the permission.
    pub fn authorize_mqtt(
        &self,
        account: &Account,
        client_id: &str,
        action: MqttAction<'_>,
        from: IpAddr,
    ) -> Result<(), AccessDenied> {
        let (reason, detail) = match self.decide_mqtt(account, client_id, action, from) {
            Some(Decision::Allow) => return Ok(()),
            Some(Decision::Deny) => (Reason::Denied, "the decision is deny"),
            None => (Reason::NoPermission, "no matched policies"),
        };
        Err(AccessDenied::forbidden(reason, &account.name, &action.resources(), from, detail))
    }

    /// Like [`Authorizer::authorize_mqtt`], without the cost of an error. `None` means that nothing allows the action.
    pub fn decide_mqtt(
        &self,
        account: &Account,
        client_id: &str,
        action: MqttAction<'_>,
        from: IpAddr,
    ) -> Option<Decision> {
        if account.privilege >= Privilege::Super {
            return Some(Decision::Allow);
        }
        let client = mqtt::Client { permissions: &account.permissions, user: &account.name, client_id, from };
        client.decide(action, || self.directory.load().default)
    }

    /// Checks one requirement against an account.
    ///
    /// # Errors
    /// The user lacks the permission.
    pub fn authorize(
        &self,
        account: &Account,
        requirement: &Requirement<'_>,
        from: IpAddr,
    ) -> Result<(), AccessDenied> {
        let deny = |reason, kind: Kind, name: Option<&str>, detail| {
            let resource = format!("{kind:?}:{}", name.unwrap_or("*"));
            Err(AccessDenied::forbidden(reason, &account.name, &resource, from, detail))
        };
        let cluster = self.server.cluster();
        let (kind, name, actions) = match *requirement {
            Requirement::Privilege(required) if account.privilege < required => {
                let detail = match required {
                    Privilege::Inner => "only the inner user may send this request",
                    _ => "only super users may send this request",
                };
                return deny(Reason::NoPermission, Kind::Cluster, cluster, detail);
            }
            Requirement::Privilege(_) => return Ok(()),
            _ if account.privilege >= Privilege::Super => return Ok(()),
            Requirement::Cluster(actions) => (Kind::Cluster, cluster, actions),
            Requirement::On(kind, name, actions) => (kind, Some(name), actions),
        };
        // The default never applies to the cluster: a user who may update the cluster can remove any `Deny`.
        let by_default = || kind != Kind::Cluster && self.directory.load().default == Decision::Allow;
        match account.permissions.decide(kind, name, actions, from) {
            Some(Decision::Deny) => deny(Reason::Denied, kind, name, "the decision is deny"),
            None if !by_default() => deny(Reason::NoPermission, kind, name, "no matched policies"),
            _ if kind == Kind::Topic && name.is_some_and(|name| SHARED_TOPICS.contains(&name)) => {
                self.authorize(account, &Requirement::Cluster(Actions::GET), from)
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
    pub fn enabled_account(&self, name: &str) -> Result<Arc<Account>, AccessDenied> {
        match self.account(name) {
            _ if name.is_empty() => Err(self.unsigned()),
            None => Err(AccessDenied::unknown(name)),
            Some(account) if account.disabled => Err(AccessDenied::disabled(name)),
            Some(account) => Ok(account),
        }
    }

    /// Returns the error for a request without credentials, which says where they are.
    #[cold]
    pub fn unsigned(&self) -> AccessDenied {
        AccessDenied::unsigned().with_hint(self.credentials_hint().as_deref())
    }

    /// Returns the sentence that tells a client without credentials where they are.
    pub fn credentials_hint(&self) -> Option<String> {
        self.directory.load().credentials_hint.clone()
    }

    /// Returns whether a user is one of the policy's.
    pub fn is_configured(&self, name: &str) -> bool {
        self.directory.load().configured.contains_key(name)
    }

    /// Returns the names of the policy's users.
    pub fn configured(&self) -> Vec<String> {
        self.directory.load().configured.keys().cloned().collect()
    }

    /// Returns the meters of all users that have one.
    pub fn meters(&self) -> Vec<Arc<Meter>> {
        let directory = self.directory.load();
        let stored =
            directory.stored.values().filter(|account| !directory.configured.contains_key(&account.name));
        stored.chain(directory.configured.values()).filter_map(|account| account.meter.clone()).collect()
    }

    /// Applies a policy. If it has a name with several privilege levels, all but the highest are ignored.
    pub fn set_policy(&self, policy: &Policy) {
        let configured = configured_accounts(policy);

        self.change(|directory| {
            directory.default = policy.default;
            directory.credentials_hint.clone_from(&policy.credentials_hint);
            if std::mem::replace(&mut directory.quotas, policy.quotas) != policy.quotas {
                directory.stored = directory
                    .stored
                    .values()
                    .map(|account| directory.metered(Account::clone(account)))
                    .collect();
            }

            let entry = |(name, account): (String, Account)| {
                let account = match account.privilege {
                    Privilege::Normal => directory.with_meter(account, directory.configured.get(&name)),
                    Privilege::Super | Privilege::Inner => Arc::new(account),
                };
                (name, account)
            };
            directory.configured = configured.into_iter().map(entry).collect();
        });
        self.mode.store(policy.mode as u8, Ordering::Release);
    }

    /// Adds or replaces a stored user.
    pub fn put_account(&self, account: Account) {
        self.change(|directory| directory.stored.extend([directory.metered(account)]));
    }

    /// Removes a stored user.
    pub fn remove_account(&self, name: &str) {
        if self.directory.load().stored.contains_key(name) {
            self.change(|directory| _ = directory.stored.remove(name));
        }
    }

    /// Replaces all stored users. If a name occurs twice, the later account wins.
    pub fn set_accounts(&self, accounts: impl Iterator<Item = Account>) {
        self.change(|directory| {
            directory.stored = accounts.map(|account| directory.metered(account)).collect()
        });
    }

    fn change(&self, edit: impl FnOnce(&mut Directory)) {
        let _changing = self.changing.lock();
        let mut directory = Directory::clone(&self.directory.load());
        edit(&mut directory);
        self.directory.store(Arc::new(directory));
        self.generation.fetch_add(1, Ordering::Release);
    }

    /// Authenticates a request and calls `then` with the effective user and source address. The inner user may
    /// substitute both with the `onBehalfOf` field.
    fn with_authenticated<T>(
        &self,
        AuthCache { fields, last }: &mut AuthCache,
        from: IpAddr,
        frame: &FrameView<'_>,
        now_ms: impl Fn() -> i64,
        then: impl FnOnce(&Arc<Account>, IpAddr, &SortedFields) -> Result<T, AccessDenied>,
    ) -> Result<T, AccessDenied> {
        let read = fields.read(&frame.header.ext);
        let name = fields.get(ACCESS_KEY).unwrap_or("");
        let read = read.inspect_err(|_| *last = None);
        let result = read.map_err(|detail| AccessDenied::malformed(name, detail)).and_then(|()| {
            let account = self.cached_account(last, name)?;
            if !account
                .has_key(|key| fields.is_signed_with(key, RequestCode(frame.header.code), frame.body), now_ms)
            {
                *last = None;
                return Err(AccessDenied::signature(name));
            }
            let Some(client) =
                (account.privilege == Privilege::Inner).then(|| fields.get(ON_BEHALF_OF)).flatten()
            else {
                return then(account, from, fields);
            };
            let client = client.rsplit_once('@').and_then(|(name, from)| Some((name, from.parse().ok()?)));
            let (name, from) =
                client.ok_or_else(|| AccessDenied::malformed(name, "onBehalfOf is not name@address"))?;
            then(&self.enabled_account(name)?, from, fields)
        });
        fields.clear();
        result
    }

    fn cached_account<'v>(
        &self,
        last: &'v mut Option<(u64, Arc<Account>)>,
        name: &str,
    ) -> Result<&'v Arc<Account>, AccessDenied> {
        // Load the generation before the directory, so that the next request detects a change in between.
        let generation = self.generation.load(Ordering::Acquire);
        let account = match last.take() {
            Some((cached, account)) if cached == generation && account.name == name => account,
            _ => self.enabled_account(name)?,
        };
        Ok(&last.insert((generation, account)).1)
    }
}

/// Returns the users of a policy by name.
fn configured_accounts(policy: &Policy) -> HashMap<String, Account> {
    let levels = [
        (Privilege::Inner, &policy.inner_users),
        (Privilege::Super, &policy.super_users),
        (Privilege::Normal, &policy.application_users),
    ];

    let mut accounts = HashMap::new();
    for (privilege, all) in levels {
        for Credentials { user, secret } in all {
            let account =
                accounts.entry(user.clone()).or_insert_with(|| Account::configured(user, privilege));
            if account.privilege == privilege {
                account.add_key(Some(secret), None);
            }
        }
    }
    accounts
}
