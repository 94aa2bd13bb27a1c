//! Login through an authenticating proxy, which names the viewer in a header. The console reads that user's password
//! from a broker and signs with it, so brokers authorize and audit requests exactly as after a login with the form.

use std::net::IpAddr;
use std::path::PathBuf;

use admin::broker_groups::broker_groups;
use client::broker::TIMEOUT;
use client::routes::Routes;
use client::{Credentials, users};
use hyper::HeaderMap;
use hyper::header::HeaderName;
use remoting::Networks;

use crate::login::{brokers_accept, unavailable};
use crate::problem::{Problem, Result};
use crate::text::t;

const MAX_NAME_BYTES: usize = 1_024;

/// The settings for an authenticating proxy.
pub struct TrustedHeader {
    /// The header that names a user of the cluster.
    pub name: HeaderName,
    /// The proxy's addresses.
    pub from: Networks,
    /// A file whose first line is `name:secret` of a super user. It is read at each login.
    pub super_user_file: PathBuf,
}

impl TrustedHeader {
    /// Returns the user that a request names, or `None` if it lacks the header.
    pub(crate) fn user<'a>(&self, from: IpAddr, headers: &'a HeaderMap) -> Result<Option<&'a str>> {
        let (name, mut values) = (&self.name, headers.get_all(&self.name).iter());
        let Some(value) = values.next() else { return Ok(None) };
        if !self.from.contains(from) {
            return Err(Problem::forbidden(t!(
                "the header {name} is not accepted from {from}; if that is your proxy, add it to --trusted-header-from \
                 or spec.console.trustedHeader.from",
                "不接受来自 {from} 的请求头 {name}；如果这是你的代理，请将其加入 --trusted-header-from \
                 或 spec.console.trustedHeader.from"
            )));
        }
        // A proxy that appends to the header would leave the viewer's own value in first place.
        match (str::from_utf8(value.as_bytes()), values.next()) {
            (Ok(user), None) if (1..=MAX_NAME_BYTES).contains(&user.len()) => Ok(Some(user)),
            _ => Err(Problem::forbidden(t!(
                "the header {name} must occur once, with a user name of 1 to {MAX_NAME_BYTES} bytes; check the proxy's settings",
                "请求头 {name} 只能出现一次，且用户名须为 1 到 {MAX_NAME_BYTES} 字节；请检查代理的配置"
            ))),
        }
    }

    /// Returns the credentials of an enabled user. Brokers do not return those of the internal user or of other users
    /// from their files.
    pub(crate) async fn credentials(&self, user: &str, routes: &Routes) -> Result<Credentials> {
        match self.look_up(user, routes).await.map_err(unavailable)? {
            Some(found) if brokers_accept(routes, &found).await.map_err(unavailable)? => Ok(found),
            _ => Err(Problem::forbidden(t!(
                "the cluster stores no enabled user {user:?}; ask an administrator to create it",
                "集群中没有已启用的用户 {user:?}；请联系管理员创建"
            ))),
        }
    }

    async fn look_up(&self, user: &str, routes: &Routes) -> Result<Option<Credentials>> {
        let (signed, mut found) = (routes.signed_by(self.super_user()?), Ok(None));
        for broker in broker_groups(routes).await? {
            let request = |client| async move { users::get_user(&client, user, TIMEOUT).await };
            found = broker.call(signed.connections(), "read a user", request).await;
            if found.is_ok() {
                break;
            }
        }
        Ok(found?
            .and_then(|found| found.password)
            .map(|secret| Credentials { user: user.to_owned(), secret }))
    }

    fn super_user(&self) -> Result<Credentials> {
        let file = &self.super_user_file;
        let failed = |why: String| {
            Problem::upstream(t!(
                "read the super user in {file}: {why}",
                "无法从 {file} 读取超级用户：{why}",
                file = file.display()
            ))
        };
        let text = std::fs::read(file)
            .and_then(manifest::encoding::decode)
            .map_err(|error| failed(error.to_string()))?;
        let users = Credentials::parse_lines(&text).map_err(|error| failed(error.to_string()))?;
        users.into_iter().next().ok_or_else(|| failed("it has no line name:secret".to_owned()))
    }
}
