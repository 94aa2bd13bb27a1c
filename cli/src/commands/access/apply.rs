//! `gantry access apply`: runs one stateless reconcile of documents against a cluster that has no operator.

use std::collections::BTreeSet;
use std::path::Path;

use admin::broker_groups::{BrokerGroup, broker_groups};
use client::routes::Routes;
use manifest::documents::{Document, Documents, PlacementType, Spec};
use members::documents::{Session, Target};
use members::{Group, Master};
use planner::documents::{PlanInput, Reason};
use planner::observed::GroupState;
use serde_json::json;

use crate::exit::{BAD_MANIFEST, Failure};
use crate::output::{self, Format};

/// Loads documents from a file, and rejects those that need an operator.
pub fn read(file: &Path) -> anyhow::Result<Documents> {
    let problems: Vec<String> = match manifest::documents::load(&super::input(file)?) {
        Err(problems) => problems.0.iter().map(ToString::to_string).collect(),
        Ok(documents) if documents.declared.is_empty() => {
            vec!["it declares no user, topic or consumer group".to_owned()]
        }
        Ok(documents) => match documents.declared.iter().filter_map(needs_an_operator).collect::<Vec<_>>() {
            problems if problems.is_empty() => return Ok(documents),
            problems => problems,
        },
    };
    Err(Failure::with_status(
        BAD_MANIFEST,
        format!("{} cannot be used:{}", file.display(), output::indented(&problems)),
    ))
}

fn needs_an_operator(document: &Document) -> Option<String> {
    let why = match &document.spec {
        Spec::User(user) if user.password.secret_ref.is_none() && document.is_managed() => {
            "this command has nowhere to keep a generated password; set spec.password.secretRef and add that Secret"
        }
        Spec::Topic(topic) if topic.placement.kind == PlacementType::Groups => {
            "name servers do not know the indexes in spec.placement; use kubectl apply or gantry up"
        }
        _ => return None,
    };
    Some(format!("{} {}: {why}", document.entity().kind.as_str(), document.name))
}

pub async fn apply(
    documents: Documents,
    routes: &Routes,
    dry_run: bool,
    format: Format,
) -> anyhow::Result<()> {
    let group = |(group, index): (BrokerGroup, u32)| Group {
        follows_archive: false,
        index,
        state: GroupState::Active,
        master_is_ready: true,
        master: group.master.map(|address| Master { name: group.name, address }),
    };
    let target = Target {
        groups: broker_groups(routes).await?.into_iter().zip(0..).map(group).collect(),
        name_servers: routes.name_servers().to_vec(),
        cluster_name: routes.cluster().map(str::to_owned),
    };
    let mut input = PlanInput::of_file(documents);
    let (session, mut plan) =
        Session::plan(routes.connections().clone(), target, &mut input, planner::Timestamp::now()).await;
    for master in &input.masters {
        master
            .tables
            .as_ref()
            .map_err(|why| anyhow::anyhow!("nothing was changed: {}: {why}", master.name))?;
    }
    if !dry_run {
        session.execute(&mut plan).await;
    }
    let changed: BTreeSet<_> = plan.calls.iter().map(|call| &call.entity).collect();
    for (document, outcome) in input.documents.iter().zip(&plan.outcomes) {
        let entity = document.entity();
        let result = match outcome.reason {
            Reason::InSync if !changed.contains(&entity) => "unchanged",
            Reason::InSync if dry_run => "would change",
            Reason::InSync => "applied",
            Reason::Draining => "surplus queues stay readable; once they are read, apply with force: true",
            _ => &outcome.message,
        };
        match format {
            Format::Text => output::line(&format!("{entity}: {result}"))?,
            Format::Json => output::json(&json!({
                "kind": entity.kind.as_str(), "name": entity.name, "reason": outcome.reason.to_string(), "result": result,
            }))?,
        }
    }
    let unready = plan.outcomes.iter().filter(|outcome| !outcome.reason.is_ready()).count();
    anyhow::ensure!(
        unready == 0,
        "the brokers do not match {unready} of {} custom resources",
        plan.outcomes.len()
    );
    Ok(())
}
