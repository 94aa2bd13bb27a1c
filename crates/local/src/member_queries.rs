//! Builds the member addresses and status queries that are needed before planning.

use manifest::Role;
use manifest::cluster::TopicInheritance;
use members::{AdminPort, Caller, Groups, Questions, Token};
use planner::access::is_server;
use planner::facts::PodFacts;

use crate::placement::Site;
use crate::ports::loopback;
use crate::world::{World, role};

/// Returns the queries to send to the members in this reconcile.
pub(crate) fn questions(world: &World, site: &Site) -> Questions {
    let all = |wanted: Role| {
        let pods = world.pods().values().filter(|pod| role(pod) == wanted);
        pods.map(|pod| (pod.name.clone(), admin_port(world, site, &pod.name))).collect()
    };
    let delivers = world.delivers();
    let health =
        |pod: &PodFacts| (pod.name.clone(), site.ports(world, &pod.name).map(|ports| loopback(ports.health)));
    Questions {
        mounted: world.pods().values().filter(|pod| delivers && is_server(pod)).map(health).collect(),
        controllers: all(Role::Controller),
        ..Questions::of(all(Role::Broker), &groups(world, site))
    }
}

/// Returns where a broker or a controller is asked.
pub(crate) fn admin_port(world: &World, site: &Site, member: &str) -> Option<AdminPort> {
    let address = loopback(site.ports(world, member)?.admin?);
    Some(AdminPort { address, token: Token(world.kept.token.clone()), caller: Caller::of(&world.access()) })
}

/// Returns the addresses of the groups' masters and of the name servers.
pub(crate) fn groups(world: &World, site: &Site) -> Groups {
    let address = |pod: &PodFacts| Some(loopback(site.ports(world, &pod.name)?.remoting));
    let master = |group: u32| world.master(group).map(|pod| (pod, address(pod)));
    let name_servers = world.pods().values().filter(|pod| role(pod) == Role::NameServer).filter_map(address);
    let cluster = world.manifest().name().to_owned();
    Groups {
        caller: Caller::of(&world.access()),
        only_users: world.manifest().cluster().spec.brokers.topic_inheritance == TopicInheritance::None,
        ..Groups::of(cluster, &world.kept.world.cluster.status.brokers.group_statuses, master, name_servers)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use manifest::cluster::status::GroupState;
    use members::{Answers, Draining, Master};
    use planner::Timestamp;

    use super::*;
    use crate::world::Kept;

    /// Otherwise the consumers of the missing master would look idle, and their unread messages would be deleted with
    /// the group.
    #[test]
    fn what_a_group_holds_is_asked_only_while_the_masters_of_all_others_are_there() {
        let text = "{ apiVersion: gantry.rs/v1alpha1, kind: RocketMQCluster, metadata: { name: dev }, spec: { version: 0.1.0, \
                    nameServers: { replicas: 1 }, brokers: { groups: 3, replicasPerGroup: 1, storage: { size: 1Gi } } } }";
        let manifest = manifest::load(text).unwrap().elsewhere().unwrap();
        let mut world = World::new(manifest, Kept::default(), Timestamp::UNIX_EPOCH).unwrap();
        world.settle(&Answers::default(), Timestamp::UNIX_EPOCH);
        world.kept.world.cluster.status.brokers.group_statuses[0].state = GroupState::Draining;
        let site = Site {
            data: "data".into(),
            offset: 0,
            stops_within: Duration::from_secs(30),
            frontends: Default::default(),
        };
        let master =
            |name: &str, port: u16| Master { name: name.to_owned(), address: loopback(port).to_string() };
        let draining = Draining {
            cluster: "dev".to_owned(),
            master: master("dev-broker-0", 10911),
            other_masters: vec![master("dev-broker-1", 10931), master("dev-broker-2", 10951)],
            heirs: vec![master("dev-broker-1", 10931), master("dev-broker-2", 10951)],
            name_servers: vec![loopback(9876).to_string()],
            caller: Caller::of(&world.access()),
        };
        assert_eq!(questions(&world, &site).drains, [(0, Some(draining))]);
        world.pod_has_gone("dev-broker-2-0");
        assert_eq!(questions(&world, &site).drains, [(0, None)]);
    }
}
