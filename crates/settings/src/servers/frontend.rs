//! Settings that the proxy and the gateway share.

use crate::servers::{connections, process};
use crate::table::table;

table! {
    include connections, process;

    /// The name servers, as `host:port` separated by `;`. Required. Default: the environment variable `NAMESRV_ADDR`.
    namesrvAddr: Text = "", Forbidden;
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`, optionally per crate: `info,store=debug`.
    logLevel: Text = "info", Field("spec.logging.level");
    /// The number of worker threads. Default: the number of CPUs, at most 8.
    workerThreads: Number(1..=256) = 8, Restart;
    /// Maximum size of a message body, and of an AMQP transaction. Keep it within the brokers' limit. On a proxy, the
    /// tag, the keys and up to 128 properties may add 16 KiB.
    maxMessageSize: Bytes(1 << 10..=15 << 20) = 4 << 20, Restart;
    /// Memory for requests, responses and messages. One client ID of a proxy, or one connection of a gateway, may use a
    /// quarter. Default: a quarter of the memory limit, at most 256 MiB.
    maxBufferedBytes: Bytes(1 << 20..=1 << 40) = 256 << 20, Restart;
    /// Maximum number of topics whose metadata is cached. The same limit applies to consumer groups and to users.
    maxCachedNames: Number(1..=1_000_000) = 20_000, Restart;
    /// Age at which cached routes, topics, consumer groups and users are fetched again.
    metadataRefreshMillis: Millis(10..=3_600_000) = 5_000, Restart;
    /// How long the server keeps serving after SIGTERM while it reports not ready. It then notifies its clients; a
    /// proxy sends GOAWAY.
    shutdownDelayMillis: Millis(0..=600_000) = 0, Restart;
    /// Time that open calls and connections get to finish after `shutdownDelayMillis`.
    shutdownTimeoutMillis: Millis(0..=600_000) = 30_000, Restart;
}
