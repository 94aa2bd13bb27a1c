//! HTTP request handling: checks the host, origin and login, then routes the path to its page.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::Credentials;
use futures::TryStreamExt;
use futures::stream::{LocalBoxStream, StreamExt};
use http_body_util::{BodyExt, Either, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderName, HeaderValue, LOCATION, SET_COOKIE, VARY};
use hyper::http::request::Parts;
use hyper::{Method, Request, StatusCode};
use maud::Markup;
use remoting::port_limit::Permit;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::context::{Page, RequestContext, Session};
use crate::language::Language;
use crate::origin::{check_host, check_origin};
use crate::problem::{Problem, Result};
use crate::run::Console;
use crate::text::t;
use crate::url::{self, Fields};
use crate::view::{controls, frame};
use crate::{Login, changes, export, pages};

type Frames = LocalBoxStream<'static, std::io::Result<Frame<Bytes>>>;
type Response = hyper::Response<Either<Full<Bytes>, StreamBody<Frames>>>;

const MAX_FORM_BYTES: usize = 64 << 10;
const FORM_TIMEOUT: Duration = Duration::from_secs(15);
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the credentials of a user from a trusted header are used before they are read again.
const CREDENTIALS_TTL: Duration = Duration::from_secs(60);

/// Holds the language that a viewer has chosen instead of the browser's.
const LANGUAGE_COOKIE: &str = "gantry-language=";
const LANGUAGE_COOKIE_TTL: Duration = Duration::from_secs(365 * 86_400);

const HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-resource-policy", "same-origin"),
    // With `no-referrer` browsers would send `Origin: null` with our own forms.
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub async fn handle(
    console: &Rc<Console>,
    from: IpAddr,
    permit: &Permit,
    request: Request<Incoming>,
) -> Response {
    let (head, body) = request.into_parts();
    match head.uri.path() {
        "/healthz" | "/livez" => return respond("text/plain", "ok\n"),
        "/console.css" => return respond("text/css; charset=utf-8", include_str!("../assets/console.css")),
        "/console.js" => {
            return respond("text/javascript; charset=utf-8", include_str!("../assets/console.js"));
        }
        "/times.js" => return respond("text/javascript; charset=utf-8", include_str!("../assets/times.js")),
        "/icon.svg" => return respond("image/svg+xml", include_str!("../assets/icon.svg")),
        _ => {}
    }
    let query = Fields::parse(head.uri.query().unwrap_or_default());
    let exchange = Exchange { console, from, permit, head, query };
    let language = Language::from_tag(exchange.cookie_named(LANGUAGE_COOKIE))
        .unwrap_or_else(|| Language::negotiate(exchange.header("accept-language").unwrap_or_default()));
    let response = async {
        exchange.dispatch(body).await.unwrap_or_else(|problem| {
            exchange.render(
                problem.status,
                &json!({ "error": problem.text }),
                pages::login::rejected(&problem),
            )
        })
    };
    language.scope(response).await
}

async fn page(ctx: &RequestContext, path: &[&str]) -> Result<Page> {
    match *path {
        [] => Ok(pages::overview::show(ctx).await),
        ["topics"] => pages::topics::list(ctx).await,
        ["topics", topic] => pages::topics::show(ctx, topic).await,
        ["messages"] => pages::messages::list(ctx).await,
        ["messages", topic, broker, offset] => pages::message::show(ctx, topic, broker, offset).await,
        ["groups"] => pages::groups::list(ctx).await,
        ["groups", group] => pages::groups::show(ctx, group).await,
        ["dead-letters"] => pages::dead_letters::list(ctx).await,
        ["dead-letters", group] => pages::dead_letters::show(ctx, group).await,
        ["pending"] => pages::pending::show(ctx).await,
        ["mqtt"] => pages::mqtt::show(ctx).await,
        ["mqtt", "session"] => pages::mqtt::session(ctx).await,
        ["mqtt", "retained"] => pages::mqtt::retained_message(ctx).await,
        ["brokers"] => Ok(pages::brokers::list(ctx).await),
        ["brokers", group, id] => pages::brokers::show(ctx, group, id).await,
        ["disks"] => pages::disks::list(ctx).await,
        ["disks", "topics"] => pages::disks::topics(ctx).await,
        ["archive"] => pages::archive::show(ctx).await,
        ["access"] => pages::access::show(ctx).await,
        ["changes", token] => pages::change::show(ctx, token),
        _ => Err(Problem::not_found(t!("there is no such page", "页面不存在"))),
    }
}

