//! Loads and saves a cluster's state file, and rebuilds the state from existing stores if the file is missing.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use daemon::files::{Mode, replace};
use manifest::Validated;

use crate::files::{DataDir, file_error};
use crate::model::PersistedState;
use crate::start_error::StartError;
use crate::token;

/// Loads the state of an earlier run. Without a state file, adopts the stores found in the directory, and also returns
/// a note about any that exceed the manifest's group count.
pub(crate) fn load(
    data: &DataDir,
    manifest: &Validated,
) -> Result<(PersistedState, Option<String>), StartError> {
    let path = path(data, manifest.name());
    match fs::read_to_string(&path) {
        Ok(text) => match PersistedState::decode(&text) {
            Ok(state) => Ok((state, None)),
            Err(why) => Err(StartError::StateFile { path, why: why.to_string() }),
        },
        Err(error) if error.kind() == ErrorKind::NotFound => adopt_stores(&data.path, manifest),
        Err(source) => Err(file_error("read", &path, source)),
    }
}

/// Replaces the state file durably. Skips a temporary directory, which is never read again.
pub(crate) fn save(data: &DataDir, cluster: &str, state: &PersistedState) -> Result<(), StartError> {
    if data.temporary {
        return Ok(());
    }
    let path = path(data, cluster);
    // It holds the token of the admin ports.
    replace(&path, state.encode().as_bytes(), Mode::Private)
        .map_err(|source| file_error("write", &path, source))
}

fn path(data: &DataDir, cluster: &str) -> PathBuf {
    data.path.join(format!("{cluster}-cluster.json"))
}

fn adopt_stores(data: &Path, manifest: &Validated) -> Result<(PersistedState, Option<String>), StartError> {
    let mut state = PersistedState { token: token::generate(), ..PersistedState::default() };
    let mut groups = BTreeSet::new();
    let entries = fs::read_dir(data).map_err(|source| file_error("read directory", data, source))?;
    for name in entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()) {
        if let Some(group) =
            group_of(&name, manifest.name()).filter(|_| data.join(&name).join("store").is_dir())
        {
            groups.insert(group);
            state.adopt(manifest.cluster(), &name, group);
        }
    }
    if !manifest.cluster().spec.brokers.group_indexes.is_empty() {
        // The planner rejects a list that omits a store, and names the remedy.
        return Ok((state, None));
    }
    let wanted = usize::try_from(manifest.cluster().spec.brokers.groups).unwrap_or(0);
    let surplus: Vec<String> = groups.iter().skip(wanted).map(u32::to_string).collect();
    let note = (!surplus.is_empty()).then(|| {
        format!(
            "{} contains messages of groups that are not in the manifest: {}; they are retained but not served. To serve \
             them stop this cluster, remove {}-cluster.json and raise spec.brokers.groups to {}",
            data.display(),
            surplus.join(", "),
            manifest.name(),
            groups.len()
        )
    });
    Ok((state, note))
}

/// Parses the group index from the name of a broker's directory.
fn group_of(dir: &str, cluster: &str) -> Option<u32> {
    let numbers = dir.strip_prefix(cluster)?.strip_prefix("-broker-")?;
    let (group, ordinal) = numbers.split_once('-')?;
    ordinal.parse::<u32>().ok()?;
    group.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Validated {
        manifest::load(
            "{ apiVersion: gantry.rs/v1, kind: RocketMQCluster, metadata: { name: dev }, spec: { version: 0.3.0, \
             brokers: { groups: 1, storage: { size: 1Gi } } } }",
        )
        .unwrap()
    }

    #[test]
    fn state_round_trips_and_is_readable_only_by_its_owner() {
        let parent = tempfile::tempdir().unwrap();
        let data = DataDir::open(Some(parent.path()), "dev").unwrap();
        let (mut state, note) = load(&data, &manifest()).unwrap();
        assert_eq!((state.token.len(), note), (64, None));
        state.kubernetes.last_id = 7;
        save(&data, "dev", &state).unwrap();
        let (read, _) = load(&data, &manifest()).unwrap();
        assert_eq!((read.kubernetes.last_id, &read.token), (7, &state.token));
        let mode =
            std::os::unix::fs::PermissionsExt::mode(&path(&data, "dev").metadata().unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn released_state_is_read_and_keeps_its_format() {
        let released = include_str!("../../../tests/released/0.3.0-formats/local-cluster.json");
        let state = PersistedState::decode(released).unwrap();

        let written: serde_json::Value = serde_json::from_str(&state.encode()).unwrap();
        assert_eq!(written["format"], 2);
        assert_eq!(written["manifest"]["metadata"]["name"], "dev");
    }

    #[test]
    fn existing_stores_are_adopted_and_surplus_ones_reported() {
        let parent = tempfile::tempdir().unwrap();
        for dir in
            ["dev-broker-0-0/store", "dev-broker-2-0/store", "dev-broker-4-0", "other-broker-0-0/store"]
        {
            fs::create_dir_all(parent.path().join(dir)).unwrap();
        }
        let data = DataDir::open(Some(parent.path()), "dev").unwrap();
        let (state, note) = load(&data, &manifest()).unwrap();
        assert_eq!(
            state.kubernetes.claims.keys().collect::<Vec<_>>(),
            ["data-dev-broker-0-0", "data-dev-broker-2-0"]
        );
        let note = note.unwrap();
        assert!(
            note.contains("are not in the manifest: 2; ") && note.ends_with("spec.brokers.groups to 2"),
            "{note}"
        );
    }

    #[test]
    fn unsupported_state_file_error_names_the_remedy() {
        let parent = tempfile::tempdir().unwrap();
        let data = DataDir::open(Some(parent.path()), "dev").unwrap();
        fs::write(path(&data, "dev"), "{\"format\": 9}").unwrap();
        let error = load(&data, &manifest()).unwrap_err().to_string();
        assert!(
            error.contains(
                "dev-cluster.json: has format 9, this gantry supports format 2; use the gantry that"
            ),
            "{error}"
        );
    }
}
