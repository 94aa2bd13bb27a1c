import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

public class Example {
    public static void main(String[] arguments) throws Exception {
        var provider = ClientServiceProvider.loadService();
        // From the cluster's Secret NAME-app. Without the variables, it is the quickstart.
        var env = System.getenv();
        var builder = ClientConfiguration.newBuilder().setEndpoints(env.getOrDefault("ROCKETMQ_endpoints", "127.0.0.1:8081"));
        if (env.containsKey("ROCKETMQ_username")) {
            builder.setCredentialProvider(
                new StaticSessionCredentialsProvider(env.get("ROCKETMQ_username"), env.get("ROCKETMQ_password")));
        }
        var config = builder.build();

        provider.newPushConsumerBuilder()
            .setClientConfiguration(config)
            .setConsumerGroup("billing")
            .setSubscriptionExpressions(Map.of("Orders", FilterExpression.SUB_ALL))
            .setMessageListener(message -> {
                System.out.println("received " + UTF_8.decode(message.getBody()));
                return ConsumeResult.SUCCESS;
            })
            .build();

        try (var producer = provider.newProducerBuilder().setClientConfiguration(config).setTopics("Orders").build()) {
            producer.send(provider.newMessageBuilder().setTopic("Orders").setBody("order 1".getBytes(UTF_8)).build());
        }
    }
}
