//! Scenarios for the two writers of a broker's Service, and for the end of a redirect.

use planner::failover_redirects;
use planner::labels::{REDIRECTED_SINCE, SELECTED};
use planner::object::ObjectRef;

use super::*;

impl Scenario {
    /// Loses the node of the master, whose pod stays ready, and elects `to`.
    pub(super) fn fail_over(&mut self, to: u32) {
        let election = self.election();
        let from = election.master.replace(to).unwrap();
        election.epoch += 1;
        election.alive.remove(&from);
        election.sync_state_set.remove(&from);
        let epoch = election.epoch;
        election.last_failover =
            Some(ObservedFailover { from: Some(from), to, epoch, ..ObservedFailover::default() });

        self.observed.members.remove(&format!("mq-broker-0-{from}"));
        self.member(to).master = true;
        self.member(to).epoch = epoch;
    }

    pub(super) fn wait(&mut self, seconds: i64) {
        self.now = Timestamp::from_second(self.now.as_second() + seconds).unwrap();
    }

    /// Writes the redirects that need no broker's response, and describes them.
    fn redirect_at_once(&mut self) -> Vec<String> {
        let observed = Observed { members: [].into(), ..self.observed.clone() };
        let redirects = failover_redirects(&self.manifest(), &observed, self.now);
        for redirect in &redirects {
            let service = self.service(&redirect.service);
            service["spec"]["selector"][POD_NAME] = redirect.patch["spec"]["selector"][POD_NAME].clone();
            for (key, value) in redirect.patch["metadata"]["annotations"].as_object().unwrap() {
                service["metadata"]["annotations"][key] = value.clone();
            }
        }
        redirects.iter().map(|redirect| format!("{} to {}", redirect.service, redirect.pod)).collect()
    }

    /// Applies the plan's writes to Services, and describes those that change a selector.
    pub(super) fn reconcile_services(&mut self) -> Vec<String> {
        let mut changes = Vec::new();
        for step in self.plan().steps {
            let Some(change) = redirect(&step) else { continue };
            assert!(!step.needs_fresh_read());
            let Action::Apply { object, resource_version: Some(_), .. } = step.action else {
                panic!("it could overwrite a newer redirect: {step:?}")
            };

            let service = self.service(&object.reference.name);
            changes
                .extend((service["spec"]["selector"] != object.json["spec"]["selector"]).then_some(change));
            service["spec"]["selector"] = object.json["spec"]["selector"].clone();
            service["metadata"]["annotations"] = object.json["metadata"]["annotations"].clone();
        }
        changes
    }

    pub(super) fn service(&mut self, name: &str) -> &mut Value {
        &mut self.observed.objects.get_mut(&ObjectRef::new(Kind::Service, name)).unwrap().json
    }

    /// Returns the planned value of the setting `pastRedirects` of member 2.
    fn past_redirects(&self) -> Option<String> {
        self.plan().steps.into_iter().find_map(|step| {
            let Action::Apply { object, .. } = step.action else { return None };
            let text = object.json["data"]["mq-broker-0-2.properties"].as_str()?;
            text.lines().find_map(|line| line.strip_prefix("pastRedirects=")).map(str::to_owned)
        })
    }
}

fn redirected() -> Scenario {
    let mut scenario = Scenario::settled();
    scenario.fail_over(2);
    assert_eq!(
        scenario.redirect_at_once(),
        ["mq-broker-0-0 to mq-broker-0-2", "mq-broker-0-master to mq-broker-0-2"]
    );
    scenario
}

#[test]
fn reconcile_agrees_with_a_redirect_that_follows_from_the_election_alone() {
    let mut scenario = redirected();
    assert_eq!(scenario.redirect_at_once(), NOTHING);
    assert_eq!(scenario.reconcile_services(), NOTHING);
    assert_eq!(scenario.redirect_at_once(), NOTHING);
}

#[test]
fn services_of_a_cluster_of_an_old_version_are_not_redirected() {
    let mut scenario = Scenario::settled();
    scenario.observed.cluster.status.version = Some("0.2.9".to_owned());
    scenario.fail_over(2);
    assert_eq!(scenario.redirect_at_once(), NOTHING);
}

#[test]
fn second_failover_also_moves_the_services_that_the_first_one_redirected() {
    let mut scenario = redirected();
    scenario.fail_over(1);
    let expected = ["mq-broker-0-0", "mq-broker-0-2", "mq-broker-0-master"]
        .map(|name| format!("{name} to mq-broker-0-1"));
    assert_eq!(scenario.redirect_at_once(), expected);
    assert_eq!(scenario.reconcile_services(), NOTHING);
}

