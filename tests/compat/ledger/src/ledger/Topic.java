package ledger;

/** The topics. Producers and consumers of both SDKs share each of them. */
enum Topic {
    PLAIN("LedgerPlain", "MIXED"),
    ORDERED("LedgerOrdered", "FIFO");

    final String title;
    final String messageType;

    Topic(String title, String messageType) {
        this.title = title;
        this.messageType = messageType;
    }
}
