//! `gantry access quota`: shows and changes the quotas of one user.

use std::cell::Cell;

use admin::broker_groups::broker_groups;
use clap::Args;
use client::broker::TIMEOUT;
use client::users;
use manifest::cluster::{Quota, QuotaValues};
use manifest::units::parse_quantity;
use members::quotas::{self, Settings};
use planner::documents::QuotaSupport;
use protocol::bodies::acl::{SUPER, UserInfo};
use serde_json::json;

use super::list::gather;
use super::{Effect, Subject};
use crate::confirm::Confirm;
use crate::output::{self, Format};
use crate::table::table;

/// Shows or changes a user's quotas, which apply on each broker, proxy and gateway
///
/// A value is an amount, `unlimited` (or 0), or `default` for the cluster's default. Quotas that are not named keep their
/// values. If a RocketMQUser manages the user, change that instead: it reverts this change within 10 minutes.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry access quota checkout
  gantry access quota checkout --send-bytes-per-second 10Mi --connections 200")]
#[group(id = "quotas")]
#[command(allow_negative_numbers = true)]
pub struct Arguments {
    /// The user
    pub name: String,
    /// Message bytes that it may send per second, such as 10Mi
    #[arg(long, value_name = "SIZE", value_parser = size)]
    send_bytes_per_second: Option<Value>,
    /// Message bytes that it may receive per second, such as 10Mi
    #[arg(long, value_name = "SIZE", value_parser = size)]
    receive_bytes_per_second: Option<Value>,
    /// Requests per second
    #[arg(long, value_name = "COUNT", value_parser = count)]
    requests_per_second: Option<Value>,
    /// Open connections
    #[arg(long, value_name = "COUNT", value_parser = count)]
    connections: Option<Value>,
    /// Resets the quotas that are not named to the cluster's defaults
    #[arg(long)]
    clear: bool,
    #[command(flatten)]
    confirm: Confirm,
}

#[derive(Clone, Copy)]
enum Value {
    Default,
    Own(u64),
}

impl Arguments {
    fn value(&self, quota: Quota) -> Option<Value> {
        let named = match quota {
            Quota::SendBytesPerSecond => self.send_bytes_per_second,
            Quota::ReceiveBytesPerSecond => self.receive_bytes_per_second,
            Quota::RequestsPerSecond => self.requests_per_second,
            Quota::Connections => self.connections,
        };
        named.or(self.clear.then_some(Value::Default))
    }

    fn applied_to(&self, current: &QuotaValues) -> QuotaValues {
        Quota::collect(|quota| match self.value(quota) {
            None => current.get(&quota).copied(),
            Some(Value::Default) => None,
            Some(Value::Own(value)) => Some(value),
        })
    }
}

pub(super) async fn run(subject: &Subject<'_>, arguments: &Arguments) -> anyhow::Result<()> {
    if Quota::ALL.into_iter().any(|quota| arguments.value(quota).is_some()) {
        set(subject, arguments).await
    } else {
        show(subject).await
    }
}

async fn set(subject: &Subject<'_>, arguments: &Arguments) -> anyhow::Result<()> {
    let Subject { routes, name, .. } = subject;
    for group in broker_groups(routes).await? {
        let read = |client| async move { Settings::read(&client).await };
        // An unreachable master must not delay the change on the others. It is reported below.
        if let Ok(Settings { support, .. }) =
            group.call_master(routes.connections(), "read settings", read).await
            && let Some(problem) = support.problem(&group.name)
        {
            anyhow::ensure!(support != QuotaSupport::Unsupported, "nothing was changed: {problem}");
            output::note(&format!("warning: {problem}"));
        }
    }
    subject.confirm(arguments.confirm, "Change", None).await?;

    let effect = Cell::new(Effect::Unchanged);
    let on = subject.apply_on_masters(async |client| {
        let Some(user) = users::get_user(client, name, TIMEOUT).await? else { return Ok(false) };
        let before = quotas::of_user(&user);
        let after = arguments.applied_to(&before);
        if after != before {
            effect.set(Effect::Applied);
        }

        let quotas = Some(quotas::to_wire(&after));
        let update = UserInfo { username: user.username, quotas, ..UserInfo::default() };
        users::update_user(client, &update, TIMEOUT).await.map(|()| true)
    });
    let on = on.await?;
    anyhow::ensure!(!on.is_empty(), "there is no user {name}; gantry access users lists them");
    subject.print_result(effect.get(), "quotas set", &on, None)?;
    // A forgotten unit all but stops the user, so show what is now in effect.
    if subject.format == Format::Text { show(subject).await } else { Ok(()) }
}

async fn show(Subject { routes, name, format, .. }: &Subject<'_>) -> anyhow::Result<()> {
    let rows = gather(routes, "read quotas", async |client| {
        let Some(user) = users::get_user(client, name, TIMEOUT).await? else { return Ok(Vec::new()) };
        let (own, settings) = (quotas::of_user(&user), Settings::read(client).await?);
        let enforcement = match settings.support {
            QuotaSupport::Applied if settings.report_only => "Report",
            QuotaSupport::Applied => "Enforce",
            QuotaSupport::AccessControlOff => "AccessControlOff",
            QuotaSupport::Unsupported => "Unsupported",
        };
        let is_normal = user.user_type.as_deref() != Some(SUPER);
        let row = |quota| match (own.get(&quota), settings.defaults.get(&quota).filter(|_| is_normal)) {
            (Some(own), _) => (quota, *own, "User", enforcement),
            (None, default) => (quota, default.copied().unwrap_or(0), "Default", enforcement),
        };
        Ok(Quota::ALL.map(row).into())
    });
    let rows = rows.await?;
    anyhow::ensure!(!rows.is_empty(), "there is no user {name}; gantry access users lists them");
    let mut table = table(["QUOTA", "LIMIT", "SOURCE", "ENFORCEMENT", "BROKERS"], 5);
    for ((quota, limit, source, enforcement), on) in rows {
        match format {
            Format::Json => output::json(&json!({
                "user": name, "quota": quota, "limit": limit, "source": source, "enforcement": enforcement, "brokers": on,
            }))?,
            Format::Text => {
                _ = table.add_row([quota.field(), &quota.format(limit), source, enforcement, &on.join(",")])
            }
        }
    }
    if *format == Format::Text {
        table.print()?;
    }
    Ok(())
}

fn size(text: &str) -> Result<Value, &'static str> {
    // Manifests accept both 10Mi and 10MiB.
    let quantity = text.strip_suffix('B').filter(|rest| rest.ends_with('i')).unwrap_or(text);
    let amount = parse_quantity(quantity).map(|size| Value::Own(size.0));
    amount.or(keyword(text)).ok_or("must be a size such as 10Mi or 500k, unlimited or default")
}

fn count(text: &str) -> Result<Value, &'static str> {
    let amount = text.parse::<u32>().ok().map(|count| Value::Own(count.into()));
    amount.or(keyword(text)).ok_or("must be a whole number from 0 to 4294967295, unlimited or default")
}

fn keyword(text: &str) -> Option<Value> {
    match text {
        "default" => Some(Value::Default),
        "unlimited" => Some(Value::Own(0)),
        _ => None,
    }
}
