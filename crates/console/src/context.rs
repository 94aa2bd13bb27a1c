//! What a page gets, and what it returns.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;

use client::Credentials;
use maud::Markup;
use serde_json::Value;

use crate::changes::Changes;
use crate::problem::Result;
use crate::reading::Reader;
use crate::run::Console;
use crate::url::Fields;

/// A viewer who has logged in.
pub struct Session {
    /// `None` with a key or the console's password.
    pub user: Option<Credentials>,
    pub reader: Rc<Reader>,
    pub changes: Changes,
}

/// One request of a viewer.
pub struct Visit {
    pub console: Rc<Console>,
    pub session: Rc<Session>,
    pub from: IpAddr,
    /// The query, or the form of a POST.
    pub fields: Fields,
    /// What the page could not find out, and why.
    pub gaps: RefCell<BTreeSet<String>>,
}

/// A page in both its forms.
pub struct Page {
    pub title: String,
    pub html: Markup,
    /// An object.
    pub json: Value,
    /// Whether browsers keep it up to date.
    pub live: bool,
}

impl Page {
    pub fn live(title: &str, json: Value, html: Markup) -> Page {
        Page { title: title.to_owned(), html, json, live: true }
    }

    pub fn still(title: &str, json: Value, html: Markup) -> Page {
        Page { live: false, ..Page::live(title, json, html) }
    }
}

impl Visit {
    pub fn reader(&self) -> &Rc<Reader> {
        &self.session.reader
    }

    pub fn user(&self) -> Option<&str> {
        self.session.user.as_ref().map(|user| user.user.as_str())
    }

    pub fn may_change(&self) -> bool {
        !self.console.options.read_only
    }

    /// Returns an answer that the page can do without, and notes why if there is none.
    pub fn known<T>(&self, answer: Result<T>) -> Option<T> {
        answer.map_err(|problem| self.gaps.borrow_mut().insert(problem.text)).ok()
    }

    pub fn note_gaps(&self, gaps: &[String]) {
        self.gaps.borrow_mut().extend(gaps.iter().cloned());
    }
}
