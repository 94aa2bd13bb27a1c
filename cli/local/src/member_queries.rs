//! Builds the member addresses and status queries that are needed before planning.

use manifest::Role;
use manifest::cluster::TopicInheritance;
use members::{AdminPort, Caller, Groups, Probes, Token};
use planner::access::is_server;
use planner::observed::ObservedPod;

use crate::model::{ClusterModel, role};
use crate::placement::HostLayout;

/// Returns the queries to send to the members in this reconcile.
pub(crate) fn member_queries(model: &ClusterModel, layout: &HostLayout) -> Probes {
    let all = |wanted: Role| {
        let pods = model.pods().values().filter(|pod| role(pod) == wanted);
        pods.map(|pod| (pod.name.clone(), admin_port(model, layout, &pod.name))).collect()
    };
    let is_secret_delivery_pending = model.is_secret_delivery_pending();
    let health = |pod: &ObservedPod| {
        (pod.name.clone(), layout.ports(model, &pod.name).map(|ports| ports.address(ports.health)))
    };
    Probes {
        mounted: model
            .pods()
            .values()
            .filter(|pod| is_secret_delivery_pending && is_server(pod))
            .map(health)
            .collect(),
        controllers: all(Role::Controller),
        ..Probes::of(all(Role::Broker), &groups(model, layout))
    }
}

/// Returns the admin port of a broker or a controller.
pub(crate) fn admin_port(model: &ClusterModel, layout: &HostLayout, member: &str) -> Option<AdminPort> {
    let ports = layout.ports(model, member)?;
    Some(AdminPort {
        address: ports.address(ports.admin?),
        token: Token(model.persisted.token.clone()),
        caller: Caller::from_secret(&model.access()),
    })
}

/// Returns the addresses of the groups' masters and of the name servers.
pub(crate) fn groups(model: &ClusterModel, layout: &HostLayout) -> Groups {
    let address =
        |pod: &ObservedPod| layout.ports(model, &pod.name).map(|ports| ports.address(ports.remoting));
    let master = |group: u32| model.master(group).map(|pod| (pod, address(pod)));
    let name_servers = model.pods().values().filter(|pod| role(pod) == Role::NameServer).filter_map(address);
    let cluster = model.manifest().name().to_owned();
    Groups {
        caller: Caller::from_secret(&model.access()),
        only_users: model.manifest().cluster().spec.brokers.topic_inheritance == TopicInheritance::None,
        ..Groups::of(
            cluster,
            &model.persisted.kubernetes.cluster.status.brokers.group_statuses,
            master,
            name_servers,
        )
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use manifest::cluster::status::GroupState;
    use members::{DrainTarget, Master, ProbeResults};
    use planner::Timestamp;

    use super::*;
    use crate::model::PersistedState;
    use crate::ports::loopback;

    /// Otherwise the consumers of the missing master would look idle, and their unread messages would be deleted with
    /// the group.
    #[test]
    fn drain_is_queried_only_while_all_other_masters_are_available() {
        let text = "{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: { name: dev }, spec: { version: 0.3.0, \
                    nameServers: { replicas: 1 }, brokers: { groups: 3, replicasPerGroup: 1, storage: { size: 1Gi } } } }";
        let manifest = manifest::load(text).unwrap().outside_kubernetes().unwrap();
        let mut model =
            ClusterModel::new(manifest, PersistedState::default(), Timestamp::UNIX_EPOCH).unwrap();
        model.converge(&ProbeResults::default(), Timestamp::UNIX_EPOCH);
        model.persisted.kubernetes.cluster.status.brokers.group_statuses[0].state = GroupState::Draining;
        let layout = HostLayout {
            data: "data".into(),
            offset: 0,
            stop_timeout: Duration::from_secs(30),
            frontends: Default::default(),
            exposure: None,
            archive: Default::default(),
        };
        let master =
            |name: &str, port: u16| Master { name: name.to_owned(), address: loopback(port).to_string() };
        let draining = DrainTarget {
            cluster: "dev".to_owned(),
            master: master("dev-broker-0", 10911),
            other_masters: vec![master("dev-broker-1", 10931), master("dev-broker-2", 10951)],
            successors: vec![master("dev-broker-1", 10931), master("dev-broker-2", 10951)],
            name_servers: vec![loopback(9876).to_string()],
            caller: Caller::from_secret(&model.access()),
        };
        assert_eq!(member_queries(&model, &layout).drains, [(0, Some(draining))]);
        model.on_pod_exit("dev-broker-2-0");
        assert_eq!(member_queries(&model, &layout).drains, [(0, None)]);
    }
}
