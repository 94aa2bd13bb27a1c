//! Clusters as a user has them: every example manifest, restarts, two masters, clean stops, small when idle, groups
//! that go and join; messages and dead letters as the command line shows them.

mod drains;
mod examples;
mod messages;
mod restarts;
mod two_masters;
mod user;
