import java.util.Arrays;
import java.util.Map;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.impl.producer.DefaultMQProducerImpl;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** Runs one of Apache's benchmark producers. Arguments: its class, then its own arguments. */
final class BenchmarkLauncher {
    private static final int SEND_TIMEOUT_MS = 3_600_000;

    public static void main(String[] args) throws Exception {
        // The benchmarks set rocketmq.serialize.type to binary headers in main. RemotingCommand reads the property
        // once, so loading it first keeps the value from the command line, or the default.
        System.out.println("headers: " + RemotingCommand.getSerializeTypeConfigInThisServer());
        var timeouts = new Thread(BenchmarkLauncher::awaitProducer);
        timeouts.setDaemon(true);
        timeouts.start();
        Class.forName(args[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(args, 1, args.length));
    }

    private static void awaitProducer() {
        try {
            while (!extendSendTimeout()) {
                Thread.sleep(100);
            }
        } catch (ReflectiveOperationException | InterruptedException error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    /**
     * The process is suspended between rounds. Its sends would time out, and each thread would then sleep for 3 s.
     * The benchmarks have no option for the timeout and do not expose their producer. Returns whether it was found.
     */
    private static boolean extendSendTimeout() throws ReflectiveOperationException {
        for (Object instance : table(MQClientManager.class, MQClientManager.getInstance(), "factoryTable").values()) {
            for (var producer : table(MQClientInstance.class, instance, "producerTable").entrySet()) {
                if (!producer.getKey().equals(MixAll.CLIENT_INNER_PRODUCER_GROUP)) {
                    ((DefaultMQProducerImpl) producer.getValue()).getDefaultMQProducer().setSendMsgTimeout(SEND_TIMEOUT_MS);
                    return true;
                }
            }
        }
        return false;
    }

    private static Map<?, ?> table(Class<?> type, Object owner, String name) throws ReflectiveOperationException {
        var field = type.getDeclaredField(name);
        field.setAccessible(true);
        return (Map<?, ?>) field.get(owner);
    }
}
