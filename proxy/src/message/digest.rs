//! The digest of a delivered body. The SDKs compare it as text, and their push consumers never process a message whose
//! digest differs. They agree on the text of an MD5, but not on that of the much cheaper CRC-32. No I/O.

use data_encoding::HEXUPPER;
use md5::{Digest as _, Md5};

use crate::v2::{Digest, DigestType};

/// An algorithm, and how its result is written. All use upper-case hexadecimal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DigestFormat {
    /// Accepted by every SDK.
    Md5,
    /// CRC-32 without leading zeros.
    Crc32,
    /// CRC-32 with eight digits.
    PaddedCrc32,
}

impl DigestFormat {
    /// Selects the format for the header `x-mq-language`. Add a language only if all releases of its SDK have the same
    /// format, and `tests/compat` checks it with a CRC that starts with a zero.
    pub fn for_language(language: &[u8]) -> DigestFormat {
        match language {
            b"JAVA" => DigestFormat::Crc32,
            b"PYTHON" => DigestFormat::PaddedCrc32,
            _ => DigestFormat::Md5,
        }
    }

    /// Returns the digest of a body as it is sent, so possibly compressed. `crc` returns all 32 bits of its CRC-32.
    pub(super) fn digest(self, body: &[u8], crc: impl FnOnce() -> u32) -> Digest {
        let (kind, checksum) = match self {
            DigestFormat::Md5 => (DigestType::Md5, md5_hex(body)),
            DigestFormat::Crc32 => (DigestType::Crc32, format!("{:X}", crc())),
            DigestFormat::PaddedCrc32 => (DigestType::Crc32, format!("{:08X}", crc())),
        };
        Digest { r#type: kind.into(), checksum }
    }
}

/// Returns a digest that matches no body, so that the SDK treats the message as corrupted.
pub(super) fn mismatching() -> Digest {
    Digest { r#type: DigestType::Md5.into(), checksum: "0".repeat(32) }
}

pub(super) fn md5_hex(bytes: &[u8]) -> String {
    HEXUPPER.encode(&Md5::digest(bytes))
}
