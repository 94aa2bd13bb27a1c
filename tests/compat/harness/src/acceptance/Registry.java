package acceptance;

import java.util.ArrayList;
import java.util.List;

/** The checks of a suite, in running order. */
final class Registry {
    interface Body {
        void run(Env e) throws Exception;
    }

    static final class Check {
        final String group;
        final String name;
        final Body body;
        boolean alone;
        boolean once;

        private Check(String group, String name, Body body) {
            this.group = group;
            this.name = name;
            this.body = body;
        }

        /** Runs the check by itself, after the others of its group, because it disturbs them or they disturb it. */
        Check alone() {
            alone = true;
            return this;
        }

        /** Runs the check only with the suite's own client version, because it uses the administration tools. */
        Check once() {
            once = true;
            return this;
        }

        String id() {
            return group.isEmpty() ? name : group + "/" + name;
        }

        /** Returns whether the pattern is this check's name or id, or a prefix of its name followed by `*`. */
        boolean matches(String pattern) {
            return pattern.equals(name) || pattern.equals(id())
                || pattern.endsWith("*") && name.startsWith(pattern.substring(0, pattern.length() - 1));
        }
    }

    final List<Check> all = new ArrayList<>();

    Check add(String group, String name, Body body) {
        Check check = new Check(group, name, body);
        all.add(check);
        return check;
    }

    /** For a suite without groups. */
    Check add(String name, Body body) {
        return add("", name, body);
    }
}
