//! The meaning and remedy of every condition reason. `gantry explain`, the alerts and the troubleshooting page use
//! these texts.

use std::fmt::Write;

use crate::step::WaitReason;

/// The reasons of each condition. Each reason has a troubleshooting entry. `Stuck` is followed by its cause, as in
/// `Stuck:Unschedulable`.
pub const REASONS: &[(&str, &[&str])] = &[
    (
        "SpecAccepted",
        &[
            "Accepted",
            "FieldIgnored",
            "InvalidSpec",
            "UnknownConfigKey",
            "ForbiddenConfigKey",
            "UnsupportedVersionJump",
            "UnknownGroupIndex",
            "ShrinkRefused",
            "NameCollision",
        ],
    ),
    (
        "Ready",
        &[
            "AllInSync",
            "Standby",
            "Restoring",
            "Creating",
            "Stuck",
            "RollingOut",
            "Migrating",
            "ScalingOut",
            "ScalingIn",
            "ResizingStorage",
            "Securing",
            "AwaitingApproval",
            "WindowClosed",
            "Draining",
            "IdleGroup",
            "RetainedMessages",
            "OrderedTopic",
            "MovingKeys",
            "PlacedTopic",
            "Degraded",
            "Unavailable",
            "Paused",
            "Stopping",
            "Stopped",
            "InvalidSpec",
            "Deleting",
            "ObservationFailed",
        ],
    ),
    (
        "Available",
        &[
            "AllGroupsWritable",
            "GroupWithoutMaster",
            "NoNameServer",
            "Standby",
            "Restoring",
            "StoragePressure",
            "Stopped",
            "ObservationFailed",
        ],
    ),
    (
        "Progressing",
        &[
            "Creating",
            "RollingOut",
            "ScalingOut",
            "ScalingIn",
            "Upgrading",
            "Restoring",
            "Migrating",
            "ResizingStorage",
            "Securing",
            "Stuck",
            "Idle",
            "Blocked",
        ],
    ),
    (
        "ChangePending",
        &[
            "AwaitingApproval",
            "WindowClosed",
            "Draining",
            "IdleGroup",
            "RetainedMessages",
            "OrderedTopic",
            "MovingKeys",
            "PlacedTopic",
        ],
    ),
    (
        "Degraded",
        &[
            "ClaimTerminating",
            "ReplicaOutOfSync",
            "MemberNotReady",
            "NodeLost",
            "VolumeLost",
            "StoreIdentityMismatch",
            "ListenerWithoutAddress",
            "NoControllerLeader",
            "NoProxy",
            "NoGateway",
            "NodeWithoutRelay",
            "StateLost",
            "RequestRefused",
            "PossibleLoss",
            "LogDamaged",
            "DiskFailing",
            "TableDamaged",
            "LogIncomplete",
            "ClockSkew",
            "ConnectionLimit",
            "TableNearLimit",
            "BrokerFault",
            "StoragePressure",
            "ArchiveBehind",
            "ArchiveDamaged",
            "ArchiveKeyMissing",
            "ArchiveMismatch",
            "ArchiveUnsupported",
            "NotRestorable",
            "Diverged",
            "ArchiveEmpty",
            "ArchiveIncomplete",
            "AwaitingJournal",
            "PromotionRefused",
            "AsExpected",
            "ObservationFailed",
        ],
    ),
    (
        "Redundant",
        &[
            "AllGroupsRedundant",
            "SingleReplica",
            "AsyncReplication",
            "EphemeralStorage",
            "ReplicaOutOfSync",
            "SharedNode",
            "ObservationFailed",
        ],
    ),
    ("ZoneRedundant", &["SpreadOverZones", "SharedZone", "ZonesUnknown"]),
    (
        "ScaleIn",
        &[
            "Draining",
            "OrderedTopic",
            "MovingKeys",
            "PlacedTopic",
            "IdleGroup",
            "RetainedMessages",
            "LastWritableGroup",
            "MqttHomeGroup",
            "TimedOut",
            "Refused",
            "Done",
            "ObservationFailed",
        ],
    ),
    (
        "StorageResized",
        &["Matches", "ResizePending", "FileSystemResizePending", "ExpansionUnsupported", "ShrinkRefused"],
    ),
    ("LogHeld", &["LogHeld"]),
    ("Durable", &["KeepsMessages", "MayLoseMessages"]),
    ("Secured", &["Authenticated", "Protected", "PartlyOpen", "Securing", "SecretMissing", "SecretUnusable"]),
    (
        "CertificatesValid",
        &["Valid", "Expiring", "CARotation", "Securing", "SecretMissing", "SecretUnusable"],
    ),
    (
        "Archived",
        &[
            "UpToDate",
            "Standby",
            "AwaitingRestart",
            "Backfilling",
            "Restoring",
            "AwaitingStandby",
            "HandingOver",
            "ArchiveBehind",
            "ArchiveDamaged",
            "ArchiveKeyMissing",
            "ArchiveMismatch",
            "ArchiveUnsupported",
            "NotRestorable",
            "Diverged",
            "ArchiveEmpty",
            "ArchiveIncomplete",
            "AwaitingJournal",
            "PromotionRefused",
            "GroupsMissing",
            "StrandedMessages",
            "Stopped",
            "ObservationFailed",
        ],
    ),
    ("Stuck", &["NoVolume", "PodDoesNotRun", "NoPod", "WriteFailed"]),
    ("Paused", &["Requested"]),
    ("Stopped", &["Requested"]),
];

/// Wait reasons of a rolling restart.
pub(crate) const ROLLOUT_WAITS: [WaitReason; 4] =
    [WaitReason::RollingOut, WaitReason::NotItsTurn, WaitReason::WindowClosed, WaitReason::AwaitingApproval];

/// Maximum length of a condition message.
pub(crate) const MAX_MESSAGE_CHARS: usize = 1_024;

/// The troubleshooting entry of a reason. `NAME` is a placeholder for the cluster's name, and code is in backticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reason {
    pub name: &'static str,
    pub means: &'static str,
    /// What an administrator should do next, even if that is nothing.
    pub action: &'static str,
}

/// The action of reasons that report a healthy state.
const NOTHING: &str = "Nothing.";

/// Path of the troubleshooting page in the repository. Each reason has an anchor there.
pub const PAGE: &str = "docs/troubleshooting.md";

impl Reason {
    /// Returns the link to this reason on the troubleshooting page.
    pub fn link(&self) -> String {
        format!("{PAGE}#{}", self.name.to_lowercase())
    }

    /// Lists the conditions, alerts and events in which the reason appears.
    fn places(&self) -> String {
        let conditions = REASONS.iter().filter(|(_, reasons)| reasons.contains(&self.name));
        let mut places: Vec<String> = conditions.map(|(condition, _)| format!("`{condition}`")).collect();
        let elsewhere = ELSEWHERE.iter().filter(|(name, _)| *name == self.name);
        places.extend(elsewhere.map(|(_, place)| (*place).to_owned()));
        places.join(", ")
    }
}

