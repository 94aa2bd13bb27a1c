package ledger;

import java.util.List;

/** A topic and its message type. */
record Topic(String title, String messageType) {
    static final Topic PLAIN = new Topic("LedgerPlain", "MIXED");
    static final Topic ORDERED = new Topic("LedgerOrdered", "FIFO");
    /** Producers and consumers of both SDKs share each of these. */
    static final List<Topic> SHARED = List.of(PLAIN, ORDERED);

    static Topic shared(String name) {
        return switch (name) {
            case "PLAIN" -> PLAIN;
            case "ORDERED" -> ORDERED;
            default -> throw new IllegalArgumentException("unknown topic: " + name);
        };
    }
}
