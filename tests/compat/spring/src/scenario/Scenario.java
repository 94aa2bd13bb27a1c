package shop;

import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ApplicationContext;

/** What every application does: it sends orders as JSON, and its listener must receive exactly those with the tag `paid`. */
public interface Scenario {
    /** With one unpaid order in three, enough for a paid one in each queue of both masters. */
    int ORDERS = 48;
    BlockingQueue<Order> RECEIVED = new LinkedBlockingQueue<>();

    record Order(int id, String state) { }

    void send(ApplicationContext context, Order order) throws Exception;

    static void run(Class<?> application, String[] arguments, Scenario scenario) {
        int status = 1;
        try {
            ApplicationContext context = SpringApplication.run(application, arguments);
            Set<Integer> missing = new TreeSet<>();
            for (int id = 0; id < ORDERS; id++) {
                boolean paid = id % 3 != 0;
                scenario.send(context, new Order(id, paid ? "paid" : "unpaid"));
                if (paid) {
                    missing.add(id);
                }
            }
            while (!missing.isEmpty()) {
                Order order = RECEIVED.poll(2, TimeUnit.MINUTES);
                if (order == null || !order.state().equals("paid")) {
                    throw new AssertionError("received " + order + " while waiting for the orders " + missing);
                }
                missing.remove(order.id());
            }
            status = 0;
        } catch (Throwable x) {
            x.printStackTrace();
        }
        // The threads and shutdown hooks of the clients would keep the process alive.
        Runtime.getRuntime().halt(status);
    }
}