/// Reasons that appear outside conditions, and where.
const ELSEWHERE: [(&str, &str); 21] = [
    ("ConsumerLag", "the alert `GantryConsumerLag`"),
    ("ConsumersFail", "the alert `GantryConsumersFail`"),
    ("DeadLetters", "the alert `GantryDeadLetters`, `gantry status`, a broker's status message"),
    ("DelayedMessagesLate", "the alert `GantryDelayedMessagesLate`"),
    ("DeletedUnread", "the alert `GantryDeletedUnread`, `gantry status`, a broker's status message"),
    ("Failover", "events"),
    ("FrequentFailovers", "the alert `GantryFrequentFailovers`"),
    ("GatewayFull", "the alert `GantryGatewayFull`"),
    ("GatewaySendsFail", "the alert `GantryGatewaySendsFail`"),
    ("LogHeld", "the alert `GantryLogHeld`, `gantry status`, `gantry disks`, a broker's status message"),
    ("LogRepaired", "events, `gantry status`, a broker's status message"),
    ("MqttLeaseExpired", "the alert `GantryMqttLeaseExpired`"),
    (
        "MqttNearLimit",
        "the alerts `GantryMqttSessionsNearLimit`, `GantryMqttSessionBytesNearLimit`, `GantryMqttRetainedNearLimit`",
    ),
    ("NotItsTurn", "events, and the message of `Progressing`"),
    ("OtherOperator", "events"),
    ("ProxyRequestsFail", "the alert `GantryProxyRequestsFail`"),
    ("QuotaExceeded", "the alert `GantryQuotaExceeded`"),
    ("SpecIgnored", "events"),
    ("StepFailed", "events"),
    (
        "TransactionsUndecided",
        "the alert `GantryTransactionsUndecided`, `gantry status`, a broker's status message",
    ),
    ("WrongSignatures", "the alert `GantryWrongSignatures`"),
];

/// Looks up a reason by name, ignoring a `:cause` suffix.
pub fn reason(name: &str) -> Option<&'static Reason> {
    let name = name.split(':').next()?;
    MANUAL.iter().find(|reason| reason.name == name)
}

const fn entry(name: &'static str, means: &'static str, action: &'static str) -> Reason {
    Reason { name, means, action }
}

