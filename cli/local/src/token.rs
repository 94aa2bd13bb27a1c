//! Random tokens, such as the one for the admin ports.

use data_encoding::HEXLOWER;

/// Number of random bytes in a token.
const TOKEN_BYTES: usize = 32;

pub(crate) fn generate() -> String {
    HEXLOWER.encode(&rand::random::<[u8; TOKEN_BYTES]>())
}
