import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Reads JSON as strictly as docs/spec.md requires: into Map, List, String, Long and Boolean. */
final class Json {
    private final String text;
    private int offset;

    private Json(String text) {
        this.text = text;
    }

    static Object parse(String text) {
        Json reader = new Json(text);
        Object value = reader.parseValue(0);
        if (reader.peek() != '\0') {
            throw reader.syntaxError("unexpected text after the value");
        }

        return value;
    }

    private IllegalArgumentException syntaxError(String detail) {
        return new IllegalArgumentException("invalid JSON at character " + offset + ": " + detail);
    }

    /** Skips white space and returns the next character, or zero at the end of the text. */
    private char peek() {
        while (offset < text.length() && " \t\r\n".indexOf(text.charAt(offset)) >= 0) {
            offset++;
        }

        return offset < text.length() ? text.charAt(offset) : '\0';
    }

    private boolean consume(char expected) {
        boolean found = peek() == expected;
        offset += found ? 1 : 0;
        return found;
    }

    private void expect(char expected) {
        if (!consume(expected)) {
            throw syntaxError("expected " + expected);
        }
    }

    private Object parseValue(int depth) {
        if (depth > 32) {
            throw syntaxError("nested too deeply");
        }

        char first = peek();
        if (first == '"') {
            return parseString();
        } else if (consume('[')) {
            List<Object> list = new ArrayList<>();
            while (!consume(']')) {
                if (!list.isEmpty()) {
                    expect(',');
                }

                list.add(parseValue(depth + 1));
            }

            return list;
        } else if (consume('{')) {
            Map<String, Object> object = new LinkedHashMap<>();
            while (!consume('}')) {
                if (!object.isEmpty()) {
                    expect(',');
                }

                peek();
                String name = parseString();
                expect(':');
                if (object.put(name, parseValue(depth + 1)) != null) {
                    throw syntaxError(name + " appears twice");
                }
            }

            return object;
        }

        for (Boolean word : new Boolean[] {true, false}) {
            if (text.startsWith(word.toString(), offset)) {
                offset += word.toString().length();
                return word;
            }
        }

        int start = offset;
        while (offset < text.length() && Character.digit(text.charAt(offset), 10) >= 0 && text.charAt(offset) < 128) {
            offset++;
        }

        String digits = text.substring(start, offset);
        if (!digits.matches("0|[1-9][0-9]{0,15}") || Long.parseLong(digits) >= 1L << 53) {
            throw syntaxError("unexpected value");
        }

        return Long.parseLong(digits);
    }

    private String parseString() {
        StringBuilder out = new StringBuilder();
        for (offset++; offset < text.length(); offset++) {
            char c = text.charAt(offset);
            if (c == '"') {
                offset++;
                return out.toString();
            } else if (c < ' ') {
                break;
            } else if (c != '\\') {
                out.append(c);
            } else if (text.startsWith("u", ++offset)) {
                out.append((char) Integer.parseInt(text, offset + 1, offset + 5, 16));
                offset += 4;
            } else {
                int escapeIndex = "\"\\/bfnrt".indexOf(text.charAt(offset));
                if (escapeIndex < 0) {
                    break;
                }

                out.append("\"\\/\b\f\n\r\t".charAt(escapeIndex));
            }
        }

        throw syntaxError("truncated or invalid string");
    }
}