/// All reasons, ordered by name.
pub const MANUAL: &[Reason] = &[
    entry("Accepted", "The manifest is valid, and it is applied or being applied.", "Nothing."),
    entry(
        "AllGroupsRedundant",
        "Each broker group survives the loss of one replica without losing an acknowledged message.",
        "Nothing.",
    ),
    entry(
        "AllGroupsWritable",
        "Every broker group has a master that accepts messages, and a name server is ready.",
        "Nothing.",
    ),
    entry("AllInSync", "The cluster matches the manifest, and all replicas are in sync.", "Nothing."),
    entry(
        "ArchiveBehind",
        "The storage of the archive does not respond, rejects requests or is too slow. Brokers keep every message that is \
         not archived, so their disks fill up; when a disk is full, or after `archive.maxLag`, they reject sends. On a \
         standby, a growing lag can also mean that the primary is down.",
        "The message of `Archived` has the storage's error: check `archive.url`, `archive.endpoint`, the Secret of \
         `archive.credentials` and egress rules. Brokers catch up by themselves. If the outage lasts, raise \
         `brokers.storage.size`, or remove `archive`, which leaves a gap in the backup. With two sites, `maxLag: 0s` \
         resumes sends; set it only if the standby will not be promoted.",
    ),
    entry(
        "ArchiveDamaged",
        "An object of the archive is missing or does not match its checksum. The master uploads again what its \
         disk still has. Consumers do not skip the rest, and the master names the times that can still be restored.",
        "Run `gantry archive verify` to list the affected objects, and recover them from the bucket's versioning. Make \
         sure that no lifecycle rule expires objects below `archive.url`. The reason ends about 10 minutes after the \
         objects are back, or when they expire. A copy that waits says whether `restore.allowMissingMessages` lets it \
         continue without them.",
    ),
    entry(
        "ArchiveEmpty",
        "A standby finds no archive of a broker group, so it has nothing to take over. That is normal until the \
         primary has started that broker group.",
        "Give both sites the same `archive.url`, `archive.endpoint`, `metadata.name` and broker groups. To start this \
         site without messages instead, set `archive.primary` to it and run `gantry promote NAME --force \
         --allow-empty`.",
    ),
    entry(
        "ArchiveIncomplete",
        "A journal entry or an object is missing, so the archive can be read only up to the time in the message. In a \
         replicated bucket, it may still arrive.",
        "Wait for the replication, or put the object back. If it is lost, run `gantry promote NAME --force`: a \
         standby then continues from that time, and a primary continues the archive from its own log.",
    ),
    entry(
        "ArchiveKeyMissing",
        "The encryption key is missing or is not the key of the archive. If the journal needs it, brokers write nothing to \
         the archive. If only older objects do, the message names the times that can still be restored.",
        "Put the archive's key into the entry `keys` of the Secret of `archive.encryption`, and keep earlier keys on the \
         following lines. `gantry archive status` lists the keys in use. To add or remove encryption, \
         set a new `archive.url`.",
    ),
    entry(
        "ArchiveMismatch",
        "The archive belongs to another cluster, or has another log than the broker group. Brokers write nothing to it, \
         and a running cluster keeps serving clients.",
        "Give this cluster an `archive.url` of its own. A standby must have the same `metadata.name`, `clusterName` and \
         segment size as the primary.",
    ),
    entry(
        "ArchiveUnsupported",
        "The storage cannot create an object only if it is absent, or a later version of Gantry wrote the archive.",
        "Use storage with conditional writes. If the message names a format, raise `version`; upgrade a standby before \
         its primary.",
    ),
    entry(
        "AsExpected",
        "No redundancy is lost: every pod is ready, and every replica is in sync.",
        "Nothing.",
    ),
    entry(
        "AsyncReplication",
        "A master acknowledges a message before its slaves have it. If the master's disk is lost, messages that were \
         not yet replicated are lost.",
        "Nothing, if that is what you want. Otherwise apply the patch that the condition `Durable` shows.",
    ),
    entry(
        "Authenticated",
        "Clients must authenticate. Servers use TLS among themselves and on listeners that leave Kubernetes. Clients \
         inside Kubernetes may use TLS.",
        "Nothing.",
    ),
    entry(
        "AwaitingApproval",
        "Slaves have restarted, and `brokers.rollout.approval: Supervised` makes masters wait for approval.",
        "Check the cluster, then run `gantry approve NAME`. To restart without approval, set the approval to `Automatic`.",
    ),
    entry(
        "AwaitingJournal",
        "A broker has restarted and cannot read the archive. Another site may have taken over, so it serves no \
         clients.",
        "Repair the access to the storage; the message has its error. If you are sure that no other site has taken \
         over, set `archive.primary` back to this site.",
    ),
    entry(
        "AwaitingRestart",
        "`archive` names Secrets that the brokers' pods do not mount yet. Until they have restarted, brokers keep their \
         previous archive, or have none.",
        "Wait for the rolling restart. `ChangePending` shows whether it waits for a window or an approval.",
    ),
    entry(
        "AwaitingStandby",
        "`archive.primary` names another site, which has not shown that it can take over every broker group. This \
         site still accepts messages.",
        "Check the name, set the same `archive.primary` on the other site, and check that it is `Ready`. If it \
         does not exist yet, run `gantry handover NAME` here. To cancel, set `archive.primary` back.",
    ),
    entry(
        "Backfilling",
        "Brokers upload the messages that they stored before the cluster had an archive.",
        "Nothing.",
    ),
    entry(
        "Blocked",
        "The manifest cannot be applied completely until an administrator acts.",
        "Read the condition's message: it names the object and the remedy. `gantry explain NAME` lists everything that \
         is blocked.",
    ),
    entry(
        "BrokerFault",
        "A broker reports a fault whose reason this version of the operator does not know.",
        "Follow the message, and look its reason up in the manual of the broker's version.",
    ),
    entry(
        "CARotation",
        "The issuer or a CA has changed. The servers first trust both CAs, then get new certificates, then stop \
         trusting the old CA.",
        "Give clients the new `ca.crt` from the ConfigMap `NAME-client`. The servers need no action.",
    ),
    entry(
        "ClaimTerminating",
        "A pod's PersistentVolumeClaim was deleted. Kubernetes keeps it only until the pod stops, and the deletion \
         cannot be undone.",
        "To keep the data, set `persistentVolumeReclaimPolicy: Retain` on its PersistentVolume or take a snapshot, before the \
         pod stops. Then delete the pod: a controller copies from the others, and a broker reports `VolumeLost`.",
    ),
    entry(
        "ClockSkew",
        "A broker's clock is wrong, or was wrong while it stored messages. Retention, delayed messages and searches \
         by time depend on it.",
        "Check time synchronization (NTP) on the node of the pod that the message names.",
    ),
    entry(
        "ConnectionLimit",
        "A broker has rejected client connections within the last minute, because it has reached `maxConnections` or \
         its limit on open files. The user or address with the most connections may have lost some. The cluster's \
         other servers can still connect.",
        "Look for a client that leaks connections. Otherwise raise `maxConnections` in `brokers.config`; the broker's log says \
         whether the limit on open files is the cause instead.",
    ),
    entry(
        "ConsumerLag",
        "A consumer group has not consumed messages that are more than five minutes old. They stay until it has, and can \
         fill the disk.",
        "`gantry group describe GROUP` shows the lag and the consumer of each queue. If no consumer is connected, \
         start the application. If all queues are behind, add consumers. If one queue is behind, look for a blocked \
         handler in its consumer. With gRPC or POP consumers, also look for a message that keeps failing: it ages \
         while it waits for its retry. Delete an unused consumer group with `gantry group delete GROUP`, and silence \
         the alert for a consumer group or topic that is behind on purpose.",
    ),
    entry(
        "ConsumersFail",
        "A consumer group fails on nearly every message. Each message is retried with a growing delay, and moves to \
         the dead-letter queue after 16 retries, by default within five hours.",
        "`gantry group describe GROUP` lists the consumers; their logs show why they fail. After the fix, pending \
         retries are delivered automatically. `gantry dead-letters resend GROUP --group-only` resends the messages in the \
         dead-letter queue.",
    ),
    entry(
        "Creating",
        "The cluster is being created: first its objects, then its pods, until all replicas are in sync.",
        "Wait. If it takes more than a few minutes, `gantry explain NAME` names the pod or volume that it waits for: most \
         often an image that cannot be pulled, a volume that no storage class provides, or a node without capacity.",
    ),
    entry(
        "DeadLetters",
        "A consumer group failed on messages in every attempt, by default with 16 retries. These messages are kept in the \
         dead-letter queue `%DLQ%GROUP` until they are resent or deleted, and are not delivered.",
        "`gantry dead-letters show GROUP` lists the messages, and `gantry message show ID` shows one in full. The \
         consumers' logs show why they failed. After the fix, `gantry dead-letters resend GROUP --group-only` resends the \
         messages. `gantry dead-letters delete GROUP` deletes them.",
    ),
    entry(
        "Degraded",
        "The cluster works, but redundancy is lost or something needs an administrator.",
        "Check the condition `Degraded` and its reason. Pods that are restarting recover on their own.",
    ),
    entry(
        "DelayedMessagesLate",
        "For five minutes, delayed messages and retries have been delivered more than a minute late. None is lost.",
        "If the broker cannot write to its disk, its log has a line `delayed messages are late` with the cause. \
         Otherwise, more messages are due than the broker can write. Most often these are retries of a consumer group \
         that fails on every message; check with `gantry group describe GROUP`.",
    ),
    entry(
        "DeletedUnread",
        "Retention has deleted messages before a consumer group consumed them. The manifest allows that, with \
         `whenFull: DeleteOldest` or a topic's own retention, or the group had stopped reading the topic. The consumer group continues after them, so its lag does not show the loss.",
        "`gantry group describe GROUP` shows how many, by topic. Have the producers send them again, or \
         [restore](operate/backup.md) them. Then raise `brokers.storage.fileReservedTime` or the volume size, and \
         remove `brokers.storage.whenFull: DeleteOldest`. Delete a consumer group that is no longer used.",
    ),
    entry(
        "Deleting",
        "The cluster is being deleted: brokers first, then name servers, then, if `deletion.policy: Delete`, volumes.",
        "Wait. If `deletion.protection` is true, the cluster is reconciled normally until you set that to false; the \
         deletion itself cannot be undone. Only if the operator is permanently removed, remove the finalizer: \
         `kubectl patch rktmq NAME --type merge -p '{\"metadata\":{\"finalizers\":null}}'`. Kubernetes then deletes \
         the cluster's objects without an orderly shutdown. Volumes are kept.",
    ),
    entry(
        "DiskFailing",
        "A write to a broker's disk failed, or its I/O hangs. In mode `Controller` another replica takes over from \
         such a master.",
        "Check the volume and the kernel log of its node. To replace the disk while another replica is in sync, run \
         `gantry replace-store NAME POD --yes`, then delete the pod and its volume claim.",
    ),
    entry(
        "Diverged",
        "Another site was promoted by force, and this one has messages that the archive lacks. Its brokers keep them and \
         serve no clients.",
        "Run `gantry rejoin NAME`. It saves those messages in the archive and makes this cluster a standby. `gantry \
         restore --stranded` then sends them again.",
    ),
    entry("Done", "All surplus broker groups are removed.", "Nothing."),
    entry(
        "Draining",
        "A broker group that is being removed is read-only, and waits until its consumers have read every message.",
        "Wait, and keep the consumers running. `gantry status NAME` shows how many messages are left for each \
         consumer group. To cancel the drain, raise `brokers.groups` again.",
    ),
    entry(
        "EphemeralStorage",
        "Messages are kept in the pod and are lost with it (`brokers.storage.type: EmptyDir`).",
        "Nothing, if it is a test. The type cannot change: to persist messages, create a cluster with \
         `PersistentVolumeClaim`.",
    ),
    entry(
        "ExpansionUnsupported",
        "The manifest requests larger volumes, but their storage class does not allow expansion.",
        "Set `allowVolumeExpansion: true` on the storage class if its driver supports it, or revert \
         `brokers.storage.size`.",
    ),
    entry(
        "Expiring",
        "A certificate has less than half of `tls.renewBefore` left. Once it has expired, no client can connect.",
        "With issuer `Secret`, put a new certificate into your Secret. With `CertManager`, see `kubectl describe \
         certificate NAME-tls`. With any issuer, the operator must be running and the cluster not paused.",
    ),
    entry(
        "Failover",
        "The controllers replaced a master that had failed. The message has the cause.",
        "`MasterEnded`: its process stopped; look for crashes and memory limits. `MasterSilent`: its heartbeats stopped; check \
         its node and the network. For other causes, run `gantry explain NAME`.",
    ),
    entry(
        "FieldIgnored",
        "The manifest is applied, but a field in it has no effect here; the message names it.",
        "Remove the field, or provide what it needs, such as the CRDs of the Prometheus operator for `monitoring`.",
    ),
    entry(
        "FileSystemResizePending",
        "Volumes have been expanded, but their file systems have not. Most file systems expand while they are \
         mounted. After three minutes, the operator restarts the pods of the others, one by one and each once.",
        "Wait. If this persists, check the events of the volume claim. You can request a restart with the annotation \
         `gantry.rs/restart`.",
    ),
    entry(
        "ForbiddenConfigKey",
        "A `config` map has a key that another field sets, or that the operator manages.",
        "Remove the key; the message names the field that sets it, if there is one. The running cluster is unchanged.",
    ),
    entry(
        "FrequentFailovers",
        "The master of a broker group changes repeatedly. Each change pauses writes.",
        "`status.lastFailover.cause` has the cause. `MasterEnded`: look for crashes and memory limits. \
         `MasterSilent`: give brokers and controllers CPU requests, check the network, or raise \
         `controllers.failover.electionTimeout`.",
    ),
    entry(
        "GatewayFull",
        "A gateway has reached `maxConnections` and rejects new clients.",
        "Add gateways, or raise `maxConnections` in `gateway.config`. Connected clients do not move to a new gateway.",
    ),
    entry(
        "GatewaySendsFail",
        "Brokers reject or do not confirm more than 5 % of the messages that a gateway sends for its clients.",
        "Check the brokers with `gantry status NAME`, and that the topics are writable.",
    ),
    entry(
        "GroupsMissing",
        "The archived cluster had broker groups that this cluster lacks. Their messages are not restored.",
        "Add them to `brokers.groupIndexes`, or remove that field. If the manifest has no such list, check that the names \
         of the broker groups match those in the archive, and raise `brokers.groups` until the cluster has them.",
    ),
    entry(
        "GroupWithoutMaster",
        "A broker group rejects sends, because its master is not ready. Slaves that are ready keep serving consumers.",
        "`gantry explain NAME` says why the master's pod does not run: most often its image, its volume, its node, or \
         its store. In modes `Async` and `Sync` there is no failover; the master restarts with its own volume. In mode \
         `Controller`, restore the replica that the election waits for; if it is lost, see \
         docs/operate/failover.md#unclean-election.",
    ),
    entry(
        "HandingOver",
        "`archive.primary` names the other site. Masters have stopped accepting messages and archive the rest of their \
         logs.",
        "Set the same `archive.primary` on the other site. If this lasts more than a minute, check that the brokers can \
         reach the archive.",
    ),
    entry("Idle", "No change is in progress.", "Nothing."),
    entry(
        "IdleGroup",
        "A draining broker group has unread messages for a consumer group that has no consumers, for persistent MQTT \
         sessions, or in a topic that has no consumer group.",
        "Start the consumers, or delete the consumer group, the sessions or the topic if the messages are not needed, or set `brokers.scaleIn.idleGroups: \
         Drop` with `ignoreIdleGroupsAfter`.",
    ),
    entry(
        "InvalidSpec",
        "The manifest is invalid. The running cluster is unchanged.",
        "Fix the fields that the message names, and apply it again. `gantry plan FILE --live` checks before you apply.",
    ),
    entry(
        "KeepsMessages",
        "A message is acknowledged when it is on the disks of two replicas, and is kept until it is consumed.",
        "Nothing.",
    ),
    entry(
        "LastWritableGroup",
        "The last writable broker group would be removed.",
        "Set `brokers.groups` to 1 or more. To stop everything and keep the volumes, set `stopped: true`.",
    ),
    entry(
        "ListenerWithoutAddress",
        "Brokers are ready, but their addresses on a listener are unknown. Routes omit them, so the clients of that \
         listener find no broker. Clients of other listeners are not affected.",
        "Do what the message says. For `NodePort`: nodes need an address of the type in `listeners[].nodePort.addressType`, and \
         the operator must be allowed to read nodes. For `LoadBalancer`: Kubernetes needs a controller that creates load \
         balancers; events of the service (`kubectl describe service`) say what it waits for.",
    ),
    entry(
        "LogDamaged",
        "Messages in a broker's log fail their checksum, and no good copy has been found yet. The message names them. \
         Consumers get an error when they reach them.",
        "If the broker group has other replicas, start them: the broker repairs the damage automatically from one of \
         them. If no replica has a good copy, let each consumer group read up to the named messages, then skip them \
         with `gantry group reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last \
         named offset plus one.",
    ),
    entry(
        "LogHeld",
        "Messages are older than their retention time, and stay because a consumer group, an MQTT session or a JMS \
         subscriber has not read them, or because their topic has no consumer group yet. All later messages stay too, so \
         the disk fills, and the broker then rejects sends. With an archive, the archive grows instead. Nothing is lost.",
        "The message names the reader and the commands. Start a consumer group's consumers. If it does not need these \
         messages, run `gantry group skip GROUP`. If it is unused, run `gantry group delete GROUP`. If a topic needs no \
         consumer group, run `gantry topic create TOPIC --retention DURATION`. Connect an MQTT client, or run \
         `gantry mqtt session delete CLIENT_ID`. `gantry disks` shows how much time is left.",
    ),
    entry(
        "LogIncomplete",
        "A replica lacks old log segments that its master has, so those messages have one copy less.",
        "Free or add disk space: the replica then copies the segments automatically. If the reason persists, make the \
         replica copy the whole log: run `gantry replace-store NAME POD --yes`, then delete the pod and its volume \
         claim.",
    ),
    entry(
        "LogRepaired",
        "A damaged range of a broker's log, or a damaged table, was repaired from another replica within the last hour. No \
         message was lost, and the cluster stays ready.",
        "Nothing the first time. If it recurs on the same pod, replace its disk.",
    ),
    entry("Matches", "The volumes match the manifest.", "Nothing."),
    entry(
        "MayLoseMessages",
        "A value in the manifest lets a power cut, a lost disk or a full disk lose acknowledged messages. A cluster that \
         0.3 created has such values too. The message names them.",
        "Nothing, if that is what you want. Otherwise apply the patch in the message. `gantry plan` previews the change.",
    ),
    entry(
        "MemberNotReady",
        "A broker, controller, proxy, gateway or console pod is not ready. The other pods keep working.",
        "`gantry explain NAME` says why the pod does not run. A pod on a lost node restarts when the node returns, or \
         when you delete the node from Kubernetes.",
    ),
    entry(
        "Migrating",
        "The cluster is changing from mode `Async` or `Sync` to `Controller`. The controllers start first. Then, for \
         one broker group at a time, the operator drains its producers and restarts all its replicas.",
        "Wait. A broker group begins when the controllers have a leader and all its replicas are ready. \
         `brokers.rollout` applies as for any restart.",
    ),
    entry(
        "MovingKeys",
        "The operator moves keys of an ordered topic to other queues. It first waits until every consumer group is nearly \
         current; producers continue meanwhile. A broker group that is being removed accepts messages until its keys have moved.",
        "Usually nothing. `status.topics.moves` says what each topic waits for. Start or delete a consumer group that it \
         names. With `brokers.scaleIn.idleGroups: Drop` and `ignoreIdleGroupsAfter`, a move does not wait for offline \
         consumer groups, and they can read out of order later.",
    ),
    entry(
        "MqttHomeGroup",
        "The broker group that stores MQTT sessions and retained messages would be removed while the gateway is enabled.",
        "Take it out of `brokers.remove`, or raise `brokers.groups` if it is draining. To remove it and lose that state, \
         set `gateway.enabled: false` until it is gone.",
    ),
    entry(
        "MqttLeaseExpired",
        "The MQTT home group did not hear from a gateway for `mqttLeaseMillis`. It ended that gateway's connections and \
         published their wills.",
        "Check whether a gateway was killed, lacks CPU or cannot reach the brokers: `gantry explain NAME`.",
    ),
    entry(
        "MqttNearLimit",
        "MQTT sessions or retained messages are near their limit, at which new ones are rejected. With access control, \
         one user gets at most 80 % of it.",
        "Delete unused ones with `gantry mqtt`. Or raise the setting that the alert names in `gateway.config`, and the \
         brokers' memory with it.",
    ),
    entry(
        "NameCollision",
        "An object that the cluster needs already exists with another owner, or volumes remain from an earlier \
         cluster of this name that had other broker groups or fewer replicas.",
        "For an object: delete or rename it, or rename the cluster. For volumes: to keep their messages, \
         annotate the cluster with `gantry.rs/adopt` and the uid from the message; to start empty, delete the claims.",
    ),
    entry(
        "NoControllerLeader",
        "The controllers have no leader. Masters keep working while all in-sync replicas respond, unless only one is \
         in sync or `onControllerLoss` is `StopWrites`. No master is replaced, and the operator restarts no broker.",
        "An election takes a few seconds. If it takes longer, check that the controllers' pods run and reach each \
         other at port 9878.",
    ),
    entry(
        "NodeLost",
        "A node is `NotReady`, and its pods have been unavailable for five minutes. Kubernetes does not replace brokers, \
         controllers and name servers while their node exists.",
        "Bring the node back. If it will not return, make sure that the machine is off, and run `kubectl delete node NODE`. \
         See docs/operate/maintenance.md#lost-node.",
    ),
    entry(
        "NodeWithoutRelay",
        "A listener has the type `NodeLocal`, and a running node has had no ready relay for a minute. Clients on that node \
         cannot reach the brokers. `status.relay.nodesWithoutRelay` lists such nodes.",
        "Do what the message says. If the node is full, set `relay.priorityClassName`. If Kubernetes does not create the \
         pods, `kubectl describe daemonset NAME-relay` names the quota or the policy that rejects them.",
    ),
    entry(
        "NoGateway",
        "No gateway is ready, so MQTT and AMQP clients cannot connect. Other clients are not affected.",
        "`gantry explain NAME` says why the pods do not run. A new gateway is ready once a name server has answered it.",
    ),
    entry(
        "NoNameServer",
        "No name server is ready, so new clients get no routes. Running clients keep using their cached routes.",
        "`gantry explain NAME` says why their pods do not run.",
    ),
    entry(
        "NoPod",
        "Kubernetes does not let a StatefulSet create one of its pods. The cause is a quota, a policy, a missing \
         PriorityClass, or `podTemplate`.",
        "The events of the StatefulSet name the cause: `kubectl describe statefulset`. Fix it, or remove the setting \
         from the manifest.",
    ),
    entry(
        "NoProxy",
        "No proxy is ready, so gRPC clients can neither send nor receive. Remoting clients are not affected.",
        "`gantry explain NAME` says why the pods do not run. A new proxy is ready once a name server has answered it.",
    ),
    entry(
        "NotItsTurn",
        "Pods must restart, but other clusters are restarting theirs: the operator restarts only a few clusters at a time \
         (`rollout.maxClusters` of its chart). The message names them.",
        "Wait. If a cluster's rollout stalls for five minutes, because a pod does not become ready, the operator \
         starts the next cluster. `gantry explain` shows what to fix in the stalled cluster.",
    ),
    entry(
        "NotRestorable",
        "The archive does not have the requested time or broker group, or the broker's store cannot take it.",
        "`gantry archive status URL` shows the broker groups and the times that can be restored. Correct `restore.time`, \
         `restore.from` or `brokers.groups`.",
    ),
    entry(
        "NoVolume",
        "A volume claim waits for a storage class that does not exist.",
        "Correct `brokers.storage.storageClassName`, or create the class. Claims that were never bound are recreated.",
    ),
    entry(
        "ObservationFailed",
        "A running broker does not respond to the operator, so its replication lag and its consumers' progress are unknown.",
        "Check that the operator's pods reach port 5558 of the brokers' pods: a NetworkPolicy of your own, or a node's \
         network. The broker's log (`kubectl logs`) shows whether it rejects the operator's token.",
    ),
    entry(
        "OrderedTopic",
        "A draining broker group has unread messages of an ordered topic that has no fixed queue list, or a topic's order \
         configuration names the broker group. New messages with the same key go to another broker group, where consumers may read them \
         before the older ones.",
        "Stop the topic's producers until every message is read. The operator then removes the broker group, and the \
         producers can start again. To avoid this, give the topic a fixed queue list first. If the \
         message mentions the order configuration, set it again without this broker group: `mqadmin updateOrderConf \
         -m put`. `brokers.scaleIn.policy: Force` skips the whole drain: unread messages of all topics are not \
         delivered, and are kept or deleted with the volumes, as `brokers.storage.whenScaled` says.",
    ),
    entry(
        "OtherOperator",
        "Two operators watch this cluster. Only the one that its annotation `gantry.rs/operator` names reconciles it.",
        "Remove the extra operator, or let each watch other namespaces (`watch.mode` of the chart). To hand \
         the cluster over, set the annotation as the event says. An operator that is down for five minutes loses its clusters \
         automatically, if the other one may read leases everywhere.",
    ),
    entry(
        "PartlyOpen",
        "A value in the manifest admits clients without credentials, or plain text where the default uses TLS. A \
         cluster that 0.3 created has such values too. The message names them.",
        "Nothing, if that is what you want. Otherwise prepare the clients, and apply the patch in the message; no pod \
         restarts.",
    ),
    entry(
        "Paused",
        "`paused: true`: the operator has stopped reconciling. Pods keep running, and Kubernetes restarts those that \
         fail. Deleting the cluster still works.",
        "Set `paused: false` when you are done.",
    ),
    entry(
        "PlacedTopic",
        "The placement of a topic names a broker group that is being removed, and no other active one. The broker group \
         keeps accepting messages.",
        "Change `spec.placement` of the `RocketMQTopic`, or cancel the scale-in. If that resource was deleted, remove the \
         topic's attribute `queue.placement` with `mqadmin updateTopic`, or delete the topic.",
    ),
    entry(
        "PodDoesNotRun",
        "A pod has not run for a minute, for a reason that does not resolve by itself.",
        "`Unschedulable`: add capacity, or change `resources` or `scheduling`. `ImagePullBackOff`: check `version` \
         and `image`. `CrashLoopBackOff`: `kubectl logs POD --previous` shows why it exits. If an edit caused the \
         failure, revert the manifest.",
    ),
    entry(
        "PossibleLoss",
        "Acknowledged messages may be lost. Either a failover elected a replica that may lack some, which is reported \
         for one hour and shown in `status.lossyFailover`, or a broker truncated confirmed messages and moved them to \
         the directory `set-aside` of its store.",
        "Have producers resend what they sent shortly before the time in the message. Keep the former master's \
         volume, and copy its `set-aside` directory: it has the truncated messages.",
    ),
    entry(
        "PromotionRefused",
        "A promotion to `restore.time` was requested while the cluster that owns the archive was running. It would \
         have stopped that cluster. The request has no effect any more.",
        "To test a restore, use `restore.from`. To replace the other cluster, stop it, then run `gantry promote NAME \
         --force` again.",
    ),
    entry(
        "Protected",
        "All listeners and the connections between servers require TLS, and clients must authenticate.",
        "Nothing.",
    ),
    entry(
        "ProxyRequestsFail",
        "A proxy fails more than 5 % of its calls with a server error, or rejects them because it has reached a limit.",
        "See the label `code` of `gantry_proxy_requests_total`. For 42900, add proxies or raise the limit in `proxy.config`. \
         For 50000 and above, check the brokers with `gantry status NAME`.",
    ),
    entry(
        "QuotaExceeded",
        "A user is so far over a quota that its requests or connections keep being rejected.",
        "See its quotas with `gantry access quota USER`. Reduce the application's load, or raise the quota in the \
         `RocketMQUser` or in `acl.quotas`.",
    ),
    entry(
        "Refused",
        "The manifest has fewer broker groups, but `brokers.scaleIn.policy: Refuse` forbids removing any.",
        "Raise `brokers.groups` again, or set the policy to `Drain`.",
    ),
    entry(
        "ReplicaOutOfSync",
        "A slave does not have all of its master's messages.",
        "Wait: the slave catches up automatically, and `gantry status NAME` shows its lag. If the lag does not fall, \
         its disk or network is slower than the producers, or `brokers.replication.catchUpBytesPerSecond` is too low.",
    ),
    entry(
        "Requested",
        "The manifest requests it (`paused` or `stopped`).",
        "Set the field to false when you are done.",
    ),
    entry(
        "RequestRefused",
        "An annotation requests a switchover or an unclean election that is currently impossible. It is executed as \
         soon as possible, provided that the broker group is still in the epoch that the annotation names.",
        "The message says why. Correct the annotation, or remove it: `kubectl annotate rktmq NAME gantry.rs/switchover- \
         gantry.rs/elect-unclean-`.",
    ),
    entry(
        "ResizePending",
        "Volumes are being expanded.",
        "Wait; events of the volume claims show the progress.",
    ),
    entry(
        "ResizingStorage",
        "Volumes are being expanded.",
        "Wait; events of the volume claims show the progress.",
    ),
    entry(
        "Restoring",
        "Brokers read an archive, and serve no clients yet. That can take hours for a large archive.",
        "Wait. The message shows the progress.",
    ),
    entry(
        "RetainedMessages",
        "A draining broker group has messages that `archive.retention` or their topic's own retention still covers. \
         Consumers could not read them after its removal.",
        "Wait until they expire, scale up again, or approve the removal with `brokers.scaleIn.retainedMessages: Drop`. \
         `gantry restore topic` with an earlier `--time` can still copy them.",
    ),
    entry(
        "RollingOut",
        "Pods restart one by one because their template has changed: slaves first, then masters.",
        "Wait. If it makes no progress, a restarted pod did not become ready: `gantry explain NAME` names it, and \
         reverting the manifest fixes it.",
    ),
    entry(
        "ScalingIn",
        "Broker groups, replicas or name servers are being removed.",
        "Wait. For a draining broker group, `gantry status NAME` shows how many messages are left to read.",
    ),
    entry(
        "ScalingOut",
        "Broker groups or replicas are being added: their pods start, copy the data that they need, and then serve \
         clients.",
        "Wait. A new slave copies all of its master's messages first.",
    ),
    entry(
        "SecretMissing",
        "A Secret that `tls.issuer` or `acl.superUserSecretRef` refers to does not exist. The servers keep their \
         current certificates and users.",
        "Create it in the cluster's namespace with the keys that the message names. With `gantry up`, pass it with \
         `--secret`.",
    ),
    entry(
        "SecretUnusable",
        "A Secret lacks a key, or its certificate has expired or does not match its private key. The servers keep \
         their current certificates and users.",
        "Correct what the message names; the Secret is read again within ten seconds.",
    ),
    entry(
        "Securing",
        "TLS or access control is being changed. Each step waits until all servers have applied the previous one.",
        "Wait. After three minutes, the conditions name any pod that has not applied the step.",
    ),
    entry(
        "SharedNode",
        "Several replicas of a broker group run on one node. The loss of that node can stop writes, and loses the messages \
         that only its disks have. The cluster is still `Ready`.",
        "Nothing, on a Kubernetes for trials. Otherwise provide a node for each replica, and move one of the pods. See \
         docs/operate/failover.md#nodes.",
    ),
    entry(
        "SharedZone",
        "More than half of the replicas of a broker group, or of the controllers, run in one zone. The loss of that zone \
         can stop writes or elections. The cluster is still `Ready`.",
        "Nothing, if you chose one zone. Otherwise require the spread, and move a pod with its volume. See \
         docs/operate/failover.md#zones.",
    ),
    entry(
        "ShrinkRefused",
        "The manifest requests volumes that are smaller than the existing ones, and volumes cannot shrink.",
        "Revert `brokers.storage.size`. To cancel an expansion that never completed, set the size to any value above \
         the current capacity. For smaller volumes, create a second cluster, move the producers to it, let \
         the consumers drain the old one, and delete it.",
    ),
    entry(
        "SingleReplica",
        "Each broker group has one replica. If its disk is lost, its messages are lost. While it restarts, the broker \
         group accepts no messages.",
        "Nothing, if that is what you want. Otherwise apply the patch that the condition `Durable` shows.",
    ),
    entry(
        "SpecIgnored",
        "The last edit of the manifest cannot be applied. The cluster keeps running with the previous manifest.",
        "Fix what the event names. The condition `SpecAccepted` has the same message.",
    ),
    entry("SpreadOverZones", "No zone has most replicas of a broker group, or most controllers.", "Nothing."),
    entry(
        "Standby",
        "The cluster follows the archive of another one. It is ready to take over, and serves no clients until then.",
        "Nothing, if it is meant to be a standby. For a switchover without loss, set `archive.primary` to this site on \
         both sites. If the other cluster is gone, run `gantry promote NAME --force`.",
    ),
    entry(
        "StateLost",
        "The volumes of all or most controllers are empty although they were initialized. It is unknown which \
         replicas are in sync, so no master is elected. The same applies if the volumes were restored from a backup \
         and brokers have seen a later epoch than the controllers know.",
        "Restore the current volumes. If that is impossible, empty the remaining ones and run `gantry controllers \
         rebuild --cluster NAME`. Each broker group then waits for all its replicas and elects the one with the \
         longest log, so no acknowledged message is lost.",
    ),
    entry(
        "StepFailed",
        "A broker that is ready has not applied its settings for more than a minute. The operator keeps retrying.",
        "Check the logs of the broker and the operator. Most often the operator cannot reach port 5558 of the \
         broker's pod. The operator does not restart the pod; `kubectl delete pod POD` makes the broker read its \
         settings again.",
    ),
    entry("Stopped", "`stopped: true`: no pod runs. Volumes are kept.", "Set `stopped: false` to start it."),
    entry(
        "Stopping",
        "`stopped: true`, and some pods have not ended. Masters stop after their slaves have caught up.",
        "Wait. If the message names a problem, solve that.",
    ),
    entry(
        "StoragePressure",
        "In `Degraded`, a broker's disk has reached `brokers.storage.diskFullPercent`. In `Available`, a master's \
         disk is 5 points fuller, and it rejects sends. As a broker's warning, the reason means that it has deleted \
         its oldest messages early to free space, as `whenFull: DeleteOldest` allows.",
        "Raise `brokers.storage.size`, let lagging consumer groups catch up, or shorten the retention \
         (`brokers.storage.fileReservedTime`). Producers need no restart.",
    ),
    entry(
        "StoreIdentityMismatch",
        "A broker's volume has the store of another broker: volumes were swapped or restored to the wrong place. The \
         broker runs but serves no clients, and does not write to the volume.",
        "Restore its own volume. Only if that is impossible, discard its data: `gantry replace-store NAME POD --yes`, \
         then delete the pod and its volume claim. This deletes the other broker's messages on that volume.",
    ),
    entry(
        "StrandedMessages",
        "A displaced site saved messages in the archive that consumers of this cluster have not received. Backups \
         and switchovers are not affected.",
        "Run `gantry restore --stranded`. It sends them, and names those that it cannot send. `--list` only shows them.",
    ),
    entry(
        "Stuck",
        "For at least a minute, the cluster has been unable to reach the state in the manifest, for a reason that waiting does not \
         fix. The word after the colon is the cause, as in `Stuck:Unschedulable`.",
        "Do what the message says. The condition `Stuck` has the same message.",
    ),
    entry(
        "TableDamaged",
        "A broker's file of topics, consumer groups, offsets or users fails its checksum. The message names the file.",
        "Start the broker group's other replicas and restart this broker: it copies the table from one of them. \
         Without another replica, create the missing entries again, then remove the file that the message names.",
    ),
    entry(
        "TableNearLimit",
        "A broker has at least 80 % of the topics, queues, consumer groups, consumer offsets or bytes of attributes that it \
         allows. At the limit it rejects new ones; existing ones keep working.",
        "Delete unused topics and consumer groups, or raise the setting that the message names in `brokers.config`: \
         `maxTopics`, `maxTotalQueues`, `maxConsumerGroups`, `maxConsumerOffsets` or `maxAttributeBytes`.",
    ),
    entry(
        "TimedOut",
        "A broker group has been draining for longer than `brokers.scaleIn.drainTimeout` (with policy `Force`, a \
         minute). Consumers still have messages to read, or a broker or a name server does not respond. Nothing is \
         removed.",
        "The message names what is missing. Start the consumers that `gantry status NAME` names, or the server; or \
         raise `brokers.groups` to cancel the drain. To remove a broker group whose master is permanently lost, set \
         `brokers.scaleIn.policy: Force`, which discards its data.",
    ),
    entry(
        "TransactionsUndecided",
        "Producers have not committed or rolled back transactions for ten minutes. Most often no producer of the \
         producer group is connected, or the connected ones report the state as unknown. The rollback of a producer \
         that has restarted or reconnected counts only after it has sent a transaction to that topic and broker group. The transactions stay open \
         until they are committed or rolled back, unless `transactionCheckMax` is set.",
        "`gantry transaction list` shows the messages and their producer groups. Start a producer of that producer \
         group, or repair its database; `gantry transaction check ID` asks it at once. If no producer can answer, \
         look the transaction up yourself, and run `gantry transaction commit ID` or `gantry transaction rollback ID`.",
    ),
    entry(
        "Unavailable",
        "A broker group accepts no messages, or no name server is ready.",
        "Check the condition `Available` and its reason.",
    ),
    entry(
        "UnknownConfigKey",
        "A `config` map has an unknown key.",
        "Correct the key (the message suggests one), or remove it. The running cluster is unchanged.",
    ),
    entry(
        "UnknownGroupIndex",
        "`brokers.remove` names a broker group that never existed.",
        "Remove the index from the list; `gantry status NAME` shows the existing broker groups.",
    ),
    entry(
        "UnsupportedVersionJump",
        "The manifest requests a version that is too far from the running one, or an earlier version that lacks a \
         feature which the brokers use. Or the cluster runs or requests a version that is too old for the operator.",
        "Change one minor version at a time. For a rollback, the message names the feature and how to stop using it; \
         see [roll back](operate/upgrade.md#roll-back). Upgrade a cluster that is too old with the operators of the \
         versions between; see [versions](operate/upgrade.md#versions).",
    ),
    entry(
        "Upgrading",
        "Pods restart one by one with another version: slaves first, then masters.",
        "Wait. If it makes no progress, a restarted pod did not become ready: `gantry explain NAME` names it, and \
         reverting `version` fixes it.",
    ),
    entry("UpToDate", "Every broker group writes its messages to the archive.", "Nothing."),
    entry("Valid", "No certificate is about to expire.", "Nothing."),
    entry(
        "VolumeLost",
        "The volume of a broker or controller is missing, on a node that no longer exists, or empty although it had a \
         store. The pod stays out of service, in case the data can be restored.",
        "Restore the volume. If that is impossible, `gantry replace-store NAME POD --yes` discards its data: a slave \
         copies from its master, and a master without controllers from its slaves. What no other replica has is lost. \
         `brokers.storage.onLostVolume: Replace` does so automatically for slaves and for a minority of the controllers. \
         See docs/operate/storage.md#replace-a-lost-volume.",
    ),
    entry(
        "WindowClosed",
        "Pods have to restart, but no window of `brokers.rollout.window` is open. Broker groups that have begun to \
         restart continue.",
        "Wait. To restart the pods now, remove the windows from the manifest, and add them again afterwards.",
    ),
    entry(
        "WriteFailed",
        "The API server keeps rejecting a write of the operator, or something keeps changing a field that the operator must \
         control. The message names the object, and the field or the error.",
        "Exclude that field from the admission webhook, policy or controller that changes it, or fix the cause of the \
         rejection. The operator keeps retrying.",
    ),
    entry(
        "WrongSignatures",
        "Requests name an existing user but are signed with a wrong password.",
        "Find the user and the address in the `audit` lines of the brokers' logs. Either an application has an old \
         password, or an attacker is guessing passwords.",
    ),
    entry(
        "ZonesUnknown",
        "The operator may not read nodes, so it does not know the zones of the pods.",
        "Set `rbac.nodes` in the operator's chart, or compare the pods' nodes yourself.",
    ),
];