struct Exchange<'a> {
    console: &'a Rc<Console>,
    from: IpAddr,
    permit: &'a Permit,
    head: Parts,
    query: Fields,
}

impl Exchange<'_> {
    async fn dispatch(&self, body: Incoming) -> Result<Response> {
        let host = self.header("host").unwrap_or_default();
        check_host(host, &self.console.options.hosts)?;
        let fields = match self.head.method {
            Method::GET | Method::HEAD => self.query.clone(),
            Method::POST => {
                check_origin(host, self.header("origin"))?;
                read_form(body).await?
            }
            _ => {
                return Err(Problem::new(
                    StatusCode::METHOD_NOT_ALLOWED,
                    t!("only GET and POST are served", "只支持 GET 和 POST 请求"),
                ));
            }
        };
        // A login link carries a secret in its `key` parameter. It cannot identify a user of the cluster.
        let accepts_login_links = !matches!(self.console.options.login, Login::Users);
        match (self.is_post(), self.head.uri.path()) {
            (false, "/") if accepts_login_links && fields.get("key").is_some() => {
                return Ok(self.log_in(&fields).await);
            }
            (true, "/login") => return Ok(self.log_in(&fields).await),
            (false, "/login") => return Ok(self.login_page(&fields, None)),
            (false, "/language") => return switch_language(&fields),
            (true, "/logout") => {
                self.console.sessions.borrow_mut().close(self.cookie());
                return Ok(redirect("/login"));
            }
            _ => {}
        }
        let session = self
            .session_from_header()
            .await?
            .or_else(|| self.console.sessions.borrow_mut().find(self.cookie(), Instant::now()));
        match session {
            Some(session) => {
                self.permit.set_user(session.owner());
                let console = self.console.clone();
                Ok(self
                    .serve_authenticated(&RequestContext {
                        console,
                        session,
                        from: self.from,
                        fields,
                        wants_json: self.wants_json(),
                        warnings: Default::default(),
                    })
                    .await)
            }
            None if self.wants_json() => Err(Problem::new(
                StatusCode::UNAUTHORIZED,
                t!("log in first: POST /login", "请先登录：POST /login"),
            )),
            None if self.is_post() => Ok(redirect("/login")),
            None => Ok(redirect(&format!("/login?next={}", url::encode(&self.head.uri.to_string())))),
        }
    }

    async fn serve_authenticated(&self, ctx: &RequestContext) -> Response {
        let path: Vec<String> =
            self.head.uri.path().split('/').filter(|part| !part.is_empty()).map(url::decode).collect();
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let address = (!self.is_post()).then(|| self.head.uri.to_string());
        let framed = |status, mut page: Page| {
            page.json["not_known"] = json!(*ctx.warnings.borrow());
            self.render(status, &page.json, frame::page(ctx, &path, address.as_deref(), &page))
        };
        let response = async {
            Ok(match (self.is_post(), &path[..]) {
                (true, _) if !ctx.may_change() => {
                    return Err(Problem::forbidden(t!("this console is read-only", "此控制台为只读模式")));
                }
                (true, ["changes"]) => redirect(&url::path(&["changes", &changes::preview(ctx).await?])),
                (true, ["changes", token]) => {
                    changes::confirm(ctx, token).await?;
                    redirect(&url::path(&path))
                }
                (true, _) => return Err(Problem::not_found(t!("there is no such form", "表单不存在"))),
                (false, ["messages", topic, broker, offset, "body"]) => {
                    let message = ctx.reader().message(topic, broker, url::number("offset", offset)?).await?;
                    respond("application/octet-stream", message.body)
                }
                (false, ["mqtt", "retained", "body"]) => {
                    let message = ctx.reader().retained_message(ctx.fields.verbatim("name")).await?;
                    respond("application/octet-stream", message.body)
                }
                (false, ["export"]) => download(&export::file_name(&ctx.fields), export::start(ctx).await?),
                (false, path) => framed(StatusCode::OK, page(ctx, path).await?),
            })
        };
        let timed_out = |_| {
            Err(Problem::upstream(t!(
                "the cluster has not responded within {PAGE_TIMEOUT:?}",
                "集群在 {PAGE_TIMEOUT:?} 内没有响应"
            )))
        };
        let response = timeout(PAGE_TIMEOUT, response).await.unwrap_or_else(timed_out);
        response.unwrap_or_else(|problem| framed(problem.status, frame::problem(&problem)))
    }

    /// Returns the session of the user that the authenticating proxy names. Its cookie is never sent, so that every
    /// request must pass the proxy.
    async fn session_from_header(&self) -> Result<Option<Rc<Session>>> {
        let Console { options, sessions, .. } = &**self.console;
        let Some(header) = &options.trusted_header else { return Ok(None) };
        let Some(name) = header.user(self.from, &self.head.headers)? else { return Ok(None) };
        // The proxy's cookie may lack `SameSite`, which leaves the origin as the only protection against forged forms.
        if self.is_post() && self.header("origin").is_none() {
            return Err(Problem::forbidden(t!(
                "the form has no Origin header; send one, and let the proxy pass it on",
                "表单请求缺少 Origin 头；请发送该请求头，并让代理转发它"
            )));
        }
        let find = || {
            let mut sessions = sessions.borrow_mut();
            let cookie = sessions.cookie_of(|it| it.looked_up.get().is_some() && it.owner() == name)?;
            Some((sessions.find(&cookie, Instant::now())?, cookie))
        };
        if let Some((session, _)) = find()
            && session.looked_up.get().is_some_and(|at| at.elapsed() < CREDENTIALS_TTL)
        {
            return Ok(Some(session));
        }
        let audit = |accepted: bool| {
            tracing::info!(target: "audit", user = name, from = %self.from, accepted, header = %header.name, "login");
        };
        let session = match (header.credentials(name, &options.routes).await, find()) {
            (Ok(user), Some((session, _))) if session.user.as_ref() == Some(&user) => session,
            // The console is needed most while the brokers are down, and they check every request anyway.
            (Err(problem), Some((session, _))) if problem.status != StatusCode::FORBIDDEN => session,
            (user, outdated) => {
                audit(user.is_ok());
                if let Some((_, cookie)) = outdated {
                    sessions.borrow_mut().close(&cookie);
                }
                self.open_session(Some(user?)).0
            }
        };
        session.looked_up.set(Some(Instant::now()));
        Ok(Some(session))
    }

    /// Opens a session in place of the request's own, and returns it with its cookie.
    fn open_session(&self, user: Option<Credentials>) -> (Rc<Session>, String) {
        let (mut sessions, reader) = (self.console.sessions.borrow_mut(), &self.console.reader);
        let reader = match (&user, sessions.iter().find(|session| session.user == user)) {
            (None, _) => reader.clone(),
            (Some(_), Some(same_user)) => same_user.reader.clone(),
            (Some(user), None) => Rc::new(reader.signed_by(user.clone())),
        };
        sessions.close(self.cookie());
        let session =
            Rc::new(Session { user, reader, changes: Default::default(), looked_up: Default::default() });
        let cookie = sessions.open(session.owner(), session.clone(), Instant::now());
        (session, cookie)
    }

    async fn log_in(&self, form: &Fields) -> Response {
        let Console { options, attempts, .. } = &**self.console;
        // With a single password, a name in the form must not give more guesses.
        let claimed = form.get("user").filter(|_| matches!(options.login, Login::Users)).unwrap_or_default();
        // Logins by secret link (`Login::Key`) are not rate-limited: a key cannot be guessed, and a limit would let any
        // web page lock the user out.
        if !matches!(options.login, Login::Key(_))
            && !attempts.borrow_mut().admit(self.from, claimed, Instant::now())
        {
            let problem = Problem::new(
                StatusCode::TOO_MANY_REQUESTS,
                t!("too many failed logins; wait a minute", "登录失败次数过多，请一分钟后再试"),
            );
            return self.login_page(form, Some(problem));
        }
        let verified = options.login.verify(form, &options.routes).await;
        let name = verified.as_ref().ok().and_then(|user| Some(user.as_ref()?.user.as_str()));
        tracing::info!(target: "audit", user = name, from = %self.from, accepted = verified.is_ok(), "login");
        let user = match verified {
            Ok(user) => user,
            Err(problem) => return self.login_page(form, Some(problem)),
        };
        attempts.borrow_mut().succeeded(self.from, claimed);
        let (_, cookie) = self.open_session(user);
        let scheme = self.header("origin").or(self.header("x-forwarded-proto")).unwrap_or_default();
        let secure = if scheme.starts_with("https") { "; Secure" } else { "" };
        let cookie = format!("{}{cookie}; Path=/; HttpOnly; SameSite=Strict{secure}", self.cookie_prefix());
        with_header(redirect(safe_redirect_path(form.verbatim("next"))), SET_COOKIE, &cookie)
    }

    fn login_page(&self, form: &Fields, problem: Option<Problem>) -> Response {
        let (status, error) =
            problem.map_or((StatusCode::OK, None), |problem| (problem.status, Some(problem.text)));
        self.render(
            status,
            &json!({ "error": error }),
            pages::login::form(&self.console.options.login, form, error.as_ref()),
        )
    }

    fn render(&self, status: StatusCode, json: &Value, html: Markup) -> Response {
        let mut response = if self.wants_json() {
            respond("application/json", format!("{json}\n"))
        } else {
            respond("text/html; charset=utf-8", controls::neutralize(html))
        };
        *response.status_mut() = status;
        with_header(response, VARY, "Accept, Accept-Language, Cookie")
    }

    fn is_post(&self) -> bool {
        self.head.method == Method::POST
    }

    fn wants_json(&self) -> bool {
        self.query.get("format") == Some("json")
            || self.header("accept").is_some_and(|types| types.contains("application/json"))
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name).map(|value| str::from_utf8(value.as_bytes()).unwrap_or_default())
    }

    fn cookie(&self) -> &str {
        self.cookie_named(&self.cookie_prefix())
    }

    /// Returns the value of the cookie that starts with `prefix`, which is its name and `=`.
    fn cookie_named(&self, prefix: &str) -> &str {
        let mut cookies = self.header("cookie").unwrap_or_default().split(';');
        cookies.find_map(|cookie| cookie.trim().strip_prefix(prefix)).unwrap_or_default()
    }

    /// Includes the port in the cookie name. Cookies are not scoped by port, so two consoles on one host would
    /// otherwise log each other out.
    fn cookie_prefix(&self) -> String {
        let port = self.header("host").and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
        format!("gantry-{}=", port.unwrap_or(0))
    }
}

