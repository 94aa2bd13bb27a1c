//! One table of settings per server, and the tables that several servers include.

pub mod access;
pub mod broker;
pub mod connections;
pub mod controller;
pub mod frontend;
pub mod gateway;
pub mod namesrv;
pub mod process;
pub mod proxy;
pub mod remoting;
pub mod tls;
