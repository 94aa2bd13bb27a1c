package ledger;

import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Set;
import java.util.regex.Pattern;

/** Writes the record, whose format is in tests/src/application_ledger/record.rs. It needs no client, so any workload can use it. */
public final class Journal {
    private static final OutputStream OUTPUT = new BufferedOutputStream(new FileOutputStream(FileDescriptor.out));
    /** Times can be compared with the servers' logs and with other records, but do not follow a wall clock that jumps. */
    private static final Instant ORIGIN = Instant.now().minusNanos(System.nanoTime());
    private static final Pattern SPACES = Pattern.compile("\\s+");
    private static final int ERROR_LENGTH = 300;
    private static final Set<String> FREQUENT = Set.of("send", "sent", "consumed");
    private static long lines;
    private static boolean isBuffered;

    private Journal() { }

    /** Lets the frequent lines wait for any other line. Each write would wake every process that copies the output. */
    public static synchronized void buffer() {
        isBuffered = true;
    }

    public static synchronized void write(String... words) {
        long timeMs = ORIGIN.plusNanos(System.nanoTime()).toEpochMilli();
        String line = timeMs + " " + SPACES.matcher(String.join(" ", words)).replaceAll(" ") + "\n";
        try {
            OUTPUT.write(line.getBytes(StandardCharsets.UTF_8));
            if (!isBuffered || !FREQUENT.contains(words[0])) {
                OUTPUT.flush();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        lines++;
    }

    public static String place(String brokerName, int queueId, long queueOffset) {
        return brokerName + "/" + queueId + "@" + queueOffset;
    }

    /** Records an error that a client reported, which may explain a pause. */
    static void error(String subject, Throwable error) {
        Throwable cause = error.getCause();
        write("note", subject, cause == null ? shorten(error) : shorten(error) + " caused by " + shorten(cause));
    }

    private static String shorten(Throwable error) {
        String text = error.toString();
        return text.substring(0, Math.min(text.length(), ERROR_LENGTH));
    }

    /** Exits with the lock held, so that no line follows the last one. */
    public static synchronized void endAndExit() {
        write("end", Long.toString(lines));
        Runtime.getRuntime().halt(0);
    }
}
