//! Keeps a server from being open to its network only because nobody has set `aclMode`.

use std::net::IpAddr;

use access::Mode;
use settings::access as key;

use super::settings::{MAX_FILE_SIZE, Settings};
use crate::config::{self, Reader};
use crate::files::read_text;

/// A server would accept every request from other machines, and its settings do not say that it should.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "bindAddress={0} accepts connections from other machines, and aclMode is not set. To require credentials, set \
     aclMode=enforce, innerUserFile and superUserFile. To let everyone who reaches this server read and change \
     everything, set aclMode=off. For this machine alone, set bindAddress=127.0.0.1"
)]
pub struct Exposed(IpAddr);

impl Settings {
    /// Checks that a server may bind this address. `given` are the pairs that these settings were read from.
    ///
    /// # Errors
    /// The address is not a loopback address, and neither `given` nor `aclFile` chooses a mode.
    pub fn check_exposure(&self, given: &[(String, String)], bind: IpAddr) -> Result<(), Exposed> {
        let is_chosen = self.mode != Mode::Off || names_mode(given) || self.file_may_name_mode();
        if is_chosen || bind.to_canonical().is_loopback() { Ok(()) } else { Err(Exposed(bind)) }
    }

    /// A file that cannot be read or parsed stops the server later, with an error of its own.
    fn file_may_name_mode(&self) -> bool {
        let Some(path) = &self.file else { return false };
        let pairs = read_text(path, MAX_FILE_SIZE).ok().and_then(|text| config::parse(&text).ok());
        pairs.is_none_or(|pairs| names_mode(&pairs))
    }
}

fn names_mode(pairs: &[(String, String)]) -> bool {
    Reader::new(pairs).optional(key::aclMode.name).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_allowed(text: &str, bind: &str) -> bool {
        let given = config::parse(text).unwrap();
        Settings::read(&mut Reader::new(&given)).check_exposure(&given, bind.parse().unwrap()).is_ok()
    }

    #[test]
    fn only_a_loopback_address_needs_no_mode() {
        for (text, bind, want) in [
            ("", "127.0.0.1", true),
            ("", "::1", true),
            ("", "0.0.0.0", false),
            ("", "::", false),
            ("", "192.0.2.1", false),
            ("aclMode=off", "0.0.0.0", true),
            ("GANTRY_ACL_MODE=off", "0.0.0.0", true),
            ("aclMode=report", "0.0.0.0", true),
            ("authenticationEnabled=true", "0.0.0.0", true),
        ] {
            assert_eq!(is_allowed(text, bind), want, "{text:?} on {bind}");
        }
    }

    #[test]
    fn a_mode_in_the_acl_file_counts() {
        let file = std::env::temp_dir().join(format!("gantry-exposure-{}", std::process::id()));
        for (text, want) in [("aclMode=off", true), ("quotaConnections=1", false), ("", false)] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(is_allowed(&format!("aclFile={}", file.display()), "0.0.0.0"), want, "{text:?}");
        }
        std::fs::remove_file(file).unwrap();
    }
}
