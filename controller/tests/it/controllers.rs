//! The controller from outside: its pure rules, then whole controllers on loopback with scripted brokers.

mod consensus;
mod requests;
mod rig;
mod rules;
