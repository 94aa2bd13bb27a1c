//! Writes the archive's Secrets for the brokers, and returns the archive's state.

use manifest::cluster::status::ArchiveStatus;
use members::Secret;
use planner::observed::Observation;

use super::Runner;
use crate::event::ArchiveSummary;
use crate::model::group_of;
use crate::start_error::StartError;
use crate::{archive, secrets};

impl Runner {
    /// Fails if the manifest's archive refers to a Secret that was not given.
    pub(super) fn require_archive_secrets(&self) -> Result<(), StartError> {
        let status = &self.model.persisted.kubernetes.cluster.status;
        let has_served = status.archive.iter().flat_map(|archive| &archive.groups).all(|group| group.served);
        let missing = archive::missing_secret(self.model.manifest(), &self.model.secrets, has_served);
        missing.map_or(Ok(()), |message| Err(StartError::Secret(message)))
    }

    /// Brings the directories of the archive's Secrets up to date.
    pub(super) fn mount_archive_secrets(&mut self) -> Result<(), StartError> {
        for (dir, secret) in self.layout.archive.mounts(self.model.manifest(), &self.model.secrets) {
            if self.archive_secrets.get(&dir) != Some(&secret) {
                secrets::mount(&dir, &Secret::read_dir(&dir).unwrap_or_default(), &secret)?;
                self.archive_secrets.insert(dir, secret);
            }
        }
        Ok(())
    }

    /// Returns the archive's status with the latest restorable times. The planner refreshes those only every few
    /// minutes, to spare the API server.
    pub(super) fn archive_status(&self) -> Option<ArchiveStatus> {
        let mut status = self.model.persisted.kubernetes.cluster.status.archive.clone()?;
        for group in &mut status.groups {
            let pods =
                self.model.pods().values().filter(|pod| group_of(pod) == Some(group.index.unsigned_abs()));
            let responses =
                pods.filter_map(|pod| self.responses.members.get(&pod.name).and_then(Observation::known));
            let latest = responses.filter_map(|response| response.archive.as_ref()?.restorable_to).max();
            group.restorable_to = latest.map(|time| time.to_string()).or(group.restorable_to.take());
        }
        Some(status)
    }

    /// Returns the location and state of the cluster's own archive, if it has one.
    pub(crate) fn archive(&self) -> Option<ArchiveSummary> {
        let spec = self.model.manifest().cluster().spec.archive.as_ref()?;
        let url = self.layout.archive.url(spec.location.url.as_deref());
        Some(ArchiveSummary { url, is_primary_site: spec.is_primary_site(), status: self.archive_status()? })
    }
}
