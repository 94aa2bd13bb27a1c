//! Writes the new brokers' registration mode into the manifest, so that it survives restarts: in Kubernetes, in the file of
//! `gantry up`, or by printing the edit for the user.

use std::path::{Path, PathBuf};

use anyhow::Context;
use daemon::files::{Mode, replace};
use manifest::cluster::ExternalAccess;
use serde_json::{Value, json};

use super::snapshot::Registration;
use crate::kubernetes::Kubernetes;
use crate::target::{self, Target};
use crate::{manifest_file, output};

const KEYS: [&str; 2] = ["external", "externalAccess"];

/// Location of the manifest.
pub enum Manifest {
    Kubernetes(Box<Kubernetes>, String),
    File(PathBuf),
    /// Managed by the user, for example in Git. Edits are only printed.
    Printed,
}

impl Manifest {
    pub async fn find(
        target: &target::Arguments,
        file: Option<&Path>,
        print: bool,
    ) -> anyhow::Result<Manifest> {
        match (target::resolve(target, None)?, file) {
            _ if print => Ok(Manifest::Printed),
            (_, Some(file)) => file
                .canonicalize()
                .map(Manifest::File)
                .with_context(|| format!("read manifest {}", file.display())),
            (Target::Kubernetes { name, kube_options }, None) => {
                let (kubernetes, name) = kube_options.select_cluster(name).await?;
                Ok(Manifest::Kubernetes(Box::new(kubernetes), name))
            }
            (Target::NameServer { .. }, None) => anyhow::bail!(
                "join edits the new cluster's manifest; give the file that gantry up runs with --manifest, or use --print"
            ),
        }
    }

    pub async fn declare(&self, name_servers: &[String], registration: Registration) -> anyhow::Result<()> {
        let (external, access) = match registration {
            Registration::Unregistered => (&[][..], ExternalAccess::ReadOnly),
            Registration::ReadOnly => (name_servers, ExternalAccess::ReadOnly),
            Registration::ReadWrite => (name_servers, ExternalAccess::ReadWrite),
        };
        let entries = entries(external, access);
        match self {
            Manifest::Kubernetes(kubernetes, name) => {
                let external = if external.is_empty() { Value::Null } else { json!(external) };
                let spec = json!({ "nameServers": { "external": external, "externalAccess": access } });
                kubernetes.patch_spec(name, &spec).await?;
            }
            Manifest::File(file) => {
                let failed = || {
                    format!("edit spec.nameServers in {}; use --print and edit it yourself", file.display())
                };
                let text = edited(&manifest_file::read(file)?, external, access).with_context(failed)?;
                replace(file, text.as_bytes(), Mode::Preserve).with_context(failed)?;
            }
            Manifest::Printed => {
                let lines = entries.join("\n    ");
                return Ok(output::lines(&format!(
                    "# Apply this to the manifest now:\nspec:\n  nameServers:\n    {lines}"
                ))?);
            }
        }
        output::note(&format!("manifest: set spec.nameServers to {{ {} }}", entries.join(", ")));
        Ok(())
    }
}

fn entries(external: &[String], access: ExternalAccess) -> [String; 2] {
    [format!("external: {}", json!(external)), format!("externalAccess: {access:?}")]
}

/// Returns the text with these values set, preserving comments and layout. Tries each candidate position and accepts
/// the first result that parses to the wanted spec.
fn edited(text: &str, external: &[String], access: ExternalAccess) -> Option<String> {
    let mut wanted = manifest::load(text).ok()?.cluster().spec.clone();
    (wanted.name_servers.external, wanted.name_servers.external_access) = (external.to_vec(), access);
    let entries = entries(external, access);
    let bare = KEYS.iter().fold(text.to_owned(), |text, key| without(&text, key));
    let whole = [format!("nameServers: {{ {} }}", entries.join(", "))];
    let candidates = [text.to_owned()]
        .into_iter()
        .chain(with(&bare, "nameServers:", &entries))
        .chain(with(&bare, "spec:", &whole));
    candidates
        .into_iter()
        .find(|text| manifest::load(text).is_ok_and(|loaded| loaded.cluster().spec == wanted))
}

