import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.remoting.RPCHook;

/** The cluster's address and credentials, from its Secret NAME-app. Without the variables, it is the quickstart. */
public class Cluster {
    public static final String NAME_SERVER = System.getenv().getOrDefault("ROCKETMQ_namesrvAddr", "127.0.0.1:9876");

    public static RPCHook credentials() {
        String user = System.getenv("ROCKETMQ_username");
        String password = System.getenv("ROCKETMQ_password");
        return user == null ? null : new AclClientRPCHook(new SessionCredentials(user, password));
    }
}
