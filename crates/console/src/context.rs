//! The input and output of page handlers: the request context, the session and the rendered page.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Instant;

use client::Credentials;
use maud::Markup;
use serde_json::Value;

use crate::changes::Changes;
use crate::problem::Result;
use crate::reading::Reader;
use crate::run::Console;
use crate::text::Text;
use crate::url::Fields;

/// A viewer who has logged in.
pub struct Session {
    /// `None` with a key or the console's password.
    pub user: Option<Credentials>,
    pub reader: Rc<Reader>,
    pub changes: Changes,
    /// When `user` was read from a broker, if a trusted header opened the session.
    pub looked_up: Cell<Option<Instant>>,
}

impl Session {
    /// Returns whose share of the limits the session uses. Viewers with the key or the password have one together.
    pub fn owner(&self) -> &str {
        self.user.as_ref().map_or("", |user| &user.user)
    }
}

/// The context of one authenticated request.
pub struct RequestContext {
    pub console: Rc<Console>,
    pub session: Rc<Session>,
    pub from: IpAddr,
    /// The query, or the form of a POST.
    pub fields: Fields,
    pub wants_json: bool,
    /// Errors for the data that could not be loaded, shown as a warning on the page.
    pub warnings: RefCell<BTreeSet<Text>>,
}

/// A page, rendered as both HTML and JSON.
pub struct Page {
    pub title: Text,
    pub html: Markup,
    /// Always a JSON object.
    pub json: Value,
    /// Whether the browser refreshes the page periodically.
    pub live: bool,
}

impl Page {
    pub fn live(title: Text, json: Value, html: Markup) -> Page {
        Page { title, html, json, live: true }
    }

    pub fn snapshot(title: Text, json: Value, html: Markup) -> Page {
        Page { live: false, ..Page::live(title, json, html) }
    }
}

impl RequestContext {
    pub fn reader(&self) -> &Rc<Reader> {
        &self.session.reader
    }

    pub fn user(&self) -> Option<&str> {
        self.session.user.as_ref().map(|user| user.user.as_str())
    }

    pub fn may_change(&self) -> bool {
        !self.console.options.read_only
    }

    /// Returns a result that is optional for the page. On error, records it in `warnings` and returns `None`.
    pub fn optional<T>(&self, result: Result<T>) -> Option<T> {
        result.map_err(|problem| self.warnings.borrow_mut().insert(problem.text)).ok()
    }

    pub fn record_warnings(&self, warnings: &[Text]) {
        self.warnings.borrow_mut().extend(warnings.iter().cloned());
    }
}
