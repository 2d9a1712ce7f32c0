package org.hutong.client;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

/** A read-only JSON object from a node. The node's /v1/openapi.json lists the members. */
public class Json {
    final Map<?, ?> members;

    Json(Map<?, ?> members) {
        this.members = members;
    }

    /** Parses an object of a node's response, or throws IllegalArgumentException. */
    public static Json parse(String text) {
        return new Json(new JsonParser(text).parseDocument());
    }

    /** Returns a string member, or null if it is absent. */
    public final String text(String name) {
        return (String) members.get(name);
    }

    /** Returns a number member, or null if it is absent. */
    public final Long number(String name) {
        return (Long) members.get(name);
    }

    /** Reports whether a member is true. */
    public final boolean flag(String name) {
        return Boolean.TRUE.equals(members.get(name));
    }

    /** Returns an object member, or null if it is absent. */
    public final Json object(String name) {
        return members.containsKey(name) ? new Json((Map<?, ?>) members.get(name)) : null;
    }

    /** Returns a list of objects, which is empty if the member is absent. */
    public final List<Json> objects(String name) {
        List<Json> items = new ArrayList<>();
        for (Object item : members.containsKey(name) ? (List<?>) members.get(name) : Collections.emptyList()) {
            items.add(new Json((Map<?, ?>) item));
        }

        return items;
    }

    @Override
    public final String toString() {
        return write(members);
    }

    /** Returns an ordered map of alternating keys and values. It omits null values. */
    static Map<Object, Object> map(Object... pairs) {
        Map<Object, Object> map = new LinkedHashMap<>();
        for (int i = 0; i < pairs.length; i += 2) {
            if (pairs[i + 1] != null) {
                map.put(pairs[i], pairs[i + 1]);
            }
        }

        return map;
    }

    static String write(Object value) {
        if (value instanceof Map) {
            StringJoiner out = new StringJoiner(",", "{", "}");
            ((Map<?, ?>) value).forEach((k, v) -> out.add(write(k) + ":" + write(v)));
            return out.toString();
        }

        if (value instanceof List) {
            StringJoiner out = new StringJoiner(",", "[", "]");
            ((List<?>) value).forEach(v -> out.add(write(v)));
            return out.toString();
        }

        if (value instanceof Number || value instanceof Boolean) {
            return value.toString();
        }

        StringBuilder out = new StringBuilder("\"");
        for (char c : value.toString().toCharArray()) {
            if (c < ' ' || c == '"' || c == '\\') {
                out.append(String.format("\\u%04x", (int) c));
            } else {
                out.append(c);
            }
        }

        return out.append('"').toString();
    }
}
