//! Generates the Markdown reference of all settings from their tables.

use std::fmt::Write;

use crate::environment::env_name;
use crate::keys::{ConfigKey, KeyClass};
use crate::servers::{
    access, broker, connections, controller, frontend, gateway, namesrv, process, proxy, remoting, tls,
};
use crate::unknown::{CRITICAL, INEFFECTIVE};

const INTRODUCTION: &str = include_str!("reference/introduction.md");

struct Section {
    heading: &'static str,
    text: &'static str,
    rows: &'static [ConfigKey],
    scope: Scope,
}

/// How the rows of a section are set.
#[derive(Clone, Copy, PartialEq)]
enum Scope {
    /// At startup. A row's class says how a manifest sets it.
    Startup,
    /// Like `Startup`, and also while the server runs.
    Live,
    /// A manifest has no `config` map for them. A row's class says when a change applies.
    WithoutConfigMap,
    /// Only in a file that is reread.
    File,
}

const SECTIONS: [Section; 15] = [
    Section {
        heading: "## All servers",
        text: "Every server has these settings, and those for [TLS](#tls) and [access control](#access-control).",
        rows: process::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## Client connections",
        text: "Settings of brokers, name servers, proxies and gateways.",
        rows: connections::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## Remoting connections",
        text: "Settings of brokers and name servers.",
        rows: remoting::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## Broker",
        text: "Settings of `gantry-broker`. In a manifest, `config` is `spec.brokers.config`.",
        rows: broker::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "### Live broker settings",
        text: "Messages that are already stored keep the acknowledgement conditions that they were sent with.",
        rows: broker::live::ROWS,
        scope: Scope::Live,
    },
    Section {
        heading: "## Name server",
        text: "Settings of `gantry-namesrv`. In a manifest, `config` is `spec.nameServers.config`.",
        rows: namesrv::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "### Live name server settings",
        text: "`mqadmin updateNamesrvConfig` changes these while the name server runs.",
        rows: namesrv::live::ROWS,
        scope: Scope::Live,
    },
    Section {
        heading: "## Controller",
        text: "Settings of `gantry-controller`. A manifest sets them through the fields of `spec.controllers` and \
                  `spec.brokers`. Only the leader's live settings apply, so give all controllers the same ones.",
        rows: controller::ROWS,
        scope: Scope::WithoutConfigMap,
    },
    Section {
        heading: "## Proxy and gateway",
        text: "Settings that `gantry-proxy` and `gantry-gateway` share. In a manifest, `config` is \
                  `spec.proxy.config` or `spec.gateway.config`.",
        rows: frontend::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## Proxy",
        text: "Settings of `gantry-proxy`, which serves the gRPC clients.",
        rows: proxy::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## Gateway",
        text: "Settings of `gantry-gateway`, which serves MQTT and AMQP 1.0 (JMS) clients.",
        rows: gateway::ROWS,
        scope: Scope::Startup,
    },
    Section {
        heading: "## TLS",
        text: "A manifest sets these through `spec.tls`; see [TLS](../deploy/tls.md). A change is live only in the \
                  file of `tls.config.file`, and no request can make it.\n\n\
                  Certificate and key files are PEM, and are reread every second. Keys are RSA, ECDSA or Ed25519, \
                  unencrypted, in PKCS#8, PKCS#1 or SEC1 form. Apache RocketMQ's `tls.properties` can be reused. Unlike \
                  in Java, TLS is off by default and certificates are verified by default. `tls.server.authClient`, \
                  `tls.server.keyPassword` and `tls.client.keyPassword` have no effect.",
        rows: tls::ROWS,
        scope: Scope::WithoutConfigMap,
    },
    Section {
        heading: "## Access control",
        text: "A manifest sets these through `spec.acl`; see [access control](../deploy/access-control.md). A \
                  change is live only in the file of `aclFile`, and no request can make it. The three files are reread \
                  every second; only a change of their paths needs a restart.",
        rows: access::ROWS,
        scope: Scope::WithoutConfigMap,
    },
    Section {
        heading: "### Applications",
        text: "These are read only from the file of `aclFile`. The operator sets them for the \
                  [generated users](../deploy/access-control.md).",
        rows: access::applications::ROWS,
        scope: Scope::File,
    },
    Section {
        heading: "### Quotas",
        text: "The [quotas](../deploy/quotas.md) of users who have none of their own. Each broker, proxy and \
                  gateway applies them separately. They are read only from the file of `aclFile`. A manifest sets them \
                  through `spec.acl.quotas`.",
        rows: access::quotas::ROWS,
        scope: Scope::File,
    },
];

