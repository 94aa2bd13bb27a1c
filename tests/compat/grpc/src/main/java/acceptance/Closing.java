package acceptance;

import static acceptance.Env.eq;
import static acceptance.Env.ok;

import apache.rocketmq.v2.ClientType;
import apache.rocketmq.v2.Code;
import apache.rocketmq.v2.HeartbeatRequest;
import apache.rocketmq.v2.Language;
import apache.rocketmq.v2.Settings;
import apache.rocketmq.v2.UA;
import java.io.Closeable;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** The SDK reopens a broken telemetry stream after one second, even during close(), which then waits for its end. */
final class Closing {
    private static final long CLOSE_TIMEOUT_MS = 60000;
    /** Long enough for the SDK to notice the disconnect, and shorter than its delay of one second. */
    private static final long NOTICE_MS = 300;

    private Closing() {
    }

    private interface ClientFactory {
        Closeable start(ClientConfiguration settings, String topic) throws Exception;
    }

    /** A push consumer is not affected: it waits for its listeners for longer than the SDK's delay. */
    static void register(Registry r) {
        r.add("close-producer", e -> closeAfterDisconnect(e, (settings, topic) ->
            Env.SDK.newProducerBuilder().setClientConfiguration(settings).setTopics(topic).build()));
        r.add("close-simple", e -> closeAfterDisconnect(e, (settings, topic) ->
            Env.SDK.newSimpleConsumerBuilder().setClientConfiguration(settings).setConsumerGroup(e.group())
                .setAwaitDuration(Env.POLL).setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).build()));
        r.add("close-unannounced", Closing::unannounced);
    }

    private static void closeAfterDisconnect(Env e, ClientFactory factory) throws Exception {
        Relay relay = e.closing(new Relay(e.target));
        Closeable client = factory.start(e.settings().setEndpoints(relay.endpoints()).build(), e.topic("NORMAL"));

        relay.disconnect();
        Thread.sleep(NOTICE_MS);
        FutureTask<Void> closed = new FutureTask<>(() -> {
            client.close();
            return null;
        });
        new Thread(closed).start();

        long timeoutMs = Timing.deadline(CLOSE_TIMEOUT_MS);
        try {
            closed.get(timeoutMs, TimeUnit.MILLISECONDS);
        } catch (TimeoutException hung) {
            throw new Failed("close() did not return within " + timeoutMs + " ms");
        }
    }

    /** The announcement of a shutdown can be lost, so silence also ends the stream, but only that of a Java client. */
    private static void unannounced(Env e) throws Exception {
        String group = e.group();
        Raw running = e.raw();
        Raw.Session runningStream = open(e, running, group, Language.JAVA);
        Raw.Session silentRustStream = open(e, e.raw(), group, Language.RUST);
        Raw.Session silentJavaStream = open(e, e.raw(), group, Language.JAVA);
        var heartbeat = HeartbeatRequest.newBuilder().setGroup(Raw.name(group)).setClientType(ClientType.SIMPLE_CONSUMER).build();

        Env.until(CLOSE_TIMEOUT_MS, "the end of the silent Java client's stream", () -> {
            Raw.status(Code.OK, running.call().heartbeat(heartbeat).getStatus(), "heartbeat");
            return silentJavaStream.arrived.poll(1, TimeUnit.SECONDS) != null;
        });

        eq(null, runningStream.arrived.poll(2, TimeUnit.SECONDS), "event on the stream of a running Java client");
        ok(silentRustStream.arrived.isEmpty(), "the stream of a silent Rust client ended, which that SDK never reopens");
    }

    private static Raw.Session open(Env e, Raw raw, String group, Language language) throws Exception {
        Settings settings = raw.consumer(group, ClientType.SIMPLE_CONSUMER);
        Raw.Session stream = e.closing(raw.new Session());
        stream.agree(settings.toBuilder().setUserAgent(UA.newBuilder().setLanguage(language)).build());
        return stream;
    }
}
