//! In-process brokers for unit tests.

#[cfg(test)]
pub(crate) mod broker;
#[cfg(test)]
pub(crate) mod slave;
