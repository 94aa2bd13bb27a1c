package ledger;

import java.io.IOException;
import java.io.PrintWriter;
import java.lang.management.ManagementFactory;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * An ordered producer whose client cannot run in this JVM: a program of ../../producers. Its arguments are the name servers and
 * the topic. For each input line "ID KEY" it starts one send, and then prints "ID SEND_OK" or "ID ERROR". It ends with its input.
 */
final class ChildProducer implements Sender.Call {
    private final PrintWriter input;
    private final Map<String, CompletableFuture<String>> results = new ConcurrentHashMap<>();

    private ChildProducer(List<String> command) throws IOException {
        Process process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        input = new PrintWriter(process.outputWriter(), true);

        Tasks.spawn("results", () -> {
            process.inputReader().lines().map(line -> line.split(" ", 2)).forEach(words -> results.remove(words[0]).complete(words[1]));
            throw new IOException(command + " has ended");
        });
    }

    static ChildProducer java4(Addresses addresses, Topic topic) throws Exception {
        Path client = suite().resolve("4.9.8");
        List<String> command = new ArrayList<>();
        command.add(System.getProperty("java.home") + "/bin/java");
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("-cp", client + "/classes:" + client + "/lib/*", "Producer", addresses.remoting(), topic.title()));
        return new ChildProducer(command);
    }

    static ChildProducer go(Addresses addresses, Topic topic) throws Exception {
        return new ChildProducer(List.of(suite().resolve("go-producer").toString(), addresses.nameServers(), topic.title()));
    }

    @Override
    public void send(Sender.Outgoing message) throws IOException {
        CompletableFuture<String> result = new CompletableFuture<>();
        results.put(message.id(), result);
        input.println(message.id() + " " + message.key());

        if (!result.join().equals("SEND_OK")) {
            throw new IOException(result.join());
        }
    }

    /** Returns the directory that tests/compat/build has filled. */
    private static Path suite() throws URISyntaxException {
        return Path.of(ChildProducer.class.getProtectionDomain().getCodeSource().getLocation().toURI()).getParent();
    }
}
