//! Adapts the settings that the planner generates to this machine, replacing Kubernetes addresses and paths with local
//! ones. Does no I/O.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use planner::{access, properties};

use crate::ports::{Ports, loopback};

/// Settings by key.
pub(crate) type Settings = BTreeMap<String, String>;

/// The local addresses and paths of a member and its peers.
pub(crate) struct Whereabouts<'a> {
    pub(crate) ports: Ports,
    /// The name servers' addresses, separated by `;`.
    pub(crate) name_servers: &'a str,
    /// Looks up the ports of any member by name.
    pub(crate) ports_of: &'a dyn Fn(&str) -> Option<Ports>,
    /// The directory that contains all of the member's files.
    pub(crate) folder: &'a Path,
    /// The file with the token for its admin port.
    pub(crate) token_file: &'a Path,
    /// The TLS and access control files, which would be mounted on Kubernetes.
    pub(crate) access_folder: &'a Path,
    /// How long it may take to stop.
    pub(crate) stops_within: Duration,
}

/// Returns a member's startup settings.
pub(crate) fn static_settings(text: &str, place: &Whereabouts) -> Settings {
    let mut settings = properties::read(text).unwrap_or_default();
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    set("bindAddress", "127.0.0.1".to_owned());
    set("healthPort", place.ports.health.to_string());
    if let Some(of_gateway) = place.ports.of_gateway {
        set("mqttPort", place.ports.remoting.to_string());
        set("mqttTlsPort", of_gateway.mqtt_tls.to_string());
        set("amqpPort", of_gateway.amqp.to_string());
        set("amqpTlsPort", of_gateway.amqp_tls.to_string());
    } else {
        set("listenPort", place.ports.remoting.to_string());
    }
    if let Some(of_broker) = place.ports.of_broker {
        set("haListenPort", of_broker.ha.to_string());
    }
    match place.ports.admin {
        None => {
            set("namesrvAddr", place.name_servers.to_owned());
            // Brokers start after the name servers are ready, so waiting for them to register would deadlock.
            settings.remove("warmUpMillis");
            // No Service has to notice that a proxy or a gateway stops.
            settings.remove("shutdownDelayMillis");
            if let Some(path) = settings.get_mut("kvConfigPath") {
                *path = place.folder.join("kvConfig.json").display().to_string();
            }
        }
        Some(admin) => {
            set("adminPort", admin.to_string());
            set("adminTokenFile", place.token_file.display().to_string());
        }
    }
    // There is no Service to map ports, so the only listener uses the main port.
    settings.remove("secureListenPort");
    for value in settings.values_mut() {
        if let Ok(file) = Path::new(value).strip_prefix(access::FOLDER) {
            *value = place.access_folder.join(file).display().to_string();
        }
    }
    let own = loopback(place.ports.remoting).to_string();
    if is_controlled(&settings) {
        settings.insert("memberAddress".to_owned(), own);
    } else if let Some(address) = settings.get_mut("controllerAddress") {
        *address = own;
    }
    if let Some(master) = settings.get("haMasterAddress").and_then(|address| ha_of(address, place)) {
        settings.insert("haMasterAddress".to_owned(), master);
    }
    for key in ["drainTimeoutMillis", "shutdownTimeoutMillis"] {
        let Some(drain) = settings.get_mut(key) else { continue };
        // Limit the drain, so that it ends before the member would be killed.
        let most = place.stops_within.as_millis() / 2;
        *drain = drain.parse().unwrap_or(most).min(most).to_string();
    }
    settings
}

/// Returns whether these are the settings of a broker that gets its role from controllers.
pub(crate) fn is_controlled(settings: &Settings) -> bool {
    settings.get("enableControllerMode").is_some_and(|value| value == "true")
}

/// Returns the live settings of a broker or a controller.
pub(crate) fn live_settings(text: &str, place: &Whereabouts) -> Settings {
    let mut settings = properties::read(text).unwrap_or_default();
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    if place.ports.of_broker.is_some() {
        set("brokerIP1", "127.0.0.1".to_owned());
        set("listeners", format!("internal={}", loopback(place.ports.remoting)));
    }
    for key in ["namesrvAddr", "controllerAddr", "controllerPeers"] {
        let Some(list) = settings.get_mut(key) else { continue };
        let known = list.split(';').filter_map(|address| (place.ports_of)(member_of(address)));
        *list = known.map(|ports| loopback(ports.remoting).to_string()).collect::<Vec<_>>().join(";");
    }
    settings
}

fn ha_of(address: &str, place: &Whereabouts) -> Option<String> {
    Some(loopback((place.ports_of)(member_of(address))?.of_broker?.ha).to_string())
}

/// Returns the member name, which is the first label of a Kubernetes address.
fn member_of(address: &str) -> &str {
    address.split('.').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::ports::{Seat, ports};

    fn ports_of(member: &str) -> Option<Ports> {
        let seats = [
            ("dev-namesrv-0", Seat::NameServer(0)),
            ("dev-namesrv-1", Seat::NameServer(1)),
            ("dev-broker-0-0", Seat::Broker(0)),
            ("dev-broker-0-1", Seat::Broker(1)),
        ];
        let (_, seat) = seats.into_iter().find(|(name, _)| *name == member)?;
        ports(seat, 100).ok()
    }

    fn whole(member: &str, settings: fn(&str, &Whereabouts) -> Settings, text: &str) -> Vec<String> {
        let folder = PathBuf::from("/data").join(member);
        let place = Whereabouts {
            ports: ports_of(member).unwrap(),
            name_servers: "127.0.0.1:9976;127.0.0.1:9977",
            ports_of: &ports_of,
            folder: &folder,
            token_file: Path::new("/data/dev-token"),
            access_folder: Path::new("/data/dev-access"),
            stops_within: Duration::from_secs(30),
        };
        settings(text, &place).iter().map(|(key, value)| format!("{key}={value}")).collect()
    }

    #[test]
    fn a_name_server_listens_on_loopback_and_waits_for_nobody() {
        let text = "bindAddress=0.0.0.0\nhealthPort=5557\nkvConfigPath=/data/kvConfig.json\nlistenPort=9876\n\
                    logLevel=info\nwarmUpMillis=10000\n";
        let expected = [
            "bindAddress=127.0.0.1",
            "healthPort=9877",
            "kvConfigPath=/data/dev-namesrv-1/kvConfig.json",
            "listenPort=9977",
            "logLevel=info",
            "namesrvAddr=127.0.0.1:9976;127.0.0.1:9977",
        ];
        assert_eq!(whole("dev-namesrv-1", static_settings, text), expected);
    }

    #[test]
    fn a_slave_finds_its_master_and_drains_no_longer_than_it_may_take() {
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
        assert_eq!(whole("dev-broker-0-1", static_settings, text), expected);
    }

    #[test]
    fn a_broker_is_told_of_the_same_name_servers_at_their_places_here() {
        let text = "brokerIP1=127.0.0.1\nbrokerPermission=6\nlisteners=internal=127.0.0.1:10911\n\
                    namesrvAddr=dev-namesrv-0.dev-namesrv-hl.default.svc.cluster.local:9876;\
                    dev-namesrv-1.dev-namesrv-hl.default.svc.cluster.local:9876\n";
        let expected = [
            "brokerIP1=127.0.0.1",
            "brokerPermission=6",
            "listeners=internal=127.0.0.1:11011",
            "namesrvAddr=127.0.0.1:9976;127.0.0.1:9977",
        ];
        assert_eq!(whole("dev-broker-0-0", live_settings, text), expected);
    }
}
