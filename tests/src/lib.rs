//! What the rings share: a cluster of real processes that can be killed, a ledger of acknowledged messages, and
//! bytes broken on purpose. Each ring is a test target of its own:
//!
//! | Target | Defends |
//! |---|---|
//! | `layers` | who may depend on whom |
//! | `fuzz` | no decoder panics, hangs or claims memory it was only promised |
//! | `filters` | SQL92 filters say what Java's say |
//! | `wire` | bad input ends its own connection and nothing else; memory and files stay inside their budgets; clients with their own spelling are understood |
//! | `crash` | killed processes and full disks lose nothing that was acknowledged |
//! | `replication` | slaves have what was acknowledged, whatever happens to either side; Java on the other side |
//! | `failover` | groups with controllers lose nothing that was acknowledged, whatever happens to masters, slaves, disks and controllers |
//! | `waiting` | delayed messages, retries and transactions outlive killed brokers, and there may be very many of them |
//! | `cluster` | clusters as a user has them, from the manifest to a clean stop |
//! | `migrate` | a Java cluster is replaced under load, and no client notices |
//! | `mqtt` | the gateway serves MQTT clients, and loses nothing that it acknowledged |
//! | `released` | what released versions understood and stored |
//! | `clients` | the official Java clients, unmodified |
//! | `security` | TLS and rights keep out whom they should, and change under load without a failed send |
//! | `languages` | clients of other languages, unmodified |
//! | `e2e` | images, charts and operator on a real Kubernetes, where it can run |
//!
//! - [`cluster`]: `gantry up` and its members; [`options`]: what it may look like; [`command`]: how it is started;
//!   [`process`]: what /proc knows of them; [`http`]: what they say of themselves; [`ports`]: ports side by side;
//!   [`acceptance`]: clusters for clients that are not ours
//! - [`group`]: a master and its slaves with links that can be cut ([`relay`]); [`server`]: one of them; [`java`]:
//!   Apache's; [`replica`], [`logs`]: their logs compared
//! - [`talk`]: one connection that speaks the wire; [`ledger`]: what was sent, and the judge; [`load`]: senders in the
//!   background, [`sizes`] of what they send; [`consumer`], [`reader`]: what was read; [`waiting`]: messages that wait for
//!   their time or a verdict, and their judge
//! - [`gateway`]: a gateway beside a cluster
//! - [`migration`]: a Java cluster with applications, and the stages that replace it
//! - [`replies`]: both sides of request-reply; [`takeover`]: what waits on a Java master
//! - [`healthy`]: a client that must be served whatever others do
//! - [`random`]: one seed for everything; [`mutate`]: breaks good bytes; [`requests`]: good bytes to break
//! - [`wait`]: for a condition, never for a time; [`setting`]: how often and how much
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod acceptance;
pub mod cluster;
pub mod command;
pub mod consumer;
pub mod gateway;
pub mod group;
pub mod healthy;
pub mod http;
pub mod java;
pub mod ledger;
pub mod load;
pub mod logs;
pub mod migration;
pub mod mutate;
pub mod options;
pub mod ports;
pub mod process;
pub mod random;
pub mod reader;
pub mod relay;
pub mod replica;
pub mod replies;
pub mod requests;
pub mod server;
pub mod setting;
pub mod sizes;
pub mod takeover;
pub mod talk;
pub mod wait;
pub mod waiting;
