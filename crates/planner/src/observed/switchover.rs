//! An administrator's request for a change of master, in its annotation format: `GROUP@EPOCH` or `GROUP@EPOCH=ORDINAL`.
//!
//! A request names the epoch that it ends, so it is executed only once. An annotation that remains, or that a tool
//! applies again, has no further effect.

use std::fmt;

/// One entry of a switchover or unclean election annotation. Entries are separated by commas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request {
    /// The group's index.
    pub group: u32,
    /// The group's current epoch, as shown in the status.
    pub epoch: u64,
    /// Ordinal of the new master. `None` selects any member that is in sync.
    pub to: Option<u32>,
}

impl Request {
    /// Parses one entry.
    pub fn read(entry: &str) -> Option<Request> {
        let (group, rest) = entry.trim().split_once('@')?;
        let (epoch, to) = match rest.split_once('=') {
            Some((epoch, to)) => (epoch, Some(to.parse().ok()?)),
            None => (rest, None),
        };
        Some(Request { group: group.parse().ok()?, epoch: epoch.parse().ok()?, to })
    }
}

impl fmt::Display for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}@{}", self.group, self.epoch)?;
        self.to.map_or(Ok(()), |to| write!(out, "={to}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_round_trips_and_malformed_text_is_rejected() {
        for (text, to) in [("1@7", None), ("1@7=2", Some(2))] {
            let request = Request { group: 1, epoch: 7, to };
            assert_eq!((Request::read(text), request.to_string().as_str()), (Some(request), text));
        }
        for text in ["", "1", "1=2", "1@", "1@7=", "a@7", "1@7=-1"] {
            assert_eq!(Request::read(text), None, "{text}");
        }
    }
}
