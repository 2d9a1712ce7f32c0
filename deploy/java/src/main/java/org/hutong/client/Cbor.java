package org.hutong.client;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/**
 * Writes deterministic CBOR (RFC 8949, section 4.2.1). The caller supplies map keys in ascending
 * order.
 */
final class Cbor {
    private final ByteArrayOutputStream out = new ByteArrayOutputStream();

    static byte[] encode(Object value) {
        return new Cbor().write(value).out.toByteArray();
    }

    static byte[] encodeTagged(int tag, Object value) {
        return new Cbor().writeHead(6, tag).write(value).out.toByteArray();
    }

    private Cbor write(Object value) {
        if (value instanceof Number) {
            long n = ((Number) value).longValue();
            writeHead(n < 0 ? 1 : 0, n < 0 ? ~n : n);
        } else if (value instanceof byte[]) {
            writeBytes(2, (byte[]) value);
        } else if (value instanceof String) {
            writeBytes(3, ((String) value).getBytes(StandardCharsets.UTF_8));
        } else if (value instanceof List) {
            writeHead(4, ((List<?>) value).size());
            ((List<?>) value).forEach(this::write);
        } else if (value instanceof Map) {
            writeHead(5, ((Map<?, ?>) value).size());
            ((Map<?, ?>) value).forEach((k, v) -> write(k).write(v));
        } else {
            writeHead(7, (Boolean) value ? 21 : 20);
        }

        return this;
    }

    private void writeBytes(int major, byte[] content) {
        writeHead(major, content.length).out.write(content, 0, content.length);
    }

    private Cbor writeHead(int major, long n) {
        int size = n < 24 ? 0 : n < 1 << 8 ? 1 : n < 1 << 16 ? 2 : n < 1L << 32 ? 4 : 8;
        out.write(major << 5 | (size == 0 ? (int) n : 24 + Integer.numberOfTrailingZeros(size)));
        while (size-- > 0) {
            out.write((int) (n >> 8 * size));
        }

        return this;
    }
}
