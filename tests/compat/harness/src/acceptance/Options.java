package acceptance;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The command line: options with at most one value each. */
final class Options {
    private final Map<String, String> values = new HashMap<>();

    Options(String[] a) {
        for (int i = 0; i < a.length; i++) {
            values.put(a[i], i + 1 < a.length && !a[i + 1].startsWith("--") ? a[++i] : "");
        }
    }

    boolean has(String name) {
        return values.containsKey(name);
    }

    String get(String name, String otherwise) {
        return values.getOrDefault(name, otherwise);
    }

    /** Returns a comma-separated value, which is empty if the option is absent. */
    List<String> list(String name) {
        return has(name) ? List.of(values.get(name).split(",", -1)) : List.of();
    }

    /** Returns the mode of the stub in a self-test, or null against a real cluster. */
    String stub() {
        return values.get("--self-test");
    }
}
