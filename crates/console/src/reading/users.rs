//! Queries for users and their ACLs. Passwords are dropped here and never reach a page.

use std::rc::Rc;

use client::broker::TIMEOUT;
use client::users;
use protocol::bodies::acl::{DISABLE, EntryInfo, SUPER, subject};
use serde::Serialize;

use super::{LIST_TTL, Reader};
use crate::problem::Result;

#[derive(PartialEq, Serialize)]
pub struct User {
    pub name: String,
    pub is_super: bool,
    pub is_enabled: bool,
    pub rights: Vec<EntryInfo>,
}

#[derive(Default)]
pub struct Users {
    /// The users of the first broker group.
    pub users: Vec<User>,
    /// Broker groups whose users or ACLs differ from the first group's.
    pub different_on: Vec<String>,
}

impl Reader {
    pub async fn users(&self) -> Result<Rc<Users>> {
        let cluster = self.cluster().await?;
        self.cached("users", "", LIST_TTL, async {
            let mut all = Users::default();
            for (index, broker) in cluster.brokers.iter().enumerate() {
                let request = |client| async move {
                    Ok((
                        users::list_users(&client, TIMEOUT).await?,
                        users::list_acls(&client, TIMEOUT).await?,
                    ))
                };
                let (mut users, acls) = broker.call(self.connections(), "list users", request).await?;
                users.sort_by(|a, b| a.username.cmp(&b.username));
                let users = Vec::from_iter(users.into_iter().map(|user| {
                    let subject = subject(&user.username);
                    let policies =
                        acls.iter().filter(|acl| acl.subject == subject).flat_map(|acl| &acl.policies);
                    User {
                        rights: policies.flat_map(|policy| policy.entries.clone()).collect(),
                        is_super: user.user_type.as_deref() == Some(SUPER),
                        is_enabled: user.user_status.as_deref() != Some(DISABLE),
                        name: user.username,
                    }
                }));
                match index {
                    0 => all.users = users,
                    _ if users != all.users => all.different_on.push(broker.name.clone()),
                    _ => {}
                }
            }
            Ok(all)
        })
        .await
    }
}
