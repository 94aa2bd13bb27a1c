package incident;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;

/** Applications with faults. It runs each line of its input as a step, and prints "done STEP". */
public final class Main {
    /** Whether the bug that causes dead letters is fixed. */
    static volatile boolean isFixed;

    private Main() { }

    public static void main(String[] args) {
        System.setProperty("com.rocketmq.remoting.client.connect.timeout", "60000");
        try {
            run(new Clients(args[0], args[1]));
        } catch (Exception error) {
            error.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }

    private static void run(Clients clients) throws Exception {
        clients.warmUp();

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String step = input.readLine(); step != null; step = input.readLine()) {
            switch (step) {
                case "consume-outcomes" -> Outcomes.consume(clients);
                case "send-outcomes" -> Outcomes.send(clients);
                case "open-shop" -> Shop.open(clients);
                case "fix" -> isFixed = true;
                default -> throw new IllegalArgumentException("unknown step " + step);
            }
            System.out.println("done " + step);
        }
    }

    /** Sleeps, and returns true. */
    static boolean pause(Duration duration) {
        try {
            Thread.sleep(duration.toMillis());
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
        return true;
    }
}
