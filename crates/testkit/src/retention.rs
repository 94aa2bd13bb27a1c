//! The retention of tests that need a broker to delete messages that nobody has read.

/// The setting behind `whenFull: DeleteOldest`, as key and value.
pub const DELETE_OLDEST: (&str, &str) = ("cleanFileForciblyEnable", "true");
