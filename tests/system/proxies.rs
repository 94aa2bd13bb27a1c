//! Tests of gRPC clients with two proxies and three masters. Each test chooses the proxy of every call, as a load
//! balancer could.

mod filters;
mod fixture;
mod liveness;
mod receives;
