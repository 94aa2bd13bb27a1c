package ledger;

import org.apache.rocketmq.client.apis.ClientConfiguration;

/** All that the application knows about the cluster. */
record Addresses(String nameServers, String proxy) {
    /** Returns the name server address of producers and consumers. Administration always uses the name servers themselves. */
    String remoting() {
        return System.getenv().getOrDefault("LEDGER_REMOTING_PORT", nameServers);
    }

    ClientConfiguration grpc() {
        return ClientConfiguration.newBuilder().setEndpoints(proxy).build();
    }
}
