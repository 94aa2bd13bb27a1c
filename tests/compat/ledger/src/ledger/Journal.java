package ledger;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;

/** Writes the record, whose format is in tests/src/application_ledger/record.rs. */
final class Journal {
    private static final FileOutputStream OUTPUT = new FileOutputStream(FileDescriptor.out);
    /** Times can be compared with the servers' logs and with other records, but do not follow a wall clock that jumps. */
    private static final Instant ORIGIN = Instant.now().minusNanos(System.nanoTime());
    private static long lines;

    private Journal() { }

    static synchronized void write(String... words) {
        long timeMs = ORIGIN.plusNanos(System.nanoTime()).toEpochMilli();
        String line = timeMs + " " + String.join(" ", words).replaceAll("\\s+", " ") + "\n";
        try {
            OUTPUT.write(line.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        lines++;
    }

    /** Records an error that a client reported, which may explain a pause. */
    static void error(String subject, Throwable error) {
        String text = error.toString();
        write("note", subject, text.substring(0, Math.min(text.length(), 300)));
    }

    /** Exits with the lock held, so that no line follows the last one. */
    static synchronized void endAndExit() {
        write("end", Long.toString(lines));
        Runtime.getRuntime().halt(0);
    }
}