/// Removes the first entry of this key after `nameServers:`, if its value is on the same line.
fn without(text: &str, key: &str) -> String {
    let span = || {
        let (from, pattern) = (text.find("nameServers:")?, format!(" {key}: "));
        let line_of = |at: usize| text[..at].rfind('\n').map_or(0, |end| end + 1);
        let mut found = text[from..].match_indices(&pattern).map(|(at, _)| from + at);
        let start = found.find(|at| !text[line_of(*at)..*at].contains('#'))?;
        let line = text[start..].split_inclusive('\n').next()?;
        if text[line_of(start)..start].trim().is_empty() {
            return Some(line_of(start)..start + line.len());
        }
        // The bracket of an IPv6 address is followed by its port.
        let list_end = line.match_indices(']').map(|(at, _)| at).find(|at| !line[at + 1..].starts_with(':'));
        let value_end = if line[pattern.len()..].starts_with('[') { list_end? } else { 0 };
        let end = value_end + line[value_end..].find([',', '}'])?;
        Some(start..start + end + usize::from(line[end..].starts_with(',')))
    };
    let span = span().unwrap_or_default();
    [&text[..span.start], &text[span.end..]].concat()
}

/// Returns the text with the entries added to a mapping of this key, once for each such mapping.
fn with(text: &str, key: &str, entries: &[String]) -> Vec<String> {
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let add = |(at, _)| {
        let (head, tail) = text.split_at(at + key.len());
        if let Some(inside) = tail.trim_start().strip_prefix('{') {
            let comma = if inside.trim_start().starts_with('}') { " " } else { "," };
            return Some(format!("{head} {{ {}{comma}{inside}", entries.join(", ")));
        }
        let (rest_of_line, below) = tail.split_once('\n')?;
        let own = indent(head.lines().last()?);
        let next = below.lines().find(|line| !line.trim().is_empty() && !line.trim().starts_with('#'));
        let depth = next.map(indent).filter(|depth| *depth > own).unwrap_or(own + 2);
        let lines: String = entries.iter().map(|entry| format!("{}{entry}\n", " ".repeat(depth))).collect();
        Some(format!("{head}{rest_of_line}\n{lines}{below}"))
    };
    text.match_indices(key).filter_map(add).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(name_servers: &str) -> String {
        format!(
            "# nameServers: see below\napiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: c }}\nspec:\n\
             {name_servers}  version: 0.3.0 # pinned\n  brokers: {{ storage: {{ size: 1Gi }} }}\n"
        )
    }

    #[test]
    fn an_edit_keeps_the_layout_and_can_be_edited_again() {
        let servers = ["a:1".to_owned(), "[::1]:2".to_owned()];
        let cases = [
            ("", "  nameServers: { E, A }\n"),
            ("  nameServers: { replicas: 1 } # [1]\n", "  nameServers: { E, A, replicas: 1 } # [1]\n"),
            (
                "  nameServers: # few\n     replicas: 1\n",
                "  nameServers: # few\n     E\n     A\n     replicas: 1\n",
            ),
            (
                "  nameServers:\n    # external: no\n    external: [b:1]\n",
                "  nameServers:\n    E\n    A\n    # external: no\n",
            ),
        ];
        for (before, after) in cases {
            let mut now = text(before);
            for (servers, access) in [
                (&servers[..], ExternalAccess::ReadOnly),
                (&servers, ExternalAccess::ReadWrite),
                (&[], ExternalAccess::ReadOnly),
            ] {
                now = edited(&now, servers, access).unwrap();
                let [external, access] = entries(servers, access);
                assert_eq!(now, text(&after.replace('A', &access).replace('E', &external)));
            }
        }
    }

    #[test]
    fn unsupported_layout_is_not_edited() {
        let list = text("  nameServers:\n    external:\n    - b:1\n");
        assert_eq!(edited(&list, &["a:1".to_owned()], ExternalAccess::ReadOnly), None);
    }
}
