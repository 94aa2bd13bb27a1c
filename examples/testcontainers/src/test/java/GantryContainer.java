import com.github.dockerjava.api.command.InspectContainerResponse;
import java.io.IOException;
import java.util.stream.Stream;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;

/** A Gantry cluster in one container, on random ports. */
public final class GantryContainer extends GenericContainer<GantryContainer> {
    private static final int NAME_SERVER = 9876;
    private static final int BROKER = 10911;
    private static final int PROXY = 8081;

    public GantryContainer(String image) {
        super(image);
        // A name without a slash is a local build. If it is missing, Testcontainers would look for it on Docker Hub.
        if (!image.contains("/")) {
            withImagePullPolicy(name -> false);
        }
        withExposedPorts(NAME_SERVER, BROKER, PROXY);
        waitingFor(Wait.forLogMessage("Cluster .* is ready.*\\n", 1));
    }

    /** Returns the {@code namesrvAddr} for remoting clients. */
    public String nameServer() {
        return getHost() + ":" + getMappedPort(NAME_SERVER);
    }

    /** Returns the endpoints for the 5.x gRPC SDKs. */
    public String endpoints() {
        return getHost() + ":" + getMappedPort(PROXY);
    }

    /** Runs a {@code gantry} command in the container, and returns its output. */
    public String gantry(String... arguments) {
        String[] command = Stream.concat(Stream.of("/gantry"), Stream.of(arguments)).toArray(String[]::new);
        try {
            ExecResult result = execInContainer(command);
            if (result.getExitCode() != 0) {
                throw new IllegalStateException(String.join(" ", command) + ": " + result.getStderr());
            }
            return result.getStdout();
        } catch (IOException e) {
            throw new IllegalStateException(String.join(" ", command), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(String.join(" ", command), e);
        }
    }

    // Clients get the broker's address from the name server, and its random port is known only now.
    @Override
    protected void containerIsStarted(InspectContainerResponse container) {
        gantry("advertise", getHost(), "--mapped-ports", getMappedPort(BROKER) + ":" + BROKER);
    }
}