#[test]
fn observation_from_an_earlier_epoch_changes_no_selector_until_epochs_have_evidently_restarted() {
    let mut scenario = redirected();
    let before = Scenario::settled().observed;
    scenario.observed.controllers = before.controllers;
    scenario.observed.members = before.members;
    assert_eq!(scenario.reconcile_services(), NOTHING);

    scenario.wait(120);
    assert_eq!(
        scenario.reconcile_services(),
        ["mq-broker-0-0 to mq-broker-0-0", "mq-broker-0-master to mq-broker-0-0"]
    );
    assert!(
        scenario.service("mq-broker-0-0")["metadata"]["annotations"][SELECTED]
            .as_str()
            .unwrap()
            .starts_with("1 ")
    );
}

#[test]
fn redirect_continues_while_its_member_is_silent_even_if_the_controllers_or_all_members_are_too() {
    let mut scenario = redirected();
    scenario.wait(600);
    scenario.observed.controllers.clear();
    assert_eq!(scenario.reconcile_services(), NOTHING);
    scenario.observed.members.clear();
    assert_eq!(scenario.reconcile_services(), NOTHING);
}

#[test]
fn ended_redirect_is_not_written_again_in_its_epoch_and_the_brokers_learn_its_period() {
    let mut scenario = redirected();
    let since = scenario.now.as_second();
    scenario.wait(40);
    scenario
        .observed
        .members
        .insert("mq-broker-0-0".to_owned(), Observation::Known(ObservedBroker::default()));
    scenario.member(0).ready = true;
    scenario.member(0).epoch = 2;
    assert_eq!(scenario.past_redirects(), None);

    // A new leader of the controllers has no heartbeat from the member yet.
    assert_eq!(scenario.reconcile_services(), ["mq-broker-0-0 to mq-broker-0-0"]);
    assert_eq!(scenario.redirect_at_once(), NOTHING);
    assert_eq!(scenario.service("mq-broker-0-0")["metadata"]["annotations"][REDIRECTED_SINCE], Value::Null);

    scenario.wait(7);
    assert_eq!(scenario.past_redirects(), Some(format!("{since}-{}", since + 40)));
    scenario.observed.is_local = true;
    assert_eq!(scenario.past_redirects(), None);
}

#[test]
fn brokers_learn_the_redirects_of_a_rolling_restart_even_if_it_waits_for_their_settings() {
    // If every replica must acknowledge, each restart waits until the group has confirmed that it is read-only.
    for (groups, min_in_sync) in [(1, 2), (2, 3)] {
        let mut scenario = Scenario::settled();
        scenario.spec["brokers"]["groups"] = json!(groups);
        scenario.spec["brokers"]["replication"]["minInSyncReplicas"] = json!(min_in_sync);
        scenario.converge();
        scenario.spec["version"] = json!(crate::versions::LATER);
        scenario.converge();

        let live = &scenario.observed.objects[&ObjectRef::new(Kind::ConfigMap, "mq-broker-0-live")];
        let settings =
            planner::properties::read(live.json["data"]["mq-broker-0-1.properties"].as_str().unwrap());
        assert_eq!(settings.unwrap()["pastRedirects"].split(',').count(), 3);
    }
}

#[test]
fn election_alone_redirects_only_services_that_select_the_lost_master() {
    type Edit = fn(&mut Scenario);
    let master_only: &[&str] = &["mq-broker-0-master to mq-broker-0-2"];
    let cases: [(&str, Edit, &[&str]); 5] = [
        (
            "other pods",
            |it| it.service("mq-broker-0-0")["spec"]["selector"] = json!({ "app": "relay" }),
            master_only,
        ),
        (
            "the address of a pod",
            |it| it.spec["listeners"] = json!([{ "name": "internal", "type": "PodIP", "port": 10911 }]),
            master_only,
        ),
        ("it is back", |it| _ = it.election().alive.insert(0), &[]),
        (
            "a switchover",
            |it| it.election().last_failover.as_mut().unwrap().cause = "Switchover".to_owned(),
            &[],
        ),
        ("the successor is lost too", |it| _ = it.election().alive.remove(&2), &[]),
    ];
    for (name, edit, expected) in cases {
        let mut scenario = Scenario::settled();
        scenario.fail_over(2);
        edit(&mut scenario);
        assert_eq!(scenario.redirect_at_once(), expected, "{name}");
    }
}
