//! Test fixture: two proxies whose remoting ports are behind HAProxy, with the configuration of the manual.

use std::net::SocketAddr;

use tempfile::TempDir;
use testkit::ports::reserve;
use tests::proxy::Proxy;

use crate::load_balancer::{BalancerProcess, code_block, haproxy, replace};

const PAGE: &str = include_str!("../../../docs/deploy/remoting-port.md");

pub struct BalancedProxies {
    _balancer: BalancerProcess,
    pub proxies: [Proxy; 2],
    address: SocketAddr,
    _dir: TempDir,
}

impl BalancedProxies {
    pub fn start(name_server: &str, settings: &[(&str, &str)]) -> BalancedProxies {
        let address = reserve();
        let advertised = address.to_string();
        let own = [("remotingAccessAddr", advertised.as_str()), ("proxyProtocolFrom", "127.0.0.1")];
        let proxies = [(); 2].map(|()| Proxy::start(name_server, &[&own, settings].concat()));

        let mut text = replace(code_block(PAGE, "haproxy"), "*:8080", &advertised);
        for (proxy, number) in proxies.iter().zip(1..) {
            let server = format!("{} check port {}", proxy.remoting_addr(), proxy.health());
            text = replace(&text, &format!("proxy-{number}.example.com:8080 check port 5557"), &server);
        }

        let dir = tempfile::tempdir().unwrap();
        let base = dir.path().join("haproxy");
        let balancer = BalancerProcess::start(&mut haproxy(&text, &base), &base, &[address]);
        BalancedProxies { _balancer: balancer, proxies, address, _dir: dir }
    }

    /// Returns the one address that clients need.
    pub fn address(&self) -> String {
        self.address.to_string()
    }
}
