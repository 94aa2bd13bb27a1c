//! Users and rights: who may do what.
