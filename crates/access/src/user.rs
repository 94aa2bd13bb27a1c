//! A user as brokers store and replicate it, and the requests that create, update and delete users and ACLs.

use protocol::bodies::acl::{self, AclInfo, DISABLE, ENABLE, NORMAL, Quotas, REPLACE, SUPER, UserInfo};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::signature::Secret;
use serde::{Deserialize, Serialize};

use crate::account::{Account, Privilege, is_disabled, is_super};
use crate::error::{InvalidEdit, printable};
use crate::permissions::{self, Permissions};
use crate::resource::Pattern;
use crate::sealed::{Keyring, Sealed};

/// Maximum length of a user name or password, in bytes.
const MAX_TEXT_BYTES: usize = 255;
/// The encryption context for a list of users. It cannot collide with a user name, which has no control characters.
const LIST_CONTEXT: &str = "\nusers";

/// A user with its ACL and its encrypted passwords.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredUser {
    pub name: String,
    password: Sealed,
    /// The previous password and its expiry, in ms since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    previous: Option<(Sealed, i64)>,
    #[serde(rename = "super")]
    is_super: bool,
    disabled: bool,
    #[serde(flatten, with = "stored_permissions")]
    permissions: Permissions,
    #[serde(default, skip_serializing_if = "Quotas::is_empty")]
    quotas: Quotas,
}

impl StoredUser {
    /// Returns whether the user has any quota.
    pub fn has_quotas(&self) -> bool {
        !self.quotas.is_empty()
    }

    /// Creates a user from another broker's response.
    ///
    /// # Errors
    /// The same errors as for a request that creates the user or the ACL.
    pub fn from_wire(
        user: &UserInfo,
        acl: Option<&AclInfo>,
        keys: &Keyring,
    ) -> Result<StoredUser, InvalidEdit> {
        let permissions = Permissions::parse(acl.map_or(&[], |acl| &acl.policies))?;
        Ok(StoredUser { permissions, ..StoredUser::create(user, keys)? })
    }

    /// Returns the user in its response format, with the passwords that `keys` can decrypt.
    pub fn info(&self, keys: &Keyring) -> UserInfo {
        UserInfo {
            password: keys.open(&self.name, &self.password),
            previous_password: self.previous.as_ref().and_then(|(sealed, _)| keys.open(&self.name, sealed)),
            previous_until_ms: self.previous.as_ref().map(|(_, until_ms)| *until_ms),
            quotas: (!self.quotas.is_empty()).then_some(self.quotas),
            user_status: Some(if self.disabled { DISABLE } else { ENABLE }.to_owned()),
            user_type: Some(if self.is_super { SUPER } else { NORMAL }.to_owned()),
            username: self.name.clone(),
        }
    }

    /// Returns the entries whose resource contains `filter`, if there are any.
    pub fn acl(&self, filter: &str) -> Option<AclInfo> {
        let policies = self.permissions.policies(filter);
        (!policies.is_empty()).then(|| AclInfo { policies, subject: acl::subject(&self.name) })
    }

    /// Returns the user in the form that the authorizer uses.
    pub fn account(&self, keys: &Keyring) -> Account {
        Account::from_parts(&self.info(keys), self.is_super, self.disabled, self.permissions.clone())
    }

    /// Re-encrypts the passwords with the first key. A password that no key decrypts stays unchanged.
    pub fn resealed(mut self, keys: &Keyring) -> StoredUser {
        for sealed in
            std::iter::once(&mut self.password).chain(self.previous.as_mut().map(|(sealed, _)| sealed))
        {
            if let Some(fresh) =
                keys.open(&self.name, sealed).and_then(|secret| keys.seal(&self.name, &secret))
            {
                *sealed = fresh;
            }
        }
        self
    }

    /// Returns the user with only the entries that name servers need, or `None` if it may not administer `cluster`.
    pub fn as_administrator(&self, cluster: &str) -> Option<StoredUser> {
        let permissions =
            if self.is_super { Permissions::default() } else { self.permissions.on_cluster(cluster)? };
        Some(StoredUser { permissions, ..self.clone() })
    }

    fn create(user: &UserInfo, keys: &Keyring) -> Result<StoredUser, InvalidEdit> {
        let name = user.username.clone();
        if name.len() > MAX_TEXT_BYTES || name.contains(char::is_control) {
            return Err(InvalidEdit::new(format!(
                "a username has at most {MAX_TEXT_BYTES} bytes and no control characters"
            )));
        }
        let password = seal(&name, &user.password, keys)?.ok_or_else(no_password)?;
        let (permissions, quotas) = Default::default();
        StoredUser { name, password, previous: None, is_super: false, disabled: false, permissions, quotas }
            .update(user, keys)
    }