/// Returns the reference page of all settings.
pub fn reference() -> String {
    let mut page = INTRODUCTION.replace("{critical}", &code_list(&CRITICAL));
    for section in &SECTIONS {
        section.write(&mut page);
    }
    page.push_str(
        "\n## Apache RocketMQ settings without effect\n\n\
         A server lists the Apache RocketMQ settings that it does not read, such as thread pool sizes, in one log line \
         at startup. `enableDLegerCommitLog=true` is rejected, because there is no DLedger; set `enableControllerMode` \
         instead. Each of the following gets a warning, unless its value asks for what Gantry does anyway.\n\n\
         | Apache RocketMQ setting | In Gantry |\n|---|---|\n",
    );
    for row in &INEFFECTIVE {
        let _ = writeln!(page, "| {} | {} |", code_list(row.keys), row.instead);
    }
    page
}

impl Section {
    fn write(&self, page: &mut String) {
        let columns =
            ["Setting", "Meaning", "Default", "Values", "Change", "Environment variable", "In a manifest"];
        let count = match self.scope {
            Scope::Startup | Scope::Live => 7,
            Scope::WithoutConfigMap => 6,
            Scope::File => 5,
        };
        let _ = write!(page, "\n{}\n\n{}\n\n", self.heading, self.text);
        let _ = writeln!(page, "| {} |\n|{}", columns[..count].join(" | "), "---|".repeat(count));
        for row in self.rows {
            let _ = writeln!(page, "| {} |", self.cells(row)[..count].join(" | "));
        }
    }

    fn cells(&self, row: &ConfigKey) -> [String; 7] {
        let (meaning, default) = match (row.description.split_once(" Default: "), (row.default)()) {
            (Some((meaning, computed)), _) => (meaning, computed.trim_end_matches('.').to_owned()),
            (None, default) if default.is_empty() => (row.description, "none".to_owned()),
            (None, default) => (row.description, format!("`{default}`")),
        };
        let is_live = self.scope == Scope::Live || matches!(row.class, KeyClass::Live(_));
        let manifest = match row.class {
            KeyClass::Restart(_) if is_live => "`config`, with a restart".to_owned(),
            KeyClass::Live(_) | KeyClass::Restart(_) => "`config`".to_owned(),
            KeyClass::Immutable(_) => "`config`, at creation only".to_owned(),
            KeyClass::Field(field) => format!("`{field}`"),
            KeyClass::Forbidden | KeyClass::Unsupported(_) => "managed".to_owned(),
        };
        [
            format!("`{}`", row.name),
            meaning.to_owned(),
            default,
            (row.values)(),
            if is_live { "live" } else { "restart" }.to_owned(),
            format!("`{}`", env_name(row.name)),
            manifest,
        ]
    }
}

fn code_list(keys: &[&str]) -> String {
    format!("`{}`", keys.join("`, `"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committed_reference_is_current() {
        let committed =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/settings.md"));
        assert!(committed.unwrap() == reference(), "docs/reference/settings.md is stale: run make generate");
    }

    #[test]
    fn every_setting_of_every_server_has_a_row() {
        let page = reference();
        for keys in [&broker::KEYS, &namesrv::KEYS, &controller::KEYS, &proxy::KEYS, &gateway::KEYS] {
            for key in keys.iter().filter(|key| !key.description.is_empty()) {
                let meaning = key.description.split(" Default: ").next().unwrap();
                assert!(page.contains(&format!("\n| `{}` | {meaning} |", key.name)), "{}", key.name);
            }
        }
    }
}
