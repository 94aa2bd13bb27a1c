import java.util.function.Consumer;

/** A product's official client at its default settings. Its constructor takes the server's address and the topic. */
interface Driver {
    /** Closes a consumer or a producer. */
    interface Client {
        void close() throws Exception;
    }

    interface Producer extends Client {
        /** Does not wait for the acknowledgement. The callback gets null if the send succeeded, and otherwise the error. */
        void send(byte[] body, Consumer<Throwable> done) throws Exception;
    }

    /** Starts the only member of a new group, at one offset per queue. It commits or acknowledges what the listener got. */
    Client consume(String group, long[] offsets, Consumer<byte[]> listener) throws Exception;

    Producer producer() throws Exception;
}
