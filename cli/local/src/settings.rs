//! Adapts the settings that the planner generates to this machine, replacing Kubernetes addresses and paths with local
//! ones. Does no I/O.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use planner::{access, properties};

use crate::exposure::{ADVERTISED, Exposure, NETWORK};
use crate::ports::Ports;

/// Settings by key.
pub(crate) type Settings = BTreeMap<String, String>;

/// The local addresses and paths of a member and its peers.
pub(crate) struct LocalConfig<'a> {
    pub(crate) ports: Ports,
    pub(crate) exposure: Option<&'a Exposure>,
    /// The name servers' addresses, separated by `;`.
    pub(crate) name_servers: &'a str,
    /// Looks up the ports of any member by name.
    pub(crate) ports_of: &'a dyn Fn(&str) -> Option<Ports>,
    /// The directory that contains all of the member's files.
    pub(crate) dir: &'a Path,
    /// The file with the token for its admin port.
    pub(crate) token_file: &'a Path,
    /// The TLS and access control files, which would be mounted on Kubernetes.
    pub(crate) access_dir: &'a Path,
    /// How long it may take to stop.
    pub(crate) stop_timeout: Duration,
}

/// Returns a member's startup settings.
pub(crate) fn static_settings(text: &str, local: &LocalConfig) -> Settings {
    let mut settings = properties::read(text).unwrap_or_default();
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    set("bindAddress", local.ports.bind.to_string());
    set("healthPort", local.ports.health.to_string());
    if let Some(gateway) = local.ports.gateway {
        set("mqttPort", local.ports.remoting.to_string());
        set("mqttTlsPort", gateway.mqtt_tls.to_string());
        set("amqpPort", gateway.amqp.to_string());
        set("amqpTlsPort", gateway.amqp_tls.to_string());
    } else {
        set("listenPort", local.ports.remoting.to_string());
    }
    if let Some(ports) = local.ports.listeners {
        set("listenerPorts", format!("{ADVERTISED}={},{NETWORK}={}", ports.advertised, ports.network));
    }
    if let Some(broker) = local.ports.broker {
        set("haListenPort", broker.ha.to_string());
    }
    match local.ports.admin {
        None => {
            set("namesrvAddr", local.name_servers.to_owned());
            // Brokers start after the name servers are ready, so waiting for them to register would deadlock.
            settings.remove("warmUpMillis");
            settings.remove("warmUpPeers");
            // No Service has to notice that a proxy or a gateway stops.
            settings.remove("shutdownDelayMillis");
            if let Some(path) = settings.get_mut("kvConfigPath") {
                *path = local.dir.join("kvConfig.json").display().to_string();
            }
        }
        Some(admin) => {
            set("adminPort", admin.to_string());
            set("adminTokenFile", local.token_file.display().to_string());
        }
    }
    if let Some(port) = local.ports.proxy_remoting {
        settings.insert("remotingListenPort".to_owned(), port.to_string());
        match local.exposure {
            Some(exposure) => settings.insert("remotingAccessAddr".to_owned(), exposure.advertised(port)),
            None => settings.remove("remotingAccessAddr"),
        };
    }
    // There is no Service to map ports, so the only listener uses the main port.
    settings.remove("secureListenPort");
    for value in settings.values_mut() {
        if let Ok(file) = Path::new(value).strip_prefix(access::MOUNT_PATH) {
            *value = local.access_dir.join(file).display().to_string();
        }
    }
    let own = local.ports.address(local.ports.remoting).to_string();
    if is_controller_mode(&settings) {
        settings.insert("memberAddress".to_owned(), own);
    } else if let Some(address) = settings.get_mut("controllerAddress") {
        *address = own;
    }
    if let Some(master) = settings.get("haMasterAddress").and_then(|address| ha_address(address, local)) {
        settings.insert("haMasterAddress".to_owned(), master);
    }
    for key in ["drainTimeoutMillis", "shutdownTimeoutMillis"] {
        let Some(drain) = settings.get_mut(key) else { continue };
        // Limit the drain, so that it ends before the member would be killed.
        let max_millis = local.stop_timeout.as_millis() / 2;
        *drain = drain.parse().unwrap_or(max_millis).min(max_millis).to_string();
    }
    settings
}

/// Returns whether these are the settings of a broker that gets its role from controllers.
pub(crate) fn is_controller_mode(settings: &Settings) -> bool {
    settings.get("enableControllerMode").is_some_and(|value| value == "true")
}

