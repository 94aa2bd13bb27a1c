//! Settings of a proxy. Names match Apache RocketMQ's where it has the same setting.

use crate::servers::frontend;
use crate::table::table;

table! {
    include frontend;

    /// The port for gRPC clients.
    listenPort: Number(0..=65_535) = 8081, Forbidden;
    /// Apache RocketMQ's name for the port. It overrides `listenPort`. Default: `listenPort`.
    grpcServerPort: Number(0..=65_535) = listenPort.default, Forbidden;
    /// The port for Java clients of the remoting protocol. 0 turns it off. It has `maxConnections` and `maxBufferedBytes`
    /// to itself. If this is not set and the default port is in use, the proxy logs a warning and runs without it.
    remotingListenPort: Number(0..=65_535) = 8080, Field("spec.proxy.remoting.enabled");
    /// The address that routes contain, as `host:port`, or as `host` for `remotingListenPort`. Set it to the address of
    /// the load balancer. Default: the proxy's own address on the client's connection.
    remotingAccessAddr: Text = "", Field("spec.proxy.remoting.advertised");
    /// Whether a client that connects from the proxy's own host gets `127.0.0.1` instead of `remotingAccessAddr`, as
    /// `kubectl port-forward` needs. The operator sets `true`.
    remotingPortForward: Flag = false, Restart;
    /// Whether `/metrics` also has Apache RocketMQ's `rocketmq_proxy_up`.
    enableApacheMetrics: Flag = false, Restart;
    /// The label `cluster` of `rocketmq_proxy_up`.
    proxyClusterName: Text = "DefaultCluster", Restart;
    /// Whether a message must match the `message.type` of its topic. With `false`, every topic accepts every type.
    enableTopicMessageTypeCheck: Flag = true, Restart;
    /// Maximum number of open calls per connection. Further calls wait in the client.
    grpcMaxConcurrentCallsPerConnection: Number(1..=1_000_000) = 10_000, Restart;
    /// Maximum number of clients, and of telemetry streams.
    maxClients: Number(1..=100_000) = 20_000, Restart;
    /// Maximum number of receive calls in progress. Brokers have their own limits, `popPollingSize` and
    /// `maxPopPollingSize`.
    maxWaitingReceives: Number(1..=10_000_000) = 100_000, Restart;
    /// Maximum number of messages whose invisible time is renewed for push consumers. A message that was acknowledged
    /// through another proxy counts until its next renewal, which comes early above half of the limit.
    maxRenewingMessages: Number(1..=100_000_000) = 500_000, Restart;
    /// How far in the future a delivery time may be. With 0, only the brokers' limit applies. The default is 24 hours.
    maxDelayTimeMills: Millis(0..=315_360_000_000) = 86_400_000, Restart;
    /// The shortest invisible time that a receive call may request. The longest is 12 hours.
    minInvisibleTimeMillsForRecv: Millis(1..=3_600_000) = 10_000, Restart;
    /// The invisible time for push consumers, and of each renewal.
    defaultInvisibleTimeMills: Millis(1_000..=3_600_000) = 60_000, Restart;
    /// Total time for which a message's invisible time is renewed. After that, the message is redelivered. The default
    /// is 3 hours.
    renewMaxTimeMillis: Millis(0..=86_400_000) = 10_800_000, Restart;
    /// A push consumer's messages are redelivered when it has made no call for this time, or for its invisible time if
    /// that is longer. SDKs send a heartbeat every 10 s, and the Rust SDK every 30 s.
    clientTimeoutMillis: Millis(1_000..=86_400_000) = 60_000, Restart;
    // In a manifest the ranges of the two long polling times meet, so that any pair is valid.
    /// The shortest wait of a receive call that finds no message. In a manifest, at most 5000.
    grpcClientConsumerMinLongPollingTimeoutMillis: Millis(0..=60_000) = 5_000, Restart(ValueForm::Number(0, 5_000));
    /// The longest wait of a receive call that finds no message. At least the shortest wait; in a manifest, at least
    /// 5000.
    grpcClientConsumerMaxLongPollingTimeoutMillis: Millis(1_000..=60_000) = 20_000,
        Restart(ValueForm::Number(5_000, 60_000));
    /// Idle time before a client is pinged. Also the timeout of the ping and of the handshake.
    keepAliveMillis: Millis(100..=3_600_000) = 30_000, Restart;
    /// A connection without calls and without a telemetry stream is closed after one to two times this time.
    connectionIdleTimeoutMillis: Millis(100..=86_400_000) = 120_000, Restart;
    /// Java clients are asked to reconnect after this time plus up to 20%, so that new proxies get a share of the load.
    /// 0 disables this.
    maxConnectionAgeMillis: Millis(0..=2_592_000_000) = 1_800_000, Restart;
}
