//! Authentication of viewers: by the key in a link, by a password, or as a user of the cluster.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use admin::broker_groups::{BrokerGroup, broker_groups};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use client::routes::Routes;
use client::{Credentials, broker};
use hyper::StatusCode;
use ring::hmac;
use subtle::ConstantTimeEq;

use crate::problem::{Problem, Result};
use crate::sessions::random_token;
use crate::text::{Text, t};
use crate::url::Fields;

const MIN_KEY: usize = 16;
const MIN_PASSWORD: usize = 8;
const TICKET_TTL: Duration = Duration::from_secs(600);

/// How viewers log in.
pub enum Login {
    /// By a link with this key. For loopback, and for `gantry up`, whose key is random.
    Key(String),
    /// By the password in this file, which is read at each login, or by a [`ticket`].
    Password(PathBuf),
    /// As a user of the cluster. Brokers decide what each may do.
    Users,
}

/// An error that prevents the console from starting.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StartError(pub(crate) String);

/// Returns a key for a login link that can be used instead of the password for ten minutes.
pub fn ticket(password: &str, now: SystemTime) -> String {
    ticket_until(password.trim(), seconds(now + TICKET_TTL))
}

impl Login {
    /// Checks that this login method is secure enough for a console that listens on `address`.
    pub fn check(&self, address: IpAddr) -> std::result::Result<(), StartError> {
        match self {
            Login::Key(_) if !address.is_loopback() => Err(StartError(format!(
                "a console on {address} can be reached from other machines and needs a login; give --password-file FILE or --login users"
            ))),
            Login::Key(key) if key.len() < MIN_KEY => {
                Err(StartError(format!("the key has {} characters; give it at least {MIN_KEY}", key.len())))
            }
            Login::Password(file) => read_password(file).map(drop),
            Login::Key(_) | Login::Users => Ok(()),
        }
    }

    /// Verifies a login form. Returns the user's credentials for `Login::Users`.
    pub(crate) async fn verify(&self, form: &Fields, routes: &Routes) -> Result<Option<Credentials>> {
        let (key, password) = (form.verbatim("key"), form.verbatim("password"));
        match self {
            Login::Key(expected) if constant_time_eq(expected, key.trim()) => Ok(None),
            Login::Key(_) => Err(unauthorized(t!(
                "the key is wrong; open the link that was printed at the last start",
                "密钥错误；请打开最近一次启动时输出的链接"
            ))),
            Login::Password(file) => match read_password(file).map_err(|error| unavailable(error.into()))? {
                expected
                    if constant_time_eq(&expected, password)
                        || is_ticket(key, &expected, SystemTime::now()) =>
                {
                    Ok(None)
                }
                _ if key.is_empty() => Err(unauthorized(t!("the password is wrong", "密码错误"))),
                _ => Err(unauthorized(t!(
                    "the link has expired; enter the password",
                    "链接已过期，请输入密码"
                ))),
            },
            Login::Users => {
                let user = Credentials::new(form.required("user")?, password);
                if brokers_accept(routes, &user).await.map_err(unavailable)? {
                    Ok(Some(user))
                } else {
                    Err(unauthorized(t!(
                        "the user or the password is wrong, or the user is disabled",
                        "用户名或密码错误，或该用户已被禁用"
                    )))
                }
            }
        }
    }
}

pub(crate) async fn brokers_accept(routes: &Routes, user: &Credentials) -> Result<bool> {
    let mut response = Ok(false);
    for broker in broker_groups(routes).await? {
        response = authenticates(routes, &broker, user).await;
        if response == Ok(true) {
            // A broker that does not check signatures accepts any user.
            let unknown_user = Credentials::new("gantry-console-probe", random_token());
            if authenticates(routes, &broker, &unknown_user).await? {
                return Err(Problem::upstream(t!(
                    "{name} does not check users; enforce access control, or start the console with --password-file",
                    "{name} 未启用用户认证；请启用访问控制，或使用 --password-file 启动控制台",
                    name = broker.name
                )));
            }
        }
        if response.is_ok() {
            break;
        }
    }
    response
}

