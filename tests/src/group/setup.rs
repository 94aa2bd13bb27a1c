//! Options of a broker group.

use std::path::Path;

use crate::server::Program;

/// Options of a broker group. The default is one controller and three members with asynchronous flush.
///
/// Options of the master apply to member 0 and those of slaves to the others, whichever member the controllers elect.
#[derive(Clone, Copy, Debug)]
pub struct Setup<'a> {
    /// Number of controllers. With none, the roles are fixed.
    pub controllers: u16,
    /// Number of brokers. With controllers it is 2 or 3, and `minInSyncReplicas` is one less.
    pub members: u16,
    /// With fixed roles: sync double write instead of asynchronous replication.
    pub sync: bool,
    /// Brokers flush before they acknowledge.
    pub sync_flush: bool,
    /// The master's program. A Java broker needs fixed roles.
    pub master: Program,
    /// The slaves' program.
    pub slave: Program,
    /// Settings of all brokers.
    pub config: &'a [(&'a str, &'a str)],
    /// Further settings of the master.
    pub master_config: &'a [(&'a str, &'a str)],
    /// Further settings of the slaves.
    pub slave_config: &'a [(&'a str, &'a str)],
    /// Settings of the controllers.
    pub controller_config: &'a [(&'a str, &'a str)],
    /// Settings of the name server.
    pub names_config: &'a [(&'a str, &'a str)],
    /// Size in MiB of a private tmpfs for the master's store. It is empty at every start.
    pub master_disk: Option<u32>,
    /// The same for each slave's store.
    pub slave_disk: Option<u32>,
    /// Each broker and controller has a wall clock that can be set.
    pub own_clocks: bool,
    /// Path of another release's `gantry` binary to start brokers and controllers with.
    pub release: Option<&'a Path>,
}

impl Default for Setup<'_> {
    fn default() -> Self {
        Setup {
            controllers: 1,
            members: 3,
            sync: false,
            sync_flush: false,
            master: Program::Broker,
            slave: Program::Broker,
            config: &[],
            master_config: &[],
            slave_config: &[],
            controller_config: &[],
            names_config: &[],
            master_disk: None,
            slave_disk: None,
            own_clocks: false,
            release: None,
        }
    }
}

impl Setup<'_> {
    /// Returns the options of a master and a slave with fixed roles and asynchronous replication.
    pub fn pair() -> Self {
        Setup { controllers: 0, members: 2, ..Setup::default() }
    }

    /// Returns the options of a master without slaves or controllers.
    pub fn single() -> Self {
        Setup { members: 1, ..Setup::pair() }
    }

    /// Uses timeouts long enough that a slow machine causes no election and aborts no switchover.
    pub fn with_long_timeouts() -> Self {
        Setup {
            config: &[("slaveTimeout", "60000")],
            controller_config: &[("leaseDurationMillis", "20000"), ("electionTimeoutMillis", "30000")],
            ..Setup::default()
        }
    }

    /// Puts every store on a private tmpfs.
    pub fn with_small_disks(size_mib: u32) -> Self {
        Setup { master_disk: Some(size_mib), slave_disk: Some(size_mib), ..Setup::default() }
    }

    pub(super) fn has_controllers(&self) -> bool {
        self.controllers > 0
    }

    pub(super) fn program(&self, ordinal: u16) -> Program {
        if ordinal == 0 { self.master } else { self.slave }
    }
}