const HEAD: &str =
    "<!-- Generated from crates/planner/src/reasons.rs by `make generate`; a test fails when it is stale. -->
# Troubleshooting

This page explains every reason that a cluster's conditions, events and alerts report. If you start from a symptom, such as a
client error or growing lag, see [troubleshooting by symptom](operate/troubleshooting.md).

```bash
kubectl get rktmq                      # READY, and the reason in STATUS
kubectl gantry explain NAME            # condition, object, cause, what to do
kubectl describe rktmq NAME            # all conditions, and the events
```

`STATUS` is the reason of the condition `Ready`. `NAME` is the cluster's name. Fields are under `spec` in the
[manifest](reference/manifest.md). To check the operator itself:

```bash
kubectl logs -n gantry-system -l app.kubernetes.io/name=gantry-operator --prefix --tail=100
kubectl get pods -n gantry-system
```

| Condition | Question | Reasons |
|---|---|---|
";

/// The question that each condition addresses, for the troubleshooting page.
const QUESTIONS: [(&str, &str); 18] = [
    ("SpecAccepted", "Can the manifest be applied?"),
    (
        "Ready",
        "Is everything in sync, and does it match the manifest apart from a pending change? Also true while paused or stopped",
    ),
    ("Available", "Does every broker group accept messages, and are routes available?"),
    ("Progressing", "Is the operator changing something?"),
    ("ChangePending", "Does a change wait for a window, an approval or consumers? Absent otherwise"),
    ("Degraded", "Is redundancy lost, a listener unreachable, or data damaged or at risk?"),
    (
        "Redundant",
        "Does each broker group survive the loss of a replica or a node without losing an acknowledged message?",
    ),
    (
        "ZoneRedundant",
        "Are the replicas of each broker group, and the controllers, spread over zones? Only if nodes have zones",
    ),
    ("ScaleIn", "Have the surplus broker groups been removed? Only after a scale-in was requested"),
    (
        "LogHeld",
        "Do unread messages stay beyond their retention time, and fill the storage? Absent otherwise",
    ),
    ("StorageResized", "Are the volumes as large as the manifest says?"),
    (
        "Durable",
        "Do acknowledged messages survive a power cut, a lost disk and a full disk, with the values in effect?",
    ),
    ("Secured", "Must clients authenticate, and is TLS at least as strict as by default?"),
    ("CertificatesValid", "Do the servers have certificates that are not about to expire?"),
    (
        "Stuck",
        "Is the cluster blocked by something that waiting does not fix? `False` for its first minute, absent otherwise",
    ),
    (
        "Archived",
        "Does every broker group write its archive, or follow it as a standby? Only with `archive` or during a restore",
    ),
    ("Paused", "Is reconciliation paused? Absent otherwise"),
    ("Stopped", "Is the cluster stopped? Absent otherwise"),
];

