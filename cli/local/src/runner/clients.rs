//! What the runner publishes for clients and commands: addresses, and the credentials of the generated users.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use manifest::Role;
use members::Secret;
use planner::access::SERVER;
use planner::access::users::{ADMINISTRATOR, APPLICATION, GeneratedUser};

use super::Runner;
use crate::start_error::StartError;
use crate::{credentials, files, login, secrets};

impl Runner {
    /// Returns the entries of the client ConfigMap, with this machine's addresses.
    pub(super) fn client_config(&self) -> BTreeMap<String, String> {
        let mut config = self.model.client_config();
        config.retain(|key, _| ["clusterName", SERVER.authorities].contains(&key.as_str()));

        let endpoints = self.addresses().endpoints;
        let addresses = [
            ("namesrvAddr", endpoints.name_servers),
            ("endpoints", endpoints.proxy),
            ("mqtt", endpoints.mqtt),
            ("amqp", endpoints.amqp),
        ];
        config.extend(addresses.into_iter().filter_map(|(key, address)| Some((key.to_owned(), address?))));
        config
    }

    pub(super) fn credentials_dir(&self, user: GeneratedUser) -> PathBuf {
        self.data.path.join(user.secret(self.model.manifest().name()))
    }

    /// Brings the generated users' directories up to date.
    pub(super) fn write_credentials(&mut self) -> Result<(), StartError> {
        let client_config = self.client_config();

        for user in [ADMINISTRATOR, APPLICATION] {
            let dir = self.credentials_dir(user);
            let Some(wanted) = credentials::files(user, &self.mounted, &client_config) else {
                self.credentials.remove(&dir).map_or(Ok(()), |_| files::remove_dir(&dir))?;
                continue;
            };

            if self.credentials.get(&dir) != Some(&wanted) {
                secrets::mount(&dir, &Secret::read_dir(&dir).unwrap_or_default(), &wanted)?;
                self.credentials.insert(dir, wanted);
            }
        }
        Ok(())
    }

    /// Returns where commands find their credentials, and every address at which they can name this cluster.
    pub(super) fn login_source(&self) -> login::Source {
        let placements = self.running.values().map(|running| &running.placement);
        let own = self.layout.exposure.as_ref().map(|exposure| exposure.own);

        let mut name_servers = Vec::new();
        for ports in placements.filter(|it| it.role == Role::NameServer).map(|it| it.ports) {
            let others = ports.listeners.into_iter().flat_map(|ports| [ports.advertised, ports.network]);
            for port in others.chain([ports.remoting]) {
                name_servers.push(ports.address(port));
                name_servers.extend(own.map(|ip| SocketAddr::new(ip, port)));
            }
        }
        login::Source { access_dir: self.access_dir(), name_servers }
    }
}