    fn update(mut self, user: &UserInfo, keys: &Keyring) -> Result<StoredUser, InvalidEdit> {
        let password = seal(&self.name, &user.password, keys)?;
        if password.is_some() || user.previous_until_ms.is_some() {
            // Idempotent: repeating the request keeps the same previous password.
            let replaced = match password.filter(|password| *password != self.password) {
                Some(password) => Some(std::mem::replace(&mut self.password, password)),
                None => self.previous.take().map(|(sealed, _)| sealed),
            };
            self.previous =
                seal(&self.name, &user.previous_password, keys)?.or(replaced).zip(user.previous_until_ms);
        }
        self.is_super = is_super(user)?.unwrap_or(self.is_super);
        self.disabled = is_disabled(user)?.unwrap_or(self.disabled);
        self.quotas = user.quotas.unwrap_or(self.quotas);
        Ok(self)
    }
}

/// Stores `Mqtt:` entries in a field of their own. Earlier versions ignore that field, but could not read a user that
/// had such an entry in `rights`, and so would miss its other changes or fail to start.
mod stored_permissions {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::permissions::Permissions;

    #[derive(Serialize, Deserialize)]
    struct Fields {
        rights: Permissions,
        #[serde(default, skip_serializing_if = "Permissions::is_empty")]
        mqtt: Permissions,
    }

    pub fn serialize<S: Serializer>(all: &Permissions, serializer: S) -> Result<S::Ok, S::Error> {
        Fields { rights: all.part(false), mqtt: all.part(true) }.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Permissions, D::Error> {
        Fields::deserialize(deserializer).map(|fields| fields.rights.with(&fields.mqtt))
    }
}

/// A list of users, as a master sends it to slaves and name servers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredUsers {
    /// Sorted by name.
    pub users: Vec<StoredUser>,
}

protocol::json_bodies!(StoredUsers);

impl StoredUsers {
    /// Encrypts the list as a whole, which proves that a cluster member created it.
    pub fn seal(&self, keys: &Keyring) -> Option<Sealed> {
        keys.seal(LIST_CONTEXT, &Secret::new(serde_json::to_string(self).ok()?))
    }

    /// Decrypts a list that [`StoredUsers::seal`] encrypted.
    pub fn open(sealed: &Sealed, keys: &Keyring) -> Option<StoredUsers> {
        serde_json::from_str(keys.open(LIST_CONTEXT, sealed)?.expose()).ok()
    }
}

/// A well-formed request to change one user.
#[derive(Debug, Clone)]
pub struct Edit {
    /// The name of the user to change.
    pub name: String,
    kind: EditKind,
}

#[derive(Debug, Clone)]
enum EditKind {
    Create(UserInfo),
    Update(UserInfo),
    Delete,
    AddPermissions(Permissions),
    SetPermissions(Permissions),
    /// Deletes one entry, identified by `(is_default, resource)`, or all entries if `None`.
    DeletePermissions(Option<(bool, Pattern)>),
}

impl Edit {
    /// Parses a request for which [`crate::changes_users`] is true.
    ///
    /// # Errors
    /// The request is invalid, regardless of which users exist.
    pub fn read(frame: &FrameView<'_>) -> Result<Edit, InvalidEdit> {
        let field = |name| frame.header.ext.get(name).filter(|value| !value.trim().is_empty());
        let name = subject_of(frame).ok_or_else(|| InvalidEdit::new("username can not be blank"))?;
        let user = || decode(frame.body).map(|user| UserInfo { username: name.clone(), ..user });
        let permissions = || match Permissions::parse(&decode::<AclInfo>(frame.body)?.policies)? {
            permissions if permissions.is_empty() => Err(InvalidEdit::new("The policies is empty.")),
            permissions => Ok(permissions),
        };
        let kind = match (RequestCode(frame.header.code), field("resource")) {
            (RequestCode::CREATE_USER, _) => EditKind::Create(user()?),
            (RequestCode::UPDATE_USER, _) => EditKind::Update(user()?),
            (RequestCode::DELETE_USER, _) => EditKind::Delete,
            (RequestCode::DELETE_ACL, None) => EditKind::DeletePermissions(None),
            (RequestCode::DELETE_ACL, Some(resource)) => {
                let is_default = permissions::is_default(field("policyType").as_deref())?;
                EditKind::DeletePermissions(Some((is_default, permissions::pattern(&resource)?)))
            }
            _ if field(REPLACE).is_some() => EditKind::SetPermissions(permissions()?),
            _ => EditKind::AddPermissions(permissions()?.check_topic_names()?),
        };
        match &kind {
            EditKind::Create(user) if non_blank(&user.password).is_none() => return Err(no_password()),
            EditKind::Create(user) | EditKind::Update(user) => _ = (is_super(user)?, is_disabled(user)?),
            _ => {}
        }
        Ok(Edit { name, kind })
    }

