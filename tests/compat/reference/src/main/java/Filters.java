import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Map;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.filter.FilterFactory;
import org.apache.rocketmq.filter.expression.EvaluationContext;
import org.apache.rocketmq.filter.expression.Expression;

/**
 * Says what RocketMQ's own SQL92 filter makes of messages. Reads lines of an expression and any number of properties,
 * name=value, all separated by tabs; prints each behind its verdict: refused (the expression), yes or no (the message). Empty
 * lines and comments (#) come back as they are. The signs for a line feed and a tab stand for these.
 */
public class Filters {
    public static void main(String[] a) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
        PrintStream out = new PrintStream(System.out, true, "UTF-8");
        for (String line; (line = in.readLine()) != null;) {
            boolean isCase = !line.isEmpty() && !line.startsWith("#");
            out.println(isCase ? verdict(line.split("\t")) + "\t" + line : line);
        }
    }

    static String verdict(String[] fields) {
        Expression expression;
        try {
            expression = FilterFactory.INSTANCE.get("SQL92").compile(plain(fields[0]));
        } catch (Exception refused) {
            return "refused";
        }
        StringBuilder stored = new StringBuilder();
        for (int i = 1; i < fields.length; i++) {
            stored.append(plain(fields[i]).replaceFirst("=", "\u0001")).append('\u0002');
        }
        Map<String, String> properties = MessageDecoder.string2messageProperties(stored.toString());
        try {
            return Boolean.TRUE.equals(expression.evaluate(new Message(properties))) ? "yes" : "no";
        } catch (Throwable failed) { // as the broker does
            return "no";
        }
    }

    static String plain(String field) {
        return field.replace('\u240a', '\n').replace('\u2409', '\t');
    }

    static class Message implements EvaluationContext {
        final Map<String, String> properties;

        Message(Map<String, String> properties) {
            this.properties = properties;
        }

        @Override public Object get(String name) {
            return properties.get(name);
        }

        @Override public Map<String, Object> keyValues() {
            throw new UnsupportedOperationException();
        }
    }
}
