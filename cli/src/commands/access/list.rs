//! `gantry access users` and `rights`. Each row lists the broker groups that have it, which shows differences between
//! them.

use std::collections::BTreeMap;

use admin::broker_groups::{broker_groups, without_master};
use client::broker::TIMEOUT;
use client::routes::Routes;
use client::{Client, RequestError, users};
use protocol::bodies::acl;
use serde_json::json;

use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;

pub async fn users(routes: &Routes, format: Format) -> anyhow::Result<()> {
    let rows = gather(routes, "list users", async |client| {
        let all = users::list_users(client, TIMEOUT).await?.into_iter();
        Ok(all
            .map(|user| {
                let quotas = members::quotas::of_user(&user);
                (
                    user.username,
                    user.user_type.unwrap_or_default(),
                    user.user_status.as_deref() != Some(acl::DISABLE),
                    quotas,
                )
            })
            .collect())
    });
    let mut table = table(["USER", "TYPE", "STATE", "BROKERS", "QUOTAS"], 5);
    for ((name, kind, enabled, quotas), on) in rows.await? {
        let listed = Vec::from_iter(
            quotas.iter().map(|(quota, value)| format!("{}={}", quota.field(), quota.format(*value))),
        );
        let state = if enabled { "Enabled" } else { "Disabled" };
        match format {
            Format::Json => output::json(
                &json!({ "user": name, "type": kind, "state": state, "brokers": on, "quotas": quotas }),
            )?,
            Format::Text => _ = table.add_row([name, kind, state.to_owned(), on.join(","), listed.join(",")]),
        }
    }
    if format == Format::Text {
        table.print()?;
    }
    Ok(())
}

pub async fn rights(routes: &Routes, of: Option<&str>, format: Format) -> anyhow::Result<()> {
    // Fail for an unknown user: an empty list would suggest a user without permissions.
    if let Some(name) = of {
        let exists = gather(routes, "look for the user", async |client| {
            Ok(vec![users::get_user(client, name, TIMEOUT).await?.is_some()])
        });
        anyhow::ensure!(
            exists.await?.contains_key(&true),
            "there is no user {name}; gantry access users lists them"
        );
    }
    let rows = gather(routes, "list permissions", async |client| {
        let mut rows = Vec::new();
        for found in users::list_acls(client, TIMEOUT).await? {
            let name = found.subject.split_once(':').map_or("", |(_, name)| name);
            for policy in found.policies.into_iter().filter(|_| of.is_none_or(|of| of == name)) {
                let kind = policy.policy_type.unwrap_or_else(|| acl::CUSTOM.to_owned());
                for entry in policy.entries {
                    rows.push((
                        name.to_owned(),
                        kind.clone(),
                        entry.resource,
                        entry.decision,
                        entry.actions,
                        entry.source_ips,
                    ));
                }
            }
        }
        Ok(rows)
    });
    let mut table = table(["USER", "RESOURCE", "EFFECT", "ACTIONS", "FROM", "TYPE", "BROKERS"], 7);
    for ((name, kind, resource, effect, actions, sources), on) in rows.await? {
        let from = if sources.is_empty() { "any".to_owned() } else { sources.join(",") };
        match format {
            Format::Json => output::json(&json!({
                "user": name, "resource": resource, "effect": effect, "actions": actions, "source_ips": sources,
                "type": kind, "brokers": on,
            }))?,
            Format::Text => {
                _ = table.add_row([name, resource, effect, actions.join(","), from, kind, on.join(",")])
            }
        }
    }
    if format == Format::Text {
        table.print()?;
    }
    Ok(())
}

/// Queries every broker group, and returns each row with the groups that reported it.
pub(super) async fn gather<Row: Ord>(
    routes: &Routes,
    operation: &str,
    query: impl AsyncFn(&Client) -> Result<Vec<Row>, RequestError>,
) -> anyhow::Result<BTreeMap<Row, Vec<String>>> {
    let (groups, query) = (broker_groups(routes).await?, &query);
    warn_without_master(without_master(&groups));
    let mut rows: BTreeMap<Row, Vec<String>> = BTreeMap::new();
    for group in groups {
        for row in
            group.call(routes.connections(), operation, |client| async move { query(&client).await }).await?
        {
            rows.entry(row).or_default().push(group.name.clone());
        }
    }
    Ok(rows)
}
