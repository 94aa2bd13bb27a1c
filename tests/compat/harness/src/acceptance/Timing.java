package acceptance;

/** Bounds on wall-clock time. Upper bounds hold only on a quiet machine, so they are enforced only with TIMED=1. */
final class Timing {
    static final boolean TIMED = "1".equals(System.getenv("TIMED"));
    private static final long BUSY_DEADLINE_MS = 90_000;

    private Timing() {
    }

    /** Returns how long to wait for something that must happen, and that takes at most `ms` on a quiet machine. */
    static long deadline(long ms) {
        return TIMED ? ms : Math.max(ms, BUSY_DEADLINE_MS);
    }

    /** Asserts that a duration is at least `low`, and with TIMED=1 that it is at most `high`. */
    static void between(long low, long high, long got, String what) throws Failed {
        if (got < low || TIMED && got > high) {
            throw new Failed(what + ": expected " + (TIMED ? low + " to " + high : "at least " + low) + ", got " + got);
        }
    }
}
