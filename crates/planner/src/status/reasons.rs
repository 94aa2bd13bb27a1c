//! The meaning and remedy of every condition reason. `gantry explain`, the alerts and the troubleshooting page use
//! these texts.

use std::fmt::Write;

use crate::conditions::REASONS;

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
const ELSEWHERE: [(&str, &str); 15] = [
    ("ConsumersFail", "the alert `GantryConsumersFail`"),
    ("DeadLetters", "the alert `GantryDeadLetters`, `gantry status`, the message of a member"),
    ("DelayedMessagesLate", "the alert `GantryDelayedMessagesLate`"),
    ("FrequentFailovers", "the alert `GantryFrequentFailovers`"),
    ("GatewayFull", "the alert `GantryGatewayFull`"),
    ("GatewaySendsFail", "the alert `GantryGatewaySendsFail`"),
    ("LogRepaired", "events, `gantry status`, the message of a member"),
    ("NotItsTurn", "events, and the message of `Progressing`"),
    ("OtherOperator", "events"),
    ("ProxyRequestsFail", "the alert `GantryProxyRequestsFail`"),
    ("SpecIgnored", "events"),
    ("StepFailed", "events"),
    (
        "TransactionsUndecided",
        "the alert `GantryTransactionsUndecided`, `gantry status`, the message of a member",
    ),
    ("WindowClosed", "the message of `Progressing`, and what `gantry plan` says"),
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
    entry(
        "Accepted",
        "The manifest keeps all rules and is what runs, or is being brought about.",
        "Nothing.",
    ),
    entry(
        "AllGroupsRedundant",
        "Each group survives the loss of one member without losing an acknowledged message.",
        "Nothing.",
    ),
    entry(
        "AllGroupsWritable",
        "Every group has a master that takes messages, and a name server is ready.",
        "Nothing.",
    ),
    entry("AllInSync", "Everything is as the manifest says, and all members are in sync.", "Nothing."),
    entry("AsExpected", "No redundancy is lost: every member is ready and in sync.", "Nothing."),
    entry(
        "AsyncReplication",
        "A master acknowledges a message before its slaves have it: what it had not sent goes with its disk.",
        "Nothing, if that is what you want. Otherwise set `brokers.replication.mode: Sync`; it changes live and needs at \
         least two members per group.",
    ),
    entry(
        "AwaitingApproval",
        "Slaves have restarted, and `brokers.rollout.approval: Supervised` lets masters wait for a person.",
        "Look at the cluster, then `gantry approve NAME`. To go on without asking, set the approval to `Automatic`.",
    ),
    entry(
        "Blocked",
        "Something that a person has to do stands in the way of what the manifest asks for.",
        "Read the condition's message: it names the object and the way out. `gantry explain NAME` lists everything that \
         waits.",
    ),
    entry(
        "BrokerFault",
        "A broker reports a fault whose reason this version of the operator does not know.",
        "Follow the message, and look its reason up in the manual of the broker's version.",
    ),
    entry(
        "CARotation",
        "The issuer or an authority has changed. Members trust both, then get new certificates, then drop the former one.",
        "Give clients the new `ca.crt` from the ConfigMap `NAME-client`. Members need nothing.",
    ),
    entry(
        "ClockSkew",
        "A broker's clock is wrong, or was wrong while it stored messages. Retention, delayed messages and searches \
         by time depend on it.",
        "Check time synchronization (NTP) on the node of the pod that the message names.",
    ),
    entry(
        "ConnectionLimit",
        "A broker has refused client connections within the last minute, because it has reached `maxConnections` or its limit \
         on open files. Connected clients and the other members are still served.",
        "Look for a client that leaks connections. Otherwise raise `maxConnections` in `brokers.config`; the broker's log says \
         whether the limit on open files is the cause instead.",
    ),
    entry(
        "ConsumersFail",
        "The consumers of a group fail on nearly every message that they get. Each comes again, later every time, and is a dead \
         letter after 16 tries, by default within five hours.",
        "`gantry group describe GROUP` shows who consumes; the logs of these clients say why they fail. When it is mended, \
         messages that wait come by themselves, and `gantry dead-letters resend GROUP` sends those again that were given up.",
    ),
    entry(
        "Creating",
        "The cluster is made for the first time: objects, pods, then everything in sync.",
        "Wait. If it takes more than a few minutes, `gantry explain NAME` names the pod or volume that it waits for: most \
         often an image that cannot be pulled, a volume that no storage class provides, or a node without room.",
    ),
    entry(
        "DeadLetters",
        "The consumers of a group gave up on messages after as many tries as they may make, 16 by default. Such messages are kept \
         in the topic `%DLQ%GROUP`, for as long as all others, and nobody gets them.",
        "`gantry dead-letters show GROUP` lists them, `gantry message show ID` has all of one; the logs of the consumers say why \
         they failed. When that is mended, `gantry dead-letters resend GROUP` sends them again.",
    ),
    entry(
        "Degraded",
        "The cluster works, but redundancy is lost or something waits for a person.",
        "Look at the condition `Degraded` and its reason. Members that restart come back by themselves.",
    ),
    entry(
        "DelayedMessagesLate",
        "For five minutes delayed messages and retries have come more than a minute after their time. None is lost.",
        "If the broker's disk takes nothing, its log says `delayed messages are late` and why. Without such a line more are due \
         than it can write: most often retries of a group that fails on everything, which `gantry group describe GROUP` shows.",
    ),
    entry(
        "Deleting",
        "The cluster is being deleted: brokers go first, then name servers, then, if `deletion.policy: Delete`, volumes.",
        "Wait. If `deletion.protection` is true, the cluster is looked after as ever until you set that to false; the deletion \
         itself cannot be taken back. Only if the operator is gone for good: \
         `kubectl patch rktmq NAME --type merge -p '{\"metadata\":{\"finalizers\":null}}'` gives up the order, and Kubernetes \
         takes what the cluster made, without its volumes.",
    ),
    entry(
        "DiskFailing",
        "A write to a broker's disk failed, or its I/O hangs. In mode `Controller` another replica takes over from \
         such a master.",
        "Check the volume and the kernel log of its node. To replace the disk while another replica is in sync, run \
         `gantry replace-store NAME POD --yes`, then delete the pod and its volume claim.",
    ),
    entry("Done", "The groups that had to go have gone.", "Nothing."),
    entry(
        "Draining",
        "A group that goes takes no messages any more and waits until its consumers have read everything.",
        "Wait, and keep its consumers running. `gantry status NAME` shows how many messages are left and whose. To take \
         the group back, raise `brokers.groups` again.",
    ),
    entry(
        "EphemeralStorage",
        "Messages are kept in the pod and go with it (`brokers.storage.type: EmptyDir`).",
        "Nothing, if it is a test. The type cannot change: for messages that stay make a cluster with \
         `PersistentVolumeClaim`.",
    ),
    entry(
        "ExpansionUnsupported",
        "The manifest asks for larger volumes, and their storage class does not let volumes grow.",
        "Set `allowVolumeExpansion: true` on the storage class if its driver can do it, or set `brokers.storage.size` back \
         to what it was.",
    ),
    entry(
        "Expiring",
        "A certificate has less than half of `tls.renewBefore` left. Once it has expired, nobody can connect.",
        "With issuer `Secret`, put a new certificate into your Secret. With `CertManager`, see `kubectl describe \
         certificate NAME-tls`. With any issuer, the operator must be running and the cluster not paused.",
    ),
    entry(
        "FieldIgnored",
        "The manifest is applied, but a field in it has no effect here; the message names it.",
        "Remove the field, or provide what it needs, such as the kinds of the Prometheus operator for `monitoring`.",
    ),
    entry(
        "FileSystemResizePending",
        "Volumes have grown, and the file systems on them have not yet. Most grow while they are mounted; after three \
         minutes the operator restarts the pods of the others, one by one and each once.",
        "Wait. If it stays, the events of the volume claim say what fails; a restart is asked for with the annotation \
         `gantry.rs/restart`.",
    ),
    entry(
        "ForbiddenConfigKey",
        "A `config` map has a key that another field sets, or that follows from who the member is.",
        "Remove the key; the message names the field that sets it, if there is one. What runs is left as it is.",
    ),
    entry(
        "FrequentFailovers",
        "The master of a group changes again and again. Each change costs a pause of writes.",
        "`status.lastFailover.cause` says why. `MasterEnded`: look for crashes and memory limits. `MasterSilent`: give \
         brokers and controllers CPU requests, look at the network, or raise `controllers.failover.electionTimeout`.",
    ),
    entry(
        "GatewayFull",
        "A gateway has reached `maxConnections` and refuses new clients.",
        "Add gateways, or raise `maxConnections` in `gateway.config`. Clients that are connected stay where they are.",
    ),
    entry(
        "GatewaySendsFail",
        "Brokers refuse or do not confirm more than 5 % of the messages that a gateway sends for its clients.",
        "Check the brokers with `gantry status NAME`, and that the topics are writable.",
    ),
    entry(
        "GroupWithoutMaster",
        "A group takes no messages: its master is not ready. Slaves that are ready serve consumers meanwhile.",
        "`gantry explain NAME` says why the master's pod does not run: most often its image, its volume, its node, or its \
         store. With a fixed mode no other member takes over; the master comes back with its own volume. \
         In mode `Controller` bring back a member that was in sync; if all of those are lost, see the unclean election in \
         docs/day-2.md.",
    ),
    entry("Idle", "Nothing is to be done.", "Nothing."),
    entry(
        "IdleGroup",
        "A group that goes has messages for a consumer group of which nobody runs.",
        "Start its consumers, or delete the consumer group if nobody needs the messages, or set `brokers.scaleIn.idleGroups: \
         Drop` with `ignoreIdleGroupsAfter`.",
    ),
    entry(
        "InvalidSpec",
        "The manifest breaks a rule. What ran before goes on as it is.",
        "Mend the fields that the message names, and apply it again. `gantry plan FILE --live` checks before you apply.",
    ),
    entry(
        "LastWritableGroup",
        "The last group that takes messages would go.",
        "Set `brokers.groups` to 1 or more. To stop everything and keep the volumes, set `stopped: true`.",
    ),
    entry(
        "ListenerWithoutAddress",
        "Members are ready, and nobody knows at which address the clients of a listener reach them: routes leave them out, so \
         these clients find no broker. Clients of other listeners notice nothing.",
        "Do what the message says. Of `NodePort`: nodes need an address of the type in `listeners[].nodePort.addressType`, and \
         the operator must be allowed to read nodes. Of `LoadBalancer`: Kubernetes needs a controller that makes load \
         balancers; events of the service (`kubectl describe service`) say what it waits for.",
    ),
    entry(
        "LogDamaged",
        "Messages in a broker's log fail their checksum, and no good copy has been found yet. The message names them. \
         Consumers get an error when they reach them.",
        "If the group has other replicas, bring them back: the damage is repaired automatically from one of them. If no \
         replica has a good copy, let each consumer group read up to the named messages, then skip them with `gantry group \
         reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last named offset plus one.",
    ),
    entry(
        "LogIncomplete",
        "A replica lacks old log segments that its master has, so those messages have one copy less.",
        "Give its disk room: it then copies the segments back by itself. If the reason stays, have the replica copy the \
         whole log: `gantry replace-store NAME POD --yes`, then delete the pod and its volume claim.",
    ),
    entry(
        "LogRepaired",
        "A damaged range of a broker's log, or a damaged table, was repaired from another replica within the last hour. No \
         message was lost, and the cluster stays ready.",
        "Nothing the first time. If it recurs on the same pod, replace its disk.",
    ),
    entry("Matches", "Volumes are as the manifest says.", "Nothing."),
    entry(
        "MemberNotReady",
        "A member of a group, a controller, a proxy, a gateway or the console is not ready, and the others work without it.",
        "`gantry explain NAME` says why its pod does not run. A pod on a node that is lost comes back when the node does, \
         or when you delete the node from Kubernetes.",
    ),
    entry(
        "Migrating",
        "The cluster changes from a fixed mode to `Controller`: controllers start, then one group after the other sends \
         its producers away and restarts as a whole.",
        "Wait. A group begins when controllers have a leader and all of its own members are ready; `brokers.rollout` \
         holds as for any restart.",
    ),
    entry(
        "NameCollision",
        "An object that the cluster needs exists and belongs to someone else, or volumes are left of an earlier cluster of \
         this name with other groups or fewer members.",
        "Of an object: delete or rename it, or name the cluster differently. Of volumes: to go on with their messages \
         annotate the cluster with `gantry.rs/adopt` and the uid from the message; to start empty delete the claims.",
    ),
    entry(
        "NoControllerLeader",
        "No controller leads a majority. Masters go on as long as all members in sync answer, unless one is alone in sync \
         or `onControllerLoss` is `StopWrites`; none is replaced, and the operator restarts no broker.",
        "For a few seconds that is an election. Otherwise mend what keeps the controllers' pods from running or from \
         reaching each other at port 9878.",
    ),
    entry(
        "NoGateway",
        "No gateway is ready, so MQTT and AMQP clients cannot connect. Other clients are not affected.",
        "`gantry explain NAME` says why the pods do not run. A new gateway is ready once a name server has answered it.",
    ),
    entry(
        "NoNameServer",
        "No name server is ready: clients that start find no routes. Those that run go on with what they know.",
        "`gantry explain NAME` says why their pods do not run.",
    ),
    entry(
        "NoPod",
        "Kubernetes does not let a StatefulSet make one of its pods: a quota, a policy, a PriorityClass that does not exist, or \
         something in `podTemplate`.",
        "The events of the StatefulSet say which: `kubectl describe statefulset`. Mend that, or take it out of the manifest.",
    ),
    entry(
        "NoProxy",
        "No proxy is ready, so gRPC clients can neither send nor receive. Remoting clients are not affected.",
        "`gantry explain NAME` says why the pods do not run. A new proxy is ready once a name server has answered it.",
    ),
    entry(
        "NotItsTurn",
        "Pods have to restart, and those of other clusters do: an operator restarts pods of few clusters at a time \
         (`rollout.maxClusters` of its chart). The message names them.",
        "Wait. A cluster that stands still for five minutes, because a pod does not come back, gives up its place; `gantry \
         explain` says of it what is to be mended.",
    ),
    entry(
        "NoVolume",
        "A volume claim waits for a storage class that does not exist.",
        "Correct `brokers.storage.storageClassName`, or make the class. Claims that never had a volume are made again.",
    ),
    entry(
        "ObservationFailed",
        "A broker runs and does not answer the operator: how far it is, or what its consumers have read, nobody knows.",
        "Look whether the operator's pods reach port 5558 of the brokers' pods: a NetworkPolicy of your own, or a node's \
         network. The broker's log (`kubectl logs`) says if it refuses the operator's token.",
    ),
    entry(
        "OrderedTopic",
        "A group that goes has unread messages of a topic whose messages are in order, or the order configuration of a topic \
         names the group. Messages with one key that are sent meanwhile go to another group, where they may be read before \
         those that are left.",
        "Stop the topic's producers until everything is read; then the group goes by itself, and they can start again. To \
         keep the order throughout, stop them before you lower `brokers.groups`. If the message speaks of the order \
         configuration, put it again without the group: `mqadmin updateOrderConf -m put`. `brokers.scaleIn.policy: Force` \
         skips the whole drain: unread messages of all topics stay behind on the group's volumes, or are deleted with them.",
    ),
    entry(
        "OtherOperator",
        "Two operators watch this cluster. It belongs to the one that its annotation `gantry.rs/operator` names; the other one \
         leaves it alone.",
        "Remove the operator that is one too many, or let each watch other namespaces (`watch.mode` of the chart). To hand \
         the cluster over, set the annotation as the event says. An operator that is gone for five minutes loses its clusters \
         by itself, if the other one may read leases everywhere.",
    ),
    entry(
        "PartlyOpen",
        "TLS and access control are as the manifest says, and it leaves something open; the message lists what.",
        "Nothing, if that is what you want. Otherwise change the fields that the message names; no member restarts.",
    ),
    entry(
        "Paused",
        "`paused: true`: the operator writes nothing. Members go on, and pods that die are started again. A cluster that is \
         deleted goes all the same.",
        "Set `paused: false` when you are done.",
    ),
    entry(
        "PodDoesNotRun",
        "A pod has not run for a minute, for a reason that does not go away by itself.",
        "`Unschedulable`: make room, or change `resources` or `scheduling`. `ImagePullBackOff`: check `version` and `image`. \
         `CrashLoopBackOff`: `kubectl logs POD --previous` says why it ends. Setting the manifest back mends what an edit \
         broke.",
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
        "Protected",
        "All listeners and the links between members require TLS, and clients must say who they are.",
        "Nothing.",
    ),
    entry(
        "ProxyRequestsFail",
        "A proxy answers more than 5 % of its calls with a server error, or refuses them because it has reached a limit.",
        "See the label `code` of `gantry_proxy_requests_total`. For 42900, add proxies or raise the limit in `proxy.config`. \
         For 50000 and above, check the brokers with `gantry status NAME`.",
    ),
    entry(
        "Refused",
        "Fewer groups are asked for, and `brokers.scaleIn.policy: Refuse` lets none go.",
        "Raise `brokers.groups` again, or set the policy to `Drain`.",
    ),
    entry(
        "ReplicaOutOfSync",
        "A slave has not all of its master's messages.",
        "Wait: it catches up by itself, `gantry status NAME` shows how far it is. If it never does, its disk or network is \
         slower than what producers send, or `brokers.replication.catchUpBytesPerSecond` holds it back.",
    ),
    entry(
        "Requested",
        "The manifest asks for it (`paused` or `stopped`).",
        "Set the field to false when you are done.",
    ),
    entry(
        "RequestRefused",
        "An annotation asks for a switchover or an unclean election that cannot be carried out now. It would be as soon \
         as it can, as long as the group is in the epoch that it names.",
        "The message says why. Correct the annotation, or remove it: `kubectl annotate rktmq NAME gantry.rs/switchover- \
         gantry.rs/elect-unclean-`.",
    ),
    entry("ResizePending", "Volumes grow.", "Wait; events of the volume claims say how the storage does."),
    entry("ResizingStorage", "Volumes grow.", "Wait; events of the volume claims say how the storage does."),
    entry(
        "RollingOut",
        "Pods restart one by one because what they are made of has changed: slaves first, then masters.",
        "Wait. If it stands still, the first pod that did not come back stops it: `gantry explain NAME` names it, and \
         setting the manifest back mends it.",
    ),
    entry(
        "ScalingIn",
        "Groups, members or name servers go.",
        "Wait; of a group that drains, `gantry status NAME` shows how many messages are left to read.",
    ),
    entry(
        "ScalingOut",
        "Groups or members come: their pods start, copy what they need, and then take part.",
        "Wait. A new slave copies all of its master's messages first.",
    ),
    entry(
        "SecretMissing",
        "A Secret that `tls.issuer` or `acl.superUserSecretRef` refers to does not exist. Members keep what they have.",
        "Create it in the cluster's namespace with the keys that the message names. With `gantry up`, pass it with \
         `--secret`.",
    ),
    entry(
        "SecretUnusable",
        "A Secret lacks a key, or its certificate has expired or does not match its private key. Members keep what they \
         have.",
        "Correct what the message names; the Secret is read again within ten seconds.",
    ),
    entry(
        "Securing",
        "TLS or access control is being switched. Each step waits until all members have taken over the one before.",
        "Wait. A member that is still behind after three minutes is named in the conditions.",
    ),
    entry(
        "ShrinkRefused",
        "The manifest asks for smaller volumes than there are, and volumes only grow.",
        "Set `brokers.storage.size` back. What volumes asked for and never got is taken back: set the size to anything above \
         what they have. For smaller volumes make a second cluster with them, move producers to it, let \
         consumers read the old one empty, and delete it.",
    ),
    entry(
        "SingleReplica",
        "Each group has one member: with its disk its messages go, and while it restarts its group takes none.",
        "Nothing, if that is what you want. Otherwise set `brokers.replicasPerGroup` to 2 or more.",
    ),
    entry(
        "SpecIgnored",
        "The manifest as it was edited last cannot be applied. What ran before goes on as it is.",
        "Mend what the event names; the condition `SpecAccepted` says it too.",
    ),
    entry(
        "StateLost",
        "The volumes of all controllers, or of a majority, are empty although they had begun: nobody knows which members \
         are in sync, so nobody is elected. The same holds when the volumes were restored from a backup, and brokers have seen \
         a later epoch than the controllers know.",
        "Bring the current volumes back. If that is impossible, empty those that are left and run `gantry controllers rebuild \
         --cluster NAME`: each group then waits for all of its members and elects the longest log, which loses nothing that was \
         acknowledged.",
    ),
    entry(
        "StepFailed",
        "A broker that is ready has not taken over its settings for more than a minute. The operator goes on trying.",
        "Look at the broker's log and the operator's: most often the operator does not reach port 5558 of the broker's pod. \
         Nothing restarts for it; `kubectl delete pod POD` makes the broker read its settings anew.",
    ),
    entry(
        "Stopped",
        "`stopped: true`: no member runs, the volumes stay.",
        "Set `stopped: false` to start it.",
    ),
    entry(
        "StoragePressure",
        "A master's disk is so full that it refuses messages. In the message of a member and in `gantry status`: its disk reached \
         `brokers.storage.diskFullPercent`, and the oldest messages were deleted before their time to make room.",
        "Raise `brokers.storage.size`, or keep messages for less time (`brokers.storage.fileReservedTime`); both need no \
         restart of producers.",
    ),
    entry(
        "StoreIdentityMismatch",
        "A member's volume has the store of another member: volumes were swapped or restored to the wrong place. The member \
         runs and serves nobody, and its volume is not touched.",
        "Bring its own volume back. Only if that is impossible, give up what was on it: `gantry replace-store NAME POD --yes`, \
         then delete the pod and its volume claim, which has the other member's messages on it.",
    ),
    entry(
        "Stuck",
        "The cluster is on its way to what the manifest says, and for a minute something has kept it from there that does not \
         mend by waiting. The word behind the colon is the cause, as in `Stuck:Unschedulable`.",
        "Do what the message says; the condition `Stuck` has it too.",
    ),
    entry(
        "TableDamaged",
        "A broker's file of topics, consumer groups, offsets or users fails its checksum. The message names the file.",
        "Bring the group's other replicas back and restart this broker: it copies the table from one of them. Without \
         another replica, create the missing entries again, then remove the file that the message names.",
    ),
    entry(
        "TableNearLimit",
        "A broker has at least 80 % of the topics, consumer groups or consumer offsets that it allows. At the limit it refuses \
         new ones; existing ones keep working.",
        "Delete unused topics and groups, or raise the setting that the message names in `brokers.config`: `maxTopics`, \
         `maxConsumerGroups` or `maxConsumerOffsets`.",
    ),
    entry(
        "TimedOut",
        "A group drains for longer than `brokers.scaleIn.drainTimeout` (with policy `Force`, a minute): consumers have \
         messages to read, or a member or a name server does not answer. Nothing is removed.",
        "The message names what is missing: start the consumers that `gantry status NAME` names, or the member; or raise \
         `brokers.groups` to take the group back. A group whose master is gone for good goes with `brokers.scaleIn.policy: \
         Force`, which gives up what is on it.",
    ),
    entry(
        "TransactionsUndecided",
        "Producers have not said for ten minutes whether messages of theirs are to be delivered, or the broker gave up asking. \
         Most often no producer of the group is connected; or those that are answer that they do not know.",
        "`gantry transaction list` shows the messages and their groups. Start a producer of the group: it is asked within half a \
         minute. What was given up is kept in the topic `TRANS_CHECK_MAX_TIME_TOPIC`, and nobody gets it.",
    ),
    entry(
        "Unavailable",
        "A group takes no messages, or no name server is ready.",
        "Look at the condition `Available` and its reason.",
    ),
    entry(
        "UnknownConfigKey",
        "A `config` map has a key that nobody knows.",
        "Correct the key (the message has a guess), or remove it. What runs is left as it is.",
    ),
    entry(
        "UnknownGroupIndex",
        "`brokers.remove` names a group that there has never been.",
        "Take the number out of the list; `gantry status NAME` shows the groups there are.",
    ),
    entry(
        "UnsupportedVersionJump",
        "The manifest asks for a version that is too far from the one that runs.",
        "Go one minor version at a time; the message names both.",
    ),
    entry(
        "Upgrading",
        "Pods restart one by one with another version: slaves first, then masters.",
        "Wait. If it stands still, the first pod that did not come back stops it: `gantry explain NAME` names it, and \
         setting `version` back mends it.",
    ),
    entry("Valid", "No certificate is about to expire.", "Nothing."),
    entry(
        "VolumeLost",
        "A member's volume is gone, or empty although it had a store. The member is held: what was on it might come back.",
        "Bring the volume back. If that is impossible, `gantry replace-store NAME POD --yes` gives up what was on it: a slave \
         copies from its master; of a master what only it had is lost. `brokers.storage.onLostVolume: Replace` does so for \
         slaves by itself.",
    ),
    entry(
        "WindowClosed",
        "Pods have to restart, and no window of `brokers.rollout.window` is open. Groups that have begun go on.",
        "Wait. To restart them now, take the windows out of the manifest, and put them back when all is done.",
    ),
    entry(
        "WrongSignatures",
        "Requests name a user that exists and are signed with another password.",
        "Find user and address in the `audit` lines of the brokers' logs: an application has an old password, or somebody \
         is guessing.",
    ),
];

