package ledger;

import org.apache.rocketmq.client.apis.ClientConfiguration;

/** All that the application knows about the cluster. */
record Addresses(String nameServers, String proxy) {
    ClientConfiguration grpc() {
        return ClientConfiguration.newBuilder().setEndpoints(proxy).build();
    }
}