fn switch_language(fields: &Fields) -> Result<Response> {
    fields.choice("to", &[Language::English, Language::Chinese].map(Language::tag))?;
    let (tag, seconds) = (fields.required("to")?, LANGUAGE_COOKIE_TTL.as_secs());
    let cookie = format!("{LANGUAGE_COOKIE}{tag}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax");
    Ok(with_header(redirect(safe_redirect_path(fields.verbatim("next"))), SET_COOKIE, &cookie))
}

async fn read_form(body: Incoming) -> Result<Fields> {
    match timeout(FORM_TIMEOUT, Limited::new(body, MAX_FORM_BYTES).collect()).await {
        Ok(Ok(body)) => Ok(Fields::parse(&String::from_utf8_lossy(&body.to_bytes()))),
        _ => Err(Problem::invalid(t!(
            "a form must have at most {MAX_FORM_BYTES} bytes and arrive within {FORM_TIMEOUT:?}",
            "表单不能超过 {MAX_FORM_BYTES} 字节，且须在 {FORM_TIMEOUT:?} 内提交完毕"
        ))),
    }
}

/// Returns `next` if it is a local path and `/` otherwise, to prevent open redirects. Browsers treat `\` as `/` and
/// ignore tabs.
fn safe_redirect_path(next: &str) -> &str {
    let is_plain = next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && next.starts_with('/') && !next.starts_with("//") { next } else { "/" }
}

fn respond(content_type: &str, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Either::Left(Full::new(body.into())));
    for (name, value) in HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    with_header(response, CONTENT_TYPE, content_type)
}

fn download(file_name: &str, chunks: export::Chunks) -> Response {
    let body = StreamBody::new(chunks.map_ok(Frame::data).boxed_local());
    let response = respond("application/jsonl; charset=utf-8", "").map(|_| Either::Right(body));
    with_header(response, CONTENT_DISPOSITION, &format!("attachment; filename=\"{file_name}\""))
}

fn redirect(to: &str) -> Response {
    let mut response = with_header(respond("text/plain", ""), LOCATION, to);
    *response.status_mut() = StatusCode::SEE_OTHER;
    response
}

fn with_header(mut response: Response, name: HeaderName, value: &str) -> Response {
    response.headers_mut().insert(name, value.parse().expect("paths are encoded, and tokens are ASCII"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_never_redirects_to_another_site() {
        assert_eq!(safe_redirect_path("/topics?q=a"), "/topics?q=a");
        assert_eq!(
            ["", "//a.example", "/\\a.example", "/\t/a.example", "http://a.example"].map(safe_redirect_path),
            ["/"; 5]
        );
    }
}
