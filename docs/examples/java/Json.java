import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Reads JSON as strictly as docs/spec.md requires: into Map, List, String, Long and Boolean. */
final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    static Object parse(String text) {
        Json reader = new Json(text);
        Object value = reader.value(0);
        if (reader.next() != '\0') {
            throw reader.fault("text after the value");
        }

        return value;
    }

    private IllegalArgumentException fault(String what) {
        return new IllegalArgumentException("JSON, character " + at + ": " + what);
    }

    /** The next character that is not white space, or zero at the end. */
    private char next() {
        while (at < text.length() && " \t\r\n".indexOf(text.charAt(at)) >= 0) {
            at++;
        }

        return at < text.length() ? text.charAt(at) : '\0';
    }

    private boolean take(char wanted) {
        boolean there = next() == wanted;
        at += there ? 1 : 0;
        return there;
    }

    private void need(char wanted) {
        if (!take(wanted)) {
            throw fault("want " + wanted);
        }
    }

    private Object value(int depth) {
        if (depth > 32) {
            throw fault("nested too deeply");
        }

        char first = next();
        if (first == '"') {
            return string();
        } else if (take('[')) {
            List<Object> list = new ArrayList<>();
            while (!take(']')) {
                if (!list.isEmpty()) {
                    need(',');
                }

                list.add(value(depth + 1));
            }

            return list;
        } else if (take('{')) {
            Map<String, Object> object = new LinkedHashMap<>();
            while (!take('}')) {
                if (!object.isEmpty()) {
                    need(',');
                }

                next();
                String name = string();
                need(':');
                if (object.put(name, value(depth + 1)) != null) {
                    throw fault(name + " appears twice");
                }
            }

            return object;
        }

        for (Boolean word : new Boolean[] {true, false}) {
            if (text.startsWith(word.toString(), at)) {
                at += word.toString().length();
                return word;
            }
        }

        int start = at;
        while (at < text.length() && Character.digit(text.charAt(at), 10) >= 0 && text.charAt(at) < 128) {
            at++;
        }

        String digits = text.substring(start, at);
        if (!digits.matches("0|[1-9][0-9]{0,15}") || Long.parseLong(digits) >= 1L << 53) {
            throw fault("unexpected value");
        }

        return Long.parseLong(digits);
    }

    private String string() {
        StringBuilder all = new StringBuilder();
        for (at++; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c == '"') {
                at++;
                return all.toString();
            } else if (c < ' ') {
                break;
            } else if (c != '\\') {
                all.append(c);
            } else if (text.startsWith("u", ++at)) {
                all.append((char) Integer.parseInt(text, at + 1, at + 5, 16));
                at += 4;
            } else {
                int which = "\"\\/bfnrt".indexOf(text.charAt(at));
                if (which < 0) {
                    break;
                }

                all.append("\"\\/\b\f\n\r\t".charAt(which));
            }
        }

        throw fault("truncated or invalid string");
    }
}