async fn authenticates(routes: &Routes, broker: &BrokerGroup, user: &Credentials) -> Result<bool> {
    let signed = routes.signed_by(user.clone());
    let request = |client| async move {
        match broker::runtime_info(&client).await {
            Err(client::RequestError::Rejected {
                code: protocol::codes::ResponseCode::NO_PERMISSION,
                remark,
                ..
            }) => Ok(is_permission_denial(&remark, &user.user)),
            response => response.map(|_| true),
        }
    };
    Ok(broker.call(signed.connections(), "check a login", request).await?)
}

/// Returns whether a NO_PERMISSION remark means a missing permission rather than a wrong signature, which has the same
/// code. Remarks include the user name, which the viewer controls, so a name must not be able to imitate the expected
/// text.
fn is_permission_denial(remark: &str, user: &str) -> bool {
    !user.contains(char::is_whitespace)
        && remark.contains(&format!("User:{user} has no permission to access"))
}

fn read_password(file: &Path) -> std::result::Result<String, StartError> {
    let problem = match std::fs::read(file).and_then(manifest::encoding::decode) {
        Ok(text) if text.trim().len() >= MIN_PASSWORD => return Ok(text.trim().to_owned()),
        Ok(_) => format!("it is too short; give it at least {MIN_PASSWORD} characters"),
        Err(error) => error.to_string(),
    };
    Err(StartError(format!("read the password in {}: {problem}", file.display())))
}

fn ticket_until(password: &str, until_s: u64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, password.as_bytes());
    let signature = hmac::sign(&key, format!("gantry console until {until_s}").as_bytes());
    format!("{until_s}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
}

fn is_ticket(key: &str, password: &str, now: SystemTime) -> bool {
    let until_s = key.split_once('.').and_then(|(until, _)| until.parse().ok());
    until_s.is_some_and(|until_s| {
        seconds(now) < until_s && constant_time_eq(&ticket_until(password, until_s), key)
    })
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

fn constant_time_eq(expected: &str, actual: &str) -> bool {
    expected.as_bytes().ct_eq(actual.as_bytes()).into()
}

fn unauthorized(text: Text) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, text)
}

/// Logs the error and returns a generic one, which hides addresses and paths from unauthenticated clients.
pub(crate) fn unavailable(problem: Problem) -> Problem {
    tracing::warn!("a login cannot be checked: {:?}", problem.text.english());
    Problem::upstream(t!(
        "logins cannot be checked now; the console's log says why",
        "暂时无法验证登录，原因见控制台日志"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticket_is_valid_only_for_its_password_and_lifetime() {
        let key = ticket("password\n", UNIX_EPOCH);
        assert!(is_ticket(&key, "password", UNIX_EPOCH));
        assert!(!is_ticket(&key, "another", UNIX_EPOCH));
        assert!(!is_ticket(&key, "password", UNIX_EPOCH + TICKET_TTL));
        assert!(!is_ticket(&format!("9{key}"), "password", UNIX_EPOCH));
    }

    #[test]
    fn a_key_is_enough_on_loopback_only() {
        let starts =
            |key: &str, address: &str| Login::Key(key.to_owned()).check(address.parse().unwrap()).is_ok();
        assert_eq!(
            ["127.0.0.1", "::1", "0.0.0.0", "::"].map(|address| starts(&random_token(), address)),
            [true, true, false, false]
        );
        assert!(!starts("", "127.0.0.1"));
    }

    #[test]
    fn user_name_cannot_imitate_a_permission_denial() {
        assert!(is_permission_denial("User:ann has no permission to access Cluster:c from 127.0.0.1", "ann"));
        assert!(!is_permission_denial("check signature failed.", "ann"));
        let name = "ann has no permission to access";
        assert!(!is_permission_denial(&format!("User:{name} is not found."), name));
    }
}
