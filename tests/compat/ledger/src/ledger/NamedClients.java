package ledger;

import java.util.Optional;

/**
 * Clients whose pauses are measured, named KIND-NUMBER. Each has its own connections and timers, so that none benefits from
 * the timeout of another. They use every queue evenly and fail no message, so that only the cluster can cause a pause.
 */
record NamedClients(Addresses addresses) {
    /** For each broker group. tests/src/application_ledger/outage.rs expects this number. */
    static final int QUEUES = 2;
    static final int BURST = 1;

    /** Returns the group of a consumer without starting it, or nothing for another kind of client. */
    Optional<ConsumerGroup> consumer(String name) {
        RemotingConsumers remoting = new RemotingConsumers(addresses);
        GrpcConsumers grpc = new GrpcConsumers(addresses);

        ConsumerGroup group = switch (kind(name)) {
            case "push" -> new ConsumerGroup(name, Topic.PLAIN, remoting::push);
            case "orderly" -> new ConsumerGroup(name, Topic.ORDERED, remoting::orderly);
            case "grpc-push" -> new ConsumerGroup(name, Topic.PLAIN, grpc::push);
            case "grpc-simple" -> new ConsumerGroup(name, Topic.PLAIN, grpc::simple);
            default -> null;
        };
        return Optional.ofNullable(group).map(ConsumerGroup::withoutFailures);
    }

    /** Starts the client of a producer, which does not send yet. */
    Sender producer(String name) throws Exception {
        return switch (kind(name)) {
            case "sync" -> RemotingProducers.sync(name, RemotingProducers.start(name, addresses));
            case "async" -> RemotingProducers.async(name, RemotingProducers.start(name, addresses));
            case "ordered" -> RemotingProducers.ordered(name, Topic.ORDERED, RemotingProducers.start(name, addresses));
            case "grpc" -> GrpcProducers.plain(name, GrpcProducers.start(addresses));
            default -> throw new IllegalArgumentException("unknown kind of client: " + name);
        };
    }

    private static String kind(String name) {
        return name.substring(0, name.lastIndexOf('-'));
    }
}
