package acceptance;

import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;

/** Timers that an application cancels with the property TIMER_DEL_UNIQKEY, which needs no 5.x client. */
final class TimerCancellation {
    private static final int TIMERS = 16;

    private TimerCancellation() {
    }

    static void register(Registry r) {
        r.add("features", "timer-cancel", TimerCancellation::cancel);
    }

    static void cancel(Env e) throws Exception {
        String topic = e.topic(2);
        DefaultMQProducer producer = e.producer();
        e.sent(producer.send(new Message(topic, Env.bytes("connected"))), topic);
        long due = System.currentTimeMillis() + 15000;

        List<SendResult> timers = new ArrayList<SendResult>();
        for (int i = 0; i < TIMERS; i++) {
            timers.add(producer.send(timed(topic, "timer-" + i, due)));
        }

        // The producer rotates through the queues, so many of these sends first reach another broker group than their timer.
        for (int i = 0; i < TIMERS / 2; i++) {
            SendResult timer = timers.get(i * 3 % (TIMERS / 2));
            Message cancellation = timed(topic, "cancellation", due);
            MessageAccessor.putProperty(cancellation, "TIMER_DEL_UNIQKEY", (i % 2 == 0 ? "" : topic + "+") + timer.getMsgId());
            SendResult result = producer.send(cancellation);
            e.sent(result, topic);
            Env.eq(timer.getMessageQueue().getBrokerName(), result.getMessageQueue().getBrokerName(), "broker group of the cancellation");
        }

        // The timers of one millisecond are delivered in the order of their sends, so the cancelled ones would come first.
        List<String> wanted = new ArrayList<String>(Env.numbered("timer-", TIMERS / 2, TIMERS));
        wanted.add("connected");
        Thread.sleep(Math.max(0, due - System.currentTimeMillis()));
        Env.sameSet(wanted, Env.texts(e.pullAll(topic, wanted.size())), "content of the topic");
    }

    private static Message timed(String topic, String body, long due) {
        Message message = new Message(topic, Env.bytes(body));
        MessageAccessor.putProperty(message, "TIMER_DELIVER_MS", String.valueOf(due));
        return message;
    }
}
