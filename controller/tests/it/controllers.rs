//! Integration tests of the controller: its pure rules, and complete controllers on loopback with scripted brokers.

mod consensus;
mod harness;
mod requests;
mod rules;
