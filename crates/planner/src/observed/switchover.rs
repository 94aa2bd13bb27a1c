//! A person's request for another master, as it stands in an annotation: `GROUP@EPOCH`, or `GROUP@EPOCH=ORDINAL`.
//!
//! It names the epoch that is to end. So it is carried out once, and an annotation that stays, or that a tool applies again,
//! asks for nothing.

use std::fmt;

/// One entry of such an annotation; several are joined by commas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request {
    /// The group's number.
    pub group: u32,
    /// The group's present epoch, as the status has it.
    pub epoch: u64,
    /// Who is to lead; `None`: any member in sync.
    pub to: Option<u32>,
}

impl Request {
    /// Reads one entry.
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
    fn a_request_is_read_as_it_is_written_and_nothing_else_is() {
        for (text, to) in [("1@7", None), ("1@7=2", Some(2))] {
            let request = Request { group: 1, epoch: 7, to };
            assert_eq!((Request::read(text), request.to_string().as_str()), (Some(request), text));
        }
        for text in ["", "1", "1=2", "1@", "1@7=", "a@7", "1@7=-1"] {
            assert_eq!(Request::read(text), None, "{text}");
        }
    }
}
