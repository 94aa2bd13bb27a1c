//! `gantry access`: manages users and their ACLs on every master.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::broker_groups::broker_groups;
use anyhow::Context;
use clap::{ArgGroup, Args, Subcommand};
use client::broker::TIMEOUT;
use client::routes::Routes;
use client::{Client, RequestError, Secret, users};
use manifest::documents::{check_action, check_resource, check_source, plain_acl};
use members::documents::generate_password;
use planner::Timestamp;
use protocol::bodies::acl::{self, EntryInfo, UserInfo};
use serde_json::json;

use crate::confirm::Confirm;
use crate::exit::{BAD_MANIFEST, Failure};
use crate::output::{self, Format};
use crate::{credentials, manifest_file, owners, target, time};

mod apply;
mod list;
mod quota;

const PASSWORD_LENGTH: usize = 32;
const ACTIONS: [&str; 8] = ["All", "Pub", "Sub", "Create", "Update", "Delete", "Get", "List"];
/// A broker's remark for an unknown kind of resource. Of the kinds that the command accepts, only `Mqtt:` can cause it.
const UNKNOWN_RESOURCE: &str = "The resource is null.";
/// Exit status of an import that could not convert everything.
const INCOMPLETE: u8 = 2;

/// Manages users, their permissions (ACLs) and their quotas
///
/// Changes are sent to every master. If a RocketMQUser manages the user, the operator reverts them, so the command
/// warns, and on a terminal asks for confirmation.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: text, or one JSON object per line
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    /// Lists users, and the broker groups that have them
    #[command(after_help = "Examples:
  gantry access users --user admin --secret-file admin.txt")]
    Users,
    /// Lists the permissions of one user, or of all users
    #[command(visible_alias = "permissions")]
    #[command(after_help = "Examples:
  gantry access rights
  gantry access permissions checkout")]
    Rights {
        /// The user; by default all users
        name: Option<String>,
    },
    /// Creates a user without permissions; prints its password unless one is given
    #[command(after_help = "Examples:
  gantry access create checkout > checkout.txt
  gantry access create ops --super --password-file ops.txt")]
    Create {
        /// The user
        name: String,
        /// The file with its password
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// Makes it a super user, with all permissions
        #[arg(long = "super")]
        is_super: bool,
    },
    /// Changes a user's password, type or state
    ///
    /// A new password without --overlap locks out connected clients, so the command warns, and on a terminal asks for
    /// confirmation.
    #[command(after_help = "Examples:
  gantry access update checkout --rotate --overlap 1h > checkout.txt
  gantry access update checkout --enabled false")]
    Update(Update),
    /// Deletes a user and its permissions
    ///
    /// On a terminal, asks for confirmation.
    #[command(after_help = "Examples:
  gantry access delete checkout")]
    Delete {
        /// The user
        name: String,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Allows actions on a resource, replacing the user's policy for it
    #[command(after_help = "Examples:
  gantry access allow checkout Topic:orders Pub,Sub
  gantry access allow checkout 'Group:billing-*' Sub --from 10.0.0.0/8
  gantry access allow lamp-7 'Mqtt:dev/{user}/#' Pub,Sub")]
    Allow(Policy),
    /// Denies actions on a resource, replacing the user's policy for it
    #[command(after_help = "Examples:
  gantry access deny checkout Topic:payroll All")]
    Deny(Policy),
    /// Removes a user's policies for a resource
    #[command(after_help = "Examples:
  gantry access revoke checkout Topic:orders")]
    Revoke {
        /// The user
        name: String,
        /// The resource as gantry access rights shows it, such as Topic:orders
        resource: String,
        #[command(flatten)]
        confirm: Confirm,
    },
    Quota(quota::Arguments),
    /// Applies the RocketMQUser, RocketMQTopic and RocketMQConsumerGroup resources of a file once
    ///
    /// For clusters without an operator. It deletes no user, topic or consumer group.
    #[command(after_help = "Examples:
  gantry access apply users.yaml --dry-run
  gantry access apply users.yaml")]
    Apply {
        /// The file, or - for standard input
        file: PathBuf,
        /// Shows what would change, and changes nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Converts a plain_acl.yml to custom resources
    ///
    /// --cluster names their RocketMQCluster, by default quickstart. The output contains the passwords. Exit status 2
    /// means that something was not converted, and standard error says what.
    #[command(after_help = "Examples:
  gantry access import plain_acl.yml --cluster mq > users.yaml")]
    Import {
        /// The file, or - for standard input
        file: PathBuf,
    },
}

#[derive(Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)), group(ArgGroup::new("password")))]
struct Update {
    /// The user
    name: String,
    /// The file with its new password
    #[arg(long, value_name = "FILE", groups = ["change", "password"])]
    password_file: Option<PathBuf>,
    /// Generates a new password and prints it
    #[arg(long, groups = ["change", "password"])]
    rotate: bool,
    /// Keeps the previous password valid for this long, such as 1h; otherwise it expires immediately
    #[arg(long, value_name = "DURATION", requires = "password", value_parser = time::duration)]
    overlap: Option<Duration>,
    /// Whether it is a super user, with all permissions
    #[arg(long = "super", value_name = "BOOL", group = "change")]
    is_super: Option<bool>,
    /// Whether it can authenticate
    #[arg(long, value_name = "BOOL", group = "change")]
    enabled: Option<bool>,
    #[command(flatten)]
    confirm: Confirm,
}

#[derive(Args)]
struct Policy {
    /// The user
    name: String,
    /// The resource, such as Topic:orders, Topic:order-*, Group:billing, Cluster:NAME, Mqtt:dev/+/state or *
    #[arg(value_parser = |text: &str| check_resource(text).map(|()| text.to_owned()))]
    resource: String,
    /// The actions, separated by commas
    #[arg(required = true, value_delimiter = ',', ignore_case = true, value_parser = ACTIONS)]
    actions: Vec<String>,
    /// Only for requests from these addresses or CIDR ranges
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    #[arg(value_parser = |text: &str| check_source(text).map(|()| text.to_owned()))]
    from: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = || arguments.target.routes();
    let user =
        async |name| anyhow::Ok(Subject { routes: routes().await?, target: &arguments.target, name, format });
    match &arguments.command {
        Command::Import { file } => import(file, arguments.target.cluster().unwrap_or("quickstart")),
        Command::Apply { file, dry_run } => {
            apply::apply(apply::read(file)?, &routes().await?, *dry_run, format).await
        }
        Command::Users => list::users(&routes().await?, format).await,
        Command::Rights { name } => list::rights(&routes().await?, name.as_deref(), format).await,
        Command::Create { name, password_file, is_super } => {
            user(name).await?.create(password_file.as_deref(), *is_super).await
        }
        Command::Update(update) => user(&update.name).await?.update(update).await,
        Command::Delete { name, confirm } => user(name).await?.delete(*confirm).await,
        Command::Allow(policy) => user(&policy.name).await?.put(policy, acl::ALLOW).await,
        Command::Deny(policy) => user(&policy.name).await?.put(policy, acl::DENY).await,
        Command::Quota(quota) => quota::run(&user(&quota.name).await?, quota).await,
        Command::Revoke { name, resource, confirm } => user(name).await?.revoke(resource, *confirm).await,
    }
}

/// What a command did to a user.
#[derive(Clone, Copy)]
enum Effect {
    /// Also if the previous state is unknown: the permission to change a user does not include reading it.
    Applied,
    /// Every master already had the requested state.
    Unchanged,
}

/// The user that a command changes.
struct Subject<'a> {
    routes: Routes,
    target: &'a target::Arguments,
    name: &'a str,
    format: Format,
}

