//! Random tokens, such as the one for the admin ports.

/// Number of random bytes in a token.
const TOKEN_BYTES: usize = 32;

pub(crate) fn generate() -> String {
    rand::random::<[u8; TOKEN_BYTES]>().iter().map(|byte| format!("{byte:02x}")).collect()
}
