package org.hutong.client;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * Parses a node's response. Duplicate member names are rejected, and errors never quote the input.
 * Nulls are omitted, as are numbers other than unsigned integers of up to 16 digits, because they
 * can occur only in members added by a later release.
 */
final class JsonParser {
    private static final int MAX_DEPTH = 32;
    private static final Object OMITTED = new Object();
    private static final Pattern NUMBER = Pattern.compile("-?(0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");
    private static final Pattern UNSIGNED_INTEGER = Pattern.compile("[0-9]{1,16}");
    private final String text;
    private int offset;

    JsonParser(String text) {
        this.text = text;
    }

    Map<String, Object> parseDocument() {
        require(consume("{"));
        Map<String, Object> members = parseObject(1);
        skipSpace();
        require(offset == text.length());
        return members;
    }

    private Object parseValue(int depth) {
        require(depth <= MAX_DEPTH);
        if (consume("{")) {
            return parseObject(depth + 1);
        } else if (consume("[")) {
            return parseArray(depth + 1);
        } else if (consume("\"")) {
            return parseString();
        } else if (consume("true")) {
            return true;
        } else if (consume("false")) {
            return false;
        } else if (consume("null")) {
            return OMITTED;
        }

        int start = offset;
        skip("0123456789+-.eE");
        String number = text.substring(start, offset);
        require(NUMBER.matcher(number).matches());
        return UNSIGNED_INTEGER.matcher(number).matches() ? Long.valueOf(number) : OMITTED;
    }

    private Map<String, Object> parseObject(int depth) {
        Map<String, Object> members = new LinkedHashMap<>();
        while (!consume("}")) {
            require((members.isEmpty() || consume(",")) && consume("\""));
            String name = parseString();
            require(consume(":") && members.put(name, parseValue(depth)) == null);
        }

        members.values().removeIf(value -> value == OMITTED);
        return members;
    }

    private List<Object> parseArray(int depth) {
        List<Object> items = new ArrayList<>();
        while (!consume("]")) {
            require(items.isEmpty() || consume(","));
            items.add(parseValue(depth));
        }

        items.removeIf(item -> item == OMITTED);
        return items;
    }

    private String parseString() {
        StringBuilder out = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            require(c >= ' ');
            out.append(c == '\\' ? parseEscape() : c);
        }

        return out.toString();
    }

    private char parseEscape() {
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
        require(offset < text.length());
        return text.charAt(offset++);
    }

    private boolean consume(String token) {
        skipSpace();
        boolean found = text.startsWith(token, offset);
        offset += found ? token.length() : 0;
        return found;
    }

    private void skipSpace() {
        skip(" \t\r\n");
    }

    private void skip(String characters) {
        while (offset < text.length() && characters.indexOf(text.charAt(offset)) >= 0) {
            offset++;
        }
    }

    private void require(boolean condition) {
        if (!condition) {
            throw new IllegalArgumentException("malformed JSON at character " + offset);
        }
    }
}