impl Subject<'_> {
    /// Creates the user unless every master has it. A failed attempt can leave it on only some masters, so the command
    /// can be repeated.
    async fn create(&self, file: Option<&Path>, is_super: bool) -> anyhow::Result<()> {
        let (name, password) = (self.name, password(file)?);
        let mut is_missing = false;
        for group in broker_groups(&self.routes).await? {
            let get = |client| async move { users::get_user(&client, name, TIMEOUT).await };
            is_missing |=
                group.call_master(self.routes.connections(), "look for the user", get).await?.is_none();
        }
        anyhow::ensure!(is_missing, "user {name} exists; gantry access update changes it");
        let user = UserInfo {
            username: name.to_owned(),
            password: Some(password.clone()),
            user_type: Some(user_type(is_super)),
            ..UserInfo::default()
        };
        let on = self
            .apply_on_masters(async |client| users::put_user(client, &user, TIMEOUT).await.map(|()| true))
            .await?;
        self.print_result(Effect::Applied, "created", &on, file.is_none().then_some(&password))
    }

    async fn update(&self, update: &Update) -> anyhow::Result<()> {
        let file = update.password_file.as_deref();
        let user = UserInfo {
            username: self.name.to_owned(),
            password: (update.rotate || file.is_some()).then(|| password(file)).transpose()?,
            user_type: update.is_super.map(user_type),
            user_status: update
                .enabled
                .map(|enabled| if enabled { acl::ENABLE } else { acl::DISABLE }.to_owned()),
            previous_password: None,
            quotas: None,
            previous_until_ms: update.overlap.map(|overlap| {
                Timestamp::now().checked_add(overlap).unwrap_or(Timestamp::MAX).as_millisecond()
            }),
        };
        let locks_out = user.password.is_some() && update.overlap.is_none();
        let warning = format!(
            "the current password of {} expires immediately; --overlap keeps it valid for a while",
            self.name
        );
        self.confirm(update.confirm, "Change", locks_out.then_some(warning)).await?;
        let generated = user.password.as_ref().filter(|_| update.rotate);

        let effect = Cell::new(Effect::Unchanged);
        let on = self
            .apply_on_masters(async |client| {
                let before = users::get_user(client, self.name, TIMEOUT).await.ok().flatten();
                if before.is_none_or(|before| client::users::changes_user(&user, &before)) {
                    effect.set(Effect::Applied);
                }
                users::update_user(client, &user, TIMEOUT).await.map(|()| true)
            })
            .await?;
        self.print_result(effect.get(), "updated", &on, generated)
    }

    async fn delete(&self, confirm: Confirm) -> anyhow::Result<()> {
        let warning = format!(
            "brokers reject every client that signs as {}, and its permissions are deleted",
            self.name
        );
        self.confirm(confirm, "Delete", Some(warning)).await?;
        let on = self.apply_on_masters(async |client| {
            let exists = users::get_user(client, self.name, TIMEOUT).await?.is_some();
            users::delete_user(client, self.name, TIMEOUT).await.map(|()| exists)
        });
        let on = on.await?;
        anyhow::ensure!(!on.is_empty(), "there is no user {}; gantry access users lists them", self.name);
        self.print_result(Effect::Applied, "deleted", &on, None)
    }

    async fn put(&self, policy: &Policy, decision: &str) -> anyhow::Result<()> {
        for action in &policy.actions {
            check_action(&policy.resource, action)
                .map_err(|why| anyhow::anyhow!("action {action}: {why}"))?;
        }
        let entry = EntryInfo {
            resource: policy.resource.clone(),
            actions: policy.actions.clone(),
            source_ips: policy.from.clone(),
            decision: decision.to_owned(),
        };
        self.confirm(policy.confirm, "Change", None).await?;
        let acl = users::custom_acl(self.name, entry);

        let effect = Cell::new(Effect::Unchanged);
        let on = self
            .apply_on_masters(async |client| {
                // Brokers normalize an entry, so it cannot be compared with the request.
                let before = users::get_acl(client, self.name, TIMEOUT).await.ok();
                users::put_acl(client, &acl, TIMEOUT).await?;
                if before.is_none() || before != users::get_acl(client, self.name, TIMEOUT).await.ok() {
                    effect.set(Effect::Applied);
                }
                Ok(true)
            })
            .await
            .map_err(|error| {
                if format!("{error:#}").contains(UNKNOWN_RESOURCE) {
                    error.context(
                        "Apache RocketMQ's brokers have no Mqtt: resources; they need Gantry brokers",
                    )
                } else {
                    error
                }
            })?;
        self.print_result(effect.get(), &format!("policy for {} set", policy.resource), &on, None)
    }

    async fn revoke(&self, resource: &str, confirm: Confirm) -> anyhow::Result<()> {
        self.confirm(confirm, "Change", None).await?;
        let name = self.name;
        let on = self.apply_on_masters(async |client| users::revoke(client, name, resource, TIMEOUT).await);
        let on = on.await?;
        anyhow::ensure!(
            !on.is_empty(),
            "user {name} has no policy for {resource}; gantry access rights {name} lists them"
        );
        self.print_result(Effect::Applied, &format!("policy for {resource} removed"), &on, None)
    }

    /// Asks for confirmation if there is a warning, or if a custom resource manages the user.
    async fn confirm(&self, confirm: Confirm, verb: &str, warning: Option<String>) -> anyhow::Result<()> {
        let managed = owners::warning(self.target, owners::Kind::User, self.name).await;
        let warnings = Vec::from_iter(warning.into_iter().chain(managed));
        // The change itself reports a misspelled name, which is no reason to warn.
        if warnings.is_empty() || self.is_unknown().await {
            return Ok(());
        }
        confirm.ask(&format!("{verb} user {}", self.name), &warnings).await
    }

    /// Returns whether every master confirms that it lacks the user.
    async fn is_unknown(&self) -> bool {
        let exists = async |client: &Client| Ok(users::get_user(client, self.name, TIMEOUT).await?.is_some());
        self.apply_on_masters(exists).await.is_ok_and(|on| on.is_empty())
    }

    /// Applies `change` on every master, even after one fails, so that a revocation takes effect wherever it can.
    /// Returns the broker groups on which something changed.
    async fn apply_on_masters(
        &self,
        change: impl AsyncFn(&Client) -> Result<bool, RequestError>,
    ) -> anyhow::Result<Vec<String>> {
        let (operation, change) = (format!("change user {}", self.name), &change);
        let (mut changed, mut failed) = (Vec::new(), None);
        for group in broker_groups(&self.routes).await? {
            match group
                .call_master(
                    self.routes.connections(),
                    &operation,
                    |client| async move { change(&client).await },
                )
                .await
            {
                Ok(has_changed) => changed.extend(has_changed.then_some(group.name)),
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        match failed {
            None => Ok(changed),
            Some(error) if changed.is_empty() => Err(error.into()),
            Some(error) => {
                Err(error).context(format!("done only on {}, so repeat the command", changed.join(", ")))
            }
        }
    }

    fn print_result(
        &self,
        effect: Effect,
        done: &str,
        on: &[String],
        password: Option<&Secret>,
    ) -> anyhow::Result<()> {
        let (result, words) = match effect {
            Effect::Applied => ("applied", done),
            Effect::Unchanged => ("unchanged", "unchanged"),
        };
        let line = format!("user {}: {words} on {}", self.name, on.join(", "));
        let password = password.map(Secret::expose);

        if password.is_some() {
            output::stop_when_closed();
        }
        let printed = match (self.format, password) {
            (Format::Json, _) => output::json(&json!({
                "user": self.name, "done": done, "result": result, "brokers": on, "password": password,
            })),
            (Format::Text, None) => output::line(&line),
            // Alone on standard output, so that it can be sent to a file.
            (Format::Text, Some(password)) => {
                output::note(&line);
                output::raw(format!("{password}\n").as_bytes())
            }
        };
        printed.map_err(|error| match password {
            Some(_) => anyhow::anyhow!(
                "the new password of {0} is set, but was not printed: {error}; run gantry access update {0} --rotate",
                self.name
            ),
            None => error.into(),
        })
    }
}

fn import(file: &Path, cluster: &str) -> anyhow::Result<()> {
    let import = plain_acl::import(&input(file)?, cluster)
        .map_err(|why| Failure::with_status(BAD_MANIFEST, format!("{}: {why}", file.display())))?;
    output::raw(import.yaml.as_bytes())?;
    if import.findings.is_empty() {
        Ok(())
    } else {
        Err(Failure::with_status(
            INCOMPLETE,
            format!("not carried over:{}", output::indented(&import.findings)),
        ))
    }
}

fn input(file: &Path) -> anyhow::Result<String> {
    manifest_file::input(file).with_context(|| format!("read {}", file.display()))
}

fn password(file: Option<&Path>) -> anyhow::Result<Secret> {
    file.map_or_else(|| Ok(generate_password(PASSWORD_LENGTH)), credentials::read_password).map(Secret::new)
}

fn user_type(is_super: bool) -> String {
    if is_super { acl::SUPER } else { acl::NORMAL }.to_owned()
}