const HEAD: &str =
    "<!-- Generated from planner/src/manual.rs by `make generate`; a test fails when it is stale. -->
# Troubleshooting

A cluster says by itself what is wrong and what to do:

```bash
kubectl get rktmq                      # READY, and in STATUS the reason why not
kubectl gantry explain NAME            # condition, object, cause, what to do
kubectl describe rktmq NAME            # all conditions, and the events
```

`STATUS` is the reason of the condition `Ready`. `NAME` is the cluster's name, fields are
those of `spec` in [manifest.md](manifest.md). Where the operator itself is in doubt:

```bash
kubectl logs -n gantry-system -l app.kubernetes.io/name=gantry-operator --prefix --tail=100
kubectl get pods -n gantry-system
```

| Condition | Asks | Reasons |
|---|---|---|
";

/// The question that each condition addresses, for the troubleshooting page.
const QUESTIONS: [(&str, &str); 13] = [
    ("SpecAccepted", "Is the manifest one that can be applied?"),
    ("Ready", "Is everything as the manifest says, and in sync?"),
    ("Available", "Does every group take messages, and are routes to be found?"),
    ("Progressing", "Is the operator changing something?"),
    ("Degraded", "Is redundancy lost, a listener unreachable, or data damaged or at risk?"),
    ("Redundant", "Does each group survive the loss of a member without loss of an acknowledged message?"),
    ("ScaleIn", "Have the groups gone that had to go? Only while it was asked for"),
    ("StorageResized", "Are the volumes as large as the manifest says?"),
    (
        "Secured",
        "Is all traffic encrypted, and must clients say who they are? Only with `tls` or `acl.enabled`",
    ),
    ("CertificatesValid", "Do members have certificates that are not about to expire? Only with `tls`"),
    (
        "Stuck",
        "Does something keep the cluster back that does not mend by waiting? `False` for its first minute, absent otherwise",
    ),
    ("Paused", "Is the operator told to keep its hands off? Absent otherwise"),
    ("Stopped", "Are all members told to stop? Absent otherwise"),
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
    page.push_str("\n## Reasons that need nothing\n\n| Reason | Means | Stands in |\n|---|---|---|\n");
    for reason in MANUAL.iter().filter(|reason| reason.action == NOTHING) {
        let (name, places) = (reason.name, reason.places());
        let _ =
            writeln!(page, "| <a id=\"{}\"></a>{name} | {} | {places} |", name.to_lowercase(), reason.means);
    }
    for reason in MANUAL.iter().filter(|reason| reason.action != NOTHING) {
        let _ = write!(
            page,
            "\n## {}\n\n{}\n\n**What to do.** {}\n\nStands in: {}.\n",
            reason.name,
            reason.means,
            reason.action,
            reason.places()
        );
    }
    page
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
        assert_eq!(written.len(), MANUAL.len(), "one stands twice");
    }

    #[test]
    fn every_condition_has_its_question() {
        let asked: BTreeSet<&str> = QUESTIONS.iter().map(|(condition, _)| *condition).collect();
        assert_eq!(asked, REASONS.iter().map(|(condition, _)| *condition).collect());
    }

    #[test]
    fn the_committed_page_is_current_and_links_of_reasons_lead_to_their_sections() {
        let committed = include_str!("../../docs/troubleshooting.md");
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