/// Returns the troubleshooting page as Markdown.
pub fn page() -> String {
    let mut page = HEAD.to_owned();

    for (condition, reasons) in REASONS {
        let question =
            QUESTIONS.iter().find(|(known, _)| known == condition).map_or("", |(_, question)| question);
        let links: Vec<String> =
            reasons.iter().map(|reason| format!("[{reason}](#{})", reason.to_lowercase())).collect();
        let _ = writeln!(page, "| `{condition}` | {question} | {} |", links.join(", "));
    }

    page.push_str("\n## Reasons that need nothing\n\n| Reason | Meaning | Reported in |\n|---|---|---|\n");
    for reason in MANUAL.iter().filter(|reason| reason.action == NOTHING) {
        let name = reason.name;
        let places = reason.places();
        let _ =
            writeln!(page, "| <a id=\"{}\"></a>{name} | {} | {places} |", name.to_lowercase(), reason.means);
    }

    for reason in MANUAL.iter().filter(|reason| reason.action != NOTHING) {
        let _ = write!(
            page,
            "\n## {}\n\n{}\n\n**What to do.** {}\n\nReported in: {}.\n",
            reason.name,
            reason.means,
            with_links(reason.action),
            reason.places()
        );
    }

    page
}

/// Turns the paths of other pages, which alerts and `gantry explain` print as they are, into Markdown links.
fn with_links(text: &str) -> String {
    let link = |word: &str| match word.strip_prefix("docs/") {
        Some(rest) => {
            let page = rest.trim_end_matches('.');
            format!("[{page}]({page}){}", &rest[page.len()..])
        }
        None => word.to_owned(),
    };
    text.split(' ').map(link).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_reason_is_in_the_manual_and_the_manual_has_no_other() {
        let elsewhere = ELSEWHERE.iter().map(|(reason, _)| *reason);
        let in_conditions = REASONS.iter().flat_map(|(_, reasons)| reasons.iter().copied());
        let known: BTreeSet<&str> = in_conditions.chain(elsewhere).collect();
        let written: BTreeSet<&str> = MANUAL.iter().map(|reason| reason.name).collect();
        assert_eq!(written, known);
        assert_eq!(written.len(), MANUAL.len(), "duplicate entry");
    }

    #[test]
    fn every_condition_has_its_question() {
        let documented: BTreeSet<&str> = QUESTIONS.iter().map(|(condition, _)| *condition).collect();
        assert_eq!(documented, REASONS.iter().map(|(condition, _)| *condition).collect());
    }

    #[test]
    fn committed_page_is_current_and_reason_links_resolve() {
        let committed = include_str!("../../../docs/troubleshooting.md");
        assert!(committed == page(), "docs/troubleshooting.md is stale: run make generate");
        let headings = committed.lines().filter_map(|line| line.strip_prefix("## ")).map(str::to_lowercase);
        let rows = committed.split("<a id=\"").skip(1).filter_map(|row| row.split('"').next());
        let anchors: BTreeSet<String> = headings.chain(rows.map(str::to_owned)).collect();
        for reason in MANUAL {
            let (file, anchor) =
                reason.link().split_once('#').map(|(a, b)| (a.to_owned(), b.to_owned())).unwrap();
            assert!(file == PAGE && anchors.contains(&anchor), "{anchor}");
        }
    }

    #[test]
    fn entries_are_in_order_and_whole_sentences() {
        let mut names: Vec<String> = MANUAL.iter().map(|reason| reason.name.to_lowercase()).collect();
        let written = names.clone();
        names.sort();
        assert_eq!(written, names);
        for reason in MANUAL {
            for text in [reason.means, reason.action] {
                assert!(text.ends_with(['.', ')']) && !text.contains("  "), "{}: {text}", reason.name);
            }
        }
    }
}
