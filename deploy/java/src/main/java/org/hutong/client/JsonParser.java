package org.hutong.client;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * Parses a node's response. It refuses repeated names, and errors omit the text. It leaves out null
 * and all numbers but whole ones from 0 with up to 16 digits: only a member that a later release
 * has added can have them.
 */
final class JsonParser {
    private static final int MAX_DEPTH = 32;
    private static final Object LEFT_OUT = new Object();
    private static final Pattern NUMBER = Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");
    private static final Pattern WHOLE = Pattern.compile("[0-9]{1,16}");
    private final String text;
    private int at;

    JsonParser(String text) {
        this.text = text;
    }

    Map<String, Object> document() {
        require(take("{"));
        Map<String, Object> members = object(1);
        skipSpace();
        require(at == text.length());
        return members;
    }

    private Object value(int depth) {
        require(depth <= MAX_DEPTH);
        if (take("{")) {
            return object(depth + 1);
        } else if (take("[")) {
            return list(depth + 1);
        } else if (take("\"")) {
            return string();
        } else if (take("true")) {
            return true;
        } else if (take("false")) {
            return false;
        } else if (take("null")) {
            return LEFT_OUT;
        }

        int start = at;
        skip("0123456789+-.eE");
        String number = text.substring(start, at);
        require(NUMBER.matcher(number).matches());
        return WHOLE.matcher(number).matches() ? Long.valueOf(number) : LEFT_OUT;
    }

    private Map<String, Object> object(int depth) {
        Map<String, Object> members = new LinkedHashMap<>();
        while (!take("}")) {
            require((members.isEmpty() || take(",")) && take("\""));
            String name = string();
            require(take(":") && members.put(name, value(depth)) == null);
        }

        members.values().removeIf(value -> value == LEFT_OUT);
        return members;
    }

    private List<Object> list(int depth) {
        List<Object> items = new ArrayList<>();
        while (!take("]")) {
            require(items.isEmpty() || take(","));
            items.add(value(depth));
        }

        items.removeIf(item -> item == LEFT_OUT);
        return items;
    }

    private String string() {
        StringBuilder out = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            require(c >= ' ');
            out.append(c == '\\' ? escaped() : c);
        }

        return out.toString();
    }

    private char escaped() {
        char c = next();
        if (c == 'u') {
            String digits = new String(new char[] {next(), next(), next(), next()});
            require(digits.matches("[0-9a-fA-F]{4}"));
            return (char) Integer.parseInt(digits, 16);
        }

        int i = "\"\\/bfnrt".indexOf(c);
        require(i >= 0);
        return "\"\\/\b\f\n\r\t".charAt(i);
    }

    private char next() {
        require(at < text.length());
        return text.charAt(at++);
    }

    private boolean take(String token) {
        skipSpace();
        boolean found = text.startsWith(token, at);
        at += found ? token.length() : 0;
        return found;
    }

    private void skipSpace() {
        skip(" \t\r\n");
    }

    private void skip(String characters) {
        while (at < text.length() && characters.indexOf(text.charAt(at)) >= 0) {
            at++;
        }
    }

    private void require(boolean condition) {
        if (!condition) {
            throw new IllegalArgumentException("malformed JSON at character " + at);
        }
    }
}
