//! Fills a new broker group from another cluster's archive.

use protocol::bodies::archive::{ArchiveReason, ArchiveRole};

use super::groups::Survey;
use super::{Next, Standby};
use crate::entry::{Roster, Standing};
use crate::follower::Goal;
use crate::roles::{CopyProgress, Host, Settings};
use crate::target::{self, format_time};
use crate::{Error, Result, State, claim};

impl<H: Host> Standby<'_, H> {
    /// Returns whether the broker group has no archive of its own to start from.
    pub(super) async fn is_group_new(&mut self) -> Result<bool> {
        let location = self.host.settings().location;
        if !location.is_set() {
            return Ok(true);
        }

        let name = self.host.settings().name;
        let journal = self.read(&location, &name).await?;
        let me = self.host.identity();
        if self.host.settings().roster.is_some() && journal.state().term().is_none() {
            // The cluster has run before, with other broker groups than this one.
            let survey = self.survey(&journal, None).await?;
            if survey.claims.iter().any(|claim| claim.cluster == me.cluster && claim.owner != me.owner) {
                return Ok(false);
            }
        }

        match journal.state().ownership() {
            // The manifest of a cluster that began as a copy is applied again. Its own archive is the newer one.
            Some(current) if current.has_term && current.claim.cluster == me.cluster => Ok(false),
            Some(current) if current.claim.owner != me.owner => Err(Error::Mismatch(format!(
                "the archive {} belongs to another cluster; a copy needs an empty archive of its own, or none",
                location.url
            ))),
            current => Ok(current.is_none_or(|current| !current.has_term)),
        }
    }

    /// Makes one step of copying from `restoreUrl`, which is only read.
    pub(super) async fn copy(&mut self) -> Result<Next> {
        let host = self.host;
        let settings = host.settings();
        if !settings.source.is_set() {
            let why = "the copy from an archive is not complete; set restore.from again, or delete this broker's volume";
            return Err(Error::NotRestorable(why.to_owned()));
        }

        if self.location != settings.source || self.groups.is_empty() {
            self.read(&settings.source, &settings.name).await?;
        }
        let name = source_group(&settings.name, &self.groups, &settings.source.url);
        let journal = self.read(&settings.source, name.as_ref().unwrap_or(&settings.name)).await?;
        if let Some(current) = journal.state().ownership() {
            host.adopt_segment_bytes(current.claim.segment_bytes)?;
            claim::check_segments(&current.claim, host.segment_bytes())?;
        }

        let mut time_ms = settings.identity.restore_ms;
        if let Some(roster) = settings.roster.as_ref().filter(|_| !self.groups.is_empty()) {
            host.save(|saved| saved.copy = CopyProgress::Running)?;
            let survey = self.survey(&journal, time_ms).await?;
            if let Some(next) = self.check_source_groups(&survey, roster, journal.group().name())? {
                return Ok(next);
            }
            time_ms = survey.time_to_read(journal.group().name())?;
        }
        name?;

        host.save(|saved| saved.copy = CopyProgress::Running)?;
        self.follower.history.length_ms = settings.reserved_ms;
        self.follower.history.allows_missing_messages = settings.allows_missing_messages;
        if !self.catch_up(&journal, Goal { time_ms, is_copy: true }).await? {
            return Ok(Next::Continue);
        }
        self.finish(true, |saved| saved.copy = CopyProgress::Done)
    }

    /// Reports the broker groups of the source. Returns the next step unless this one may be copied now. A copy serves
    /// clients without a promotion, after which neither its broker groups nor its time can change.
    fn check_source_groups(&self, survey: &Survey, roster: &Roster, name: &str) -> Result<Option<Next>> {
        self.host.activity().membership = Some(survey.membership.clone());
        if let Some(absence) = survey.absence(name) {
            self.report(ArchiveRole::Restoring, ArchiveReason::Restoring, &absence);
            return Ok(Some(Next::Pause));
        }

        let members = &survey.membership.members;
        for member in members {
            let is_copy = |own: &str| source_group(own, members, "").is_ok_and(|source| source == *member);
            let Some((_, standing)) = roster.groups.iter().find(|(own, _)| is_copy(own)) else {
                return Ok(Some(self.await_group(ArchiveRole::Restoring, member)));
            };
            if let Some(why) = survey.unrestorable.get(member).filter(|_| *standing != Standing::Missing) {
                return Err(Error::NotRestorable(why.clone()));
            }
        }
        Ok(None)
    }
}

/// Checks the settings of a standby that follows its own archive although it has a source.
///
/// # Errors
/// They have a time, which may be left over from the copy or be meant for this archive. Either guess could serve the
/// wrong messages. Only a second site may keep a time that this archive does not have.
pub(super) fn check_leftover_source(settings: &Settings, state: &State) -> Result<()> {
    let me = &settings.identity;
    let Some(time_ms) = me.restore_ms.filter(|_| settings.source.is_set() && me.is_primary()) else {
        return Ok(());
    };

    let is_second_site = state.ownership().is_some_and(|current| current.claim.site != me.site);
    if is_second_site && target::restorable(state).is_none_or(|range| time_ms < *range.start()) {
        return Ok(());
    }
    Err(Error::NotRestorable(format!(
        "restore.from is set, but the archive {} already has this cluster's messages; remove restore.from to restore them to {}, remove restore for their latest state, or set an empty archive.url for a new copy",
        settings.location.url,
        format_time(time_ms)
    )))
}

/// Returns the broker group of a source archive that a copy is made from: the one with the same name, or else the only one
/// with the same number at its end. So a copy may have another name than the original.
fn source_group(name: &str, groups: &[String], url: &str) -> Result<String> {
    let number =
        |name: &str| name.rsplit(|c: char| !c.is_ascii_digit()).next().and_then(|n| n.parse::<u32>().ok());
    let same: Vec<_> = match groups.iter().find(|group| *group == name) {
        Some(exact) => vec![exact],
        None => {
            groups.iter().filter(|group| number(group).is_some() && number(group) == number(name)).collect()
        }
    };

    match same[..] {
        [only] => Ok(only.clone()),
        _ if groups.is_empty() => {
            Err(Error::NotRestorable(format!("there is no archive at {url}; check the URL")))
        }
        _ => Err(Error::NotRestorable(format!(
            "the archive at {url} has no broker group for {name}, only {}; declare as many broker groups as it has",
            groups.join(", ")
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_finds_its_broker_group_by_name_or_number() {
        let groups = ["orders-0", "orders-1", "orders-10"].map(String::from);
        let find = |name| source_group(name, &groups, "u").ok();
        assert_eq!(find("orders-1").as_deref(), Some("orders-1"));
        assert_eq!(find("copy-0").as_deref(), Some("orders-0"));
        assert_eq!([find("copy-2"), find("broker-a")], [None, None]);
    }
}
