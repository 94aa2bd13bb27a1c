//! Access control settings of every server. A manifest sets them through `spec.acl`, so no server's table includes them.

use crate::table::table;

table! {
    /// `report` checks and logs requests but rejects none; `enforce` rejects them. Both need an internal user. A server
    /// whose `bindAddress` is not a loopback address starts only if this is set, here or in `aclFile`.
    aclMode: Choice(&["off", "report", "enforce"]) = "off", Live;
    /// The decision for a topic or consumer group that none of the user's ACL entries matches.
    aclDefaultPolicy: Choice(&["deny", "allow"]) = "deny", Live;
    /// A properties file that overrides the two settings above and has the default [quotas](#quotas). It must exist at
    /// startup. If it later becomes invalid or is deleted, the current settings stay in effect.
    aclFile: Text = "", Restart;
    /// A file of super users, as lines `name:secret`. To replace a lost password, edit this file.
    superUserFile: Text = "", Restart;
    /// A file with the internal user, as lines `name:secret`. The cluster's servers call each other as this user. The
    /// first line is used to sign requests and to encrypt stored passwords; all lines are accepted. Use a long random
    /// secret.
    innerUserFile: Text = "", Restart;
    /// Apache RocketMQ's name. `true` makes `enforce` the default of `aclMode`.
    authenticationEnabled: Flag = false, Restart;
    /// The same as `authenticationEnabled`.
    authorizationEnabled: Flag = false, Restart;
    /// A super user in Apache RocketMQ's form, `{"username":"NAME","password":"SECRET"}`. It counts as the last line of
    /// `superUserFile`.
    initAuthenticationUser: Text = "", Restart;
    /// The internal user in Apache RocketMQ's form, `{"accessKey":"NAME","secretKey":"SECRET"}`. It counts as the last
    /// line of `innerUserFile`.
    innerClientAuthenticationCredentials: Text = "", Restart;
    /// Apache RocketMQ's switch for ACL 1.0. `true` is rejected: convert `plain_acl.yml` with `gantry access import`,
    /// and set `aclMode`.
    aclEnable: Flag = false, Restart;
}

/// The settings for applications, which are read only from `aclFile`.
pub mod applications {
    use crate::table::table;

    table! {
        /// A file of users, as lines `name:secret`, that may send to and consume from every topic, and administer
        /// nothing. The path is relative to the directory of `aclFile`.
        applicationUserFile: Text = "", Live;
        /// A sentence that is added to the error for a client without credentials, to say where they are.
        credentialsHint: Text = "", Live;
    }
}

/// The default quotas, which are read only from `aclFile`.
pub mod quotas {
    use crate::table::table;

    table! {
        /// Bytes per second that a user may send. 0 means no limit.
        quotaSendBytesPerSecond: Bytes(0..=u64::MAX) = 0, Live;
        /// Bytes per second that a user may receive. 0 means no limit.
        quotaReceiveBytesPerSecond: Bytes(0..=u64::MAX) = 0, Live;
        /// Requests per second of a user. 0 means no limit.
        quotaRequestsPerSecond: Number(0..=u64::MAX) = 0, Live;
        /// Open connections of a user. 0 means no limit.
        quotaConnections: Number(0..=u64::MAX) = 0, Live;
        /// `report` counts what exceeds a quota, but delays and rejects nothing.
        quotaMode: Choice(&["enforce", "report"]) = "enforce", Live;
    }
}