    /// Checks that only a super user creates or changes a super user.
    ///
    /// # Errors
    /// The caller's privilege level is too low. The code and remark are Java RocketMQ's.
    pub fn check_privilege(&self, current: Option<&StoredUser>, by: Privilege) -> Result<(), InvalidEdit> {
        let (code, verb) = match &self.kind {
            _ if by >= Privilege::Super => return Ok(()),
            EditKind::Create(user) if is_super(user)? == Some(true) => (ResponseCode::SYSTEM_ERROR, "create"),
            EditKind::Update(user) if is_super(user)? == Some(true) => (ResponseCode::SYSTEM_ERROR, "update"),
            _ if current.is_some_and(|user| user.is_super) => (ResponseCode::NO_PERMISSION, "update"),
            _ => return Ok(()),
        };
        Err(InvalidEdit { code, remark: format!("The super user can only be {verb} by super user") })
    }

    /// Returns the user after the change, or `None` if it is deleted.
    ///
    /// # Errors
    /// The change cannot be applied to the user's current state.
    pub fn apply(
        &self,
        current: Option<&StoredUser>,
        keys: &Keyring,
    ) -> Result<Option<StoredUser>, InvalidEdit> {
        Ok(Some(match (&self.kind, current.map(|user| user.clone().resealed(keys))) {
            (EditKind::Delete, _) => return Ok(None),
            (EditKind::Create(info), None) => StoredUser::create(info, keys)?,
            (EditKind::Create(_), Some(_)) => return Err(InvalidEdit::new("The user is existed")),
            (EditKind::Update(info), Some(user)) => user.update(info, keys)?,
            (EditKind::Update(_), None) => return Err(InvalidEdit::new("The user is not exist")),
            (_, None) => {
                return Err(InvalidEdit::new(format!(
                    "The subject of User:{} is not exist.",
                    printable(&self.name)
                )));
            }
            (EditKind::AddPermissions(permissions), Some(user)) => {
                StoredUser { permissions: user.permissions.with(permissions), ..user }
            }
            (EditKind::SetPermissions(permissions), Some(user)) => {
                StoredUser { permissions: permissions.clone(), ..user }
            }
            (EditKind::DeletePermissions(_), Some(user)) if user.permissions.is_empty() => {
                return Err(InvalidEdit::new("The acl is not exist."));
            }
            (EditKind::DeletePermissions(None), Some(user)) => {
                StoredUser { permissions: Permissions::default(), ..user }
            }
            (EditKind::DeletePermissions(Some((is_default, pattern))), Some(user)) => {
                StoredUser { permissions: user.permissions.without(*is_default, pattern), ..user }
            }
        }))
    }

    /// Returns whether the user is already in the state that this change produces.
    pub fn is_applied(&self, current: Option<&StoredUser>, keys: &Keyring) -> bool {
        match (&self.kind, current) {
            (EditKind::Create(info), Some(user)) => user.clone().update(info, keys).as_ref() == Ok(user),
            (EditKind::DeletePermissions(_), user) if user.is_none_or(|user| user.permissions.is_empty()) => {
                true
            }
            _ => self.apply(current, keys).is_ok_and(|after| after.as_ref() == current),
        }
    }
}

/// Returns the name of the user that a request changes.
pub(crate) fn subject_of(frame: &FrameView<'_>) -> Option<String> {
    let name = match RequestCode(frame.header.code) {
        RequestCode::CREATE_USER | RequestCode::UPDATE_USER | RequestCode::DELETE_USER => {
            frame.header.ext.get("username")?.into_owned()
        }
        _ => acl::user_of(&frame.header.ext.get("subject")?)?.to_owned(),
    };
    (!name.trim().is_empty()).then_some(name)
}

/// Decodes a body. The decoder's error is dropped because it could quote a password.
fn decode<T: JsonBody>(body: &[u8]) -> Result<T, InvalidEdit> {
    T::decode(body).map_err(|_| InvalidEdit::new("the body is not a valid user or ACL"))
}

fn non_blank(password: &Option<Secret>) -> Option<&Secret> {
    password.as_ref().filter(|password| !password.expose().trim().is_empty())
}

fn no_password() -> InvalidEdit {
    InvalidEdit::new("password can not be blank")
}

fn seal(name: &str, password: &Option<Secret>, keys: &Keyring) -> Result<Option<Sealed>, InvalidEdit> {
    let Some(password) = non_blank(password) else { return Ok(None) };
    if password.expose().len() > MAX_TEXT_BYTES {
        return Err(InvalidEdit::new(format!("a password has at most {MAX_TEXT_BYTES} bytes")));
    }
    let no_key =
        || InvalidEdit::new("there is no inner user secret to encrypt passwords with; set innerUserFile");
    keys.seal(name, password).map(Some).ok_or_else(no_key)
}
