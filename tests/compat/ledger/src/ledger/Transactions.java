package ledger;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** The database of the transactional producers. The gRPC SDK gives a check to any producer of the topic, so they share it. */
final class Transactions {
    enum State { OPEN, COMMITTED, ROLLED_BACK }

    private static final Map<String, State> STATES = new ConcurrentHashMap<>();

    private Transactions() { }

    /** Runs the local transaction of a half message that the cluster has acknowledged. One in three is rolled back. */
    static State execute(Sender.Outgoing message) {
        return decide(message.id(), message.number() % 3 == 0 ? State.ROLLED_BACK : State.COMMITTED);
    }

    /** Rolls back a transaction unless it has been decided. Its half message may be stored although the send failed. */
    static void abandon(String id) {
        decide(id, State.ROLLED_BACK);
    }

    /** Returns whether the producer reports nothing, and leaves the decision to the broker's check. */
    static boolean isLeftToCheck(Sender.Outgoing message) {
        return message.number() % 5 == 0;
    }

    static State check(String id) {
        State state = STATES.getOrDefault(id, State.OPEN);
        Journal.write("note", "check", id, state.toString());
        return state;
    }

    /**
     * Makes later checks commit a transaction whose rollback the cluster has confirmed. That response is final, so this must
     * have no effect. A truthful check would hide a copy of the half message that stayed open.
     */
    static void onRollbackConfirmed(String id) {
        Journal.write("note", "rollback-confirmed", id);
        STATES.put(id, State.COMMITTED);
    }

    private static State decide(String id, State decision) {
        return STATES.computeIfAbsent(id, absent -> {
            Journal.write(decision == State.COMMITTED ? "commit" : "rollback", id);
            return decision;
        });
    }
}