/// Returns the live settings of a broker or a controller.
pub(crate) fn live_settings(text: &str, local: &LocalConfig) -> Settings {
    let mut settings = properties::read(text).unwrap_or_default();
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    if local.ports.broker.is_some() {
        let (port, own) = (local.ports.remoting, local.ports.address(local.ports.remoting));
        let others = local.exposure.map(|exposure| {
            format!(",{ADVERTISED}={},{NETWORK}={}", exposure.advertised(port), exposure.on_network(port))
        });
        // Offset message IDs contain this address, and a client that looks one up connects to it.
        let remote = local.exposure.filter(|exposure| !exposure.host.is_loopback());
        set("brokerIP1", remote.map_or(own.ip(), |exposure| exposure.own).to_string());
        set("listeners", format!("internal={own}{}", others.unwrap_or_default()));
    }
    for key in ["namesrvAddr", "controllerAddr", "controllerPeers"] {
        let Some(list) = settings.get_mut(key) else { continue };
        let known = list.split(';').filter_map(|address| (local.ports_of)(member_of(address)));
        *list = known.map(|ports| ports.address(ports.remoting).to_string()).collect::<Vec<_>>().join(";");
    }
    settings
}

fn ha_address(address: &str, local: &LocalConfig) -> Option<String> {
    let ports = (local.ports_of)(member_of(address))?;
    Some(ports.address(ports.broker?.ha).to_string())
}

/// Returns the member name, which is the first label of a Kubernetes address.
fn member_of(address: &str) -> &str {
    address.split('.').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::ports::{PortSlot, ports};

    fn ports_of(member: &str) -> Option<Ports> {
        let slots = [
            ("dev-namesrv-0", PortSlot::NameServer(0)),
            ("dev-namesrv-1", PortSlot::NameServer(1)),
            ("dev-broker-0-0", PortSlot::Broker(0)),
            ("dev-broker-0-1", PortSlot::Broker(1)),
        ];
        let (_, slot) = slots.into_iter().find(|(name, _)| *name == member)?;
        ports(slot, 100).ok()
    }

    fn render(member: &str, settings: fn(&str, &LocalConfig) -> Settings, text: &str) -> Vec<String> {
        let dir = PathBuf::from("/data").join(member);
        let local = LocalConfig {
            ports: ports_of(member).unwrap(),
            exposure: None,
            name_servers: "127.0.0.1:9976;127.0.0.1:9977",
            ports_of: &ports_of,
            dir: &dir,
            token_file: Path::new("/data/dev-token"),
            access_dir: Path::new("/data/dev-access"),
            stop_timeout: Duration::from_secs(30),
        };
        settings(text, &local).iter().map(|(key, value)| format!("{key}={value}")).collect()
    }

    #[test]
    fn name_server_listens_on_loopback_without_warm_up() {
        let text = "bindAddress=0.0.0.0\nhealthPort=5557\nkvConfigPath=/data/kvConfig.json\nlistenPort=9876\n\
                    logLevel=info\nwarmUpMillis=10000\nwarmUpPeers=dev-namesrv:9876\n";
        let expected = [
            "bindAddress=127.0.0.1",
            "healthPort=9877",
            "kvConfigPath=/data/dev-namesrv-1/kvConfig.json",
            "listenPort=9977",
            "logLevel=info",
            "namesrvAddr=127.0.0.1:9976;127.0.0.1:9977",
        ];
        assert_eq!(render("dev-namesrv-1", static_settings, text), expected);
    }

    #[test]
    fn slave_gets_local_master_address_and_bounded_drain_timeout() {
        let text = "adminPort=5558\nadminTokenFile=/etc/gantry/internal/token\nbindAddress=0.0.0.0\nbrokerId=1\n\
                    drainTimeoutMillis=60000\nhaListenPort=10912\n\
                    haMasterAddress=dev-broker-0-0.dev-broker-hl.default.svc.cluster.local:10912\nhealthPort=5557\n\
                    listenPort=10911\n";
        let expected = [
            "adminPort=11035",
            "adminTokenFile=/data/dev-token",
            "bindAddress=127.0.0.1",
            "brokerId=1",
            "drainTimeoutMillis=15000",
            "haListenPort=11032",
            "haMasterAddress=127.0.0.1:11012",
            "healthPort=11034",
            "listenPort=11031",
        ];
        assert_eq!(render("dev-broker-0-1", static_settings, text), expected);
    }

    #[test]
    fn broker_gets_local_name_server_addresses() {
        let text = "brokerIP1=127.0.0.1\nbrokerPermission=6\nlisteners=internal=127.0.0.1:10911\n\
                    namesrvAddr=dev-namesrv-0.dev-namesrv-hl.default.svc.cluster.local:9876;\
                    dev-namesrv-1.dev-namesrv-hl.default.svc.cluster.local:9876\n";
        let expected = [
            "brokerIP1=127.0.0.1",
            "brokerPermission=6",
            "listeners=internal=127.0.0.1:11011",
            "namesrvAddr=127.0.0.1:9976;127.0.0.1:9977",
        ];
        assert_eq!(render("dev-broker-0-0", live_settings, text), expected);
    }
}
