import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.zip.Adler32;

/** Encodings: CBOR (docs/spec.md), and the zlib and base45 of a QR code (docs/formats/qrcode.md). */
final class Bytes {
    private static final String BASE45 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:";

    private Bytes() {}

    static byte[] join(byte[]... parts) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (byte[] part : parts) {
            out.writeBytes(part);
        }

        return out.toByteArray();
    }

    /** Returns the lowest `count` bytes of a number in big-endian order. */
    static byte[] bigEndian(long value, int count) {
        byte[] bytes = new byte[count];
        for (int i = count - 1; i >= 0; i--, value >>>= 8) {
            bytes[i] = (byte) value;
        }

        return bytes;
    }

    /**
     * Core deterministic encoding (RFC 8949 section 4.2.1) of Long, Boolean, byte[], String, List
     * and Map.
     */
    static byte[] cbor(Object value) {
        if (value instanceof Boolean b) {
            return new byte[] {(byte) (b ? 0xf5 : 0xf4)};
        } else if (value instanceof Long n) {
            return n >= 0 ? head(0, n) : head(1, -1 - n);
        } else if (value instanceof byte[] bytes) {
            return join(head(2, bytes.length), bytes);
        } else if (value instanceof String text) {
            byte[] bytes = text.getBytes(java.nio.charset.StandardCharsets.UTF_8);
            return join(head(3, bytes.length), bytes);
        } else if (value instanceof List<?> list) {
            return join(head(4, list.size()), join(list.stream().map(Bytes::cbor).toArray(byte[][]::new)));
        } else if (value instanceof Map<?, ?> map) {
            Map<byte[], byte[]> sorted = new TreeMap<>(Arrays::compareUnsigned);
            map.forEach((key, member) -> sorted.put(cbor(key), cbor(member)));
            byte[] out = head(5, map.size());
            for (Map.Entry<byte[], byte[]> entry : sorted.entrySet()) {
                out = join(out, entry.getKey(), entry.getValue());
            }

            return out;
        }

        throw new IllegalArgumentException("unsupported type for CBOR encoding: " + value.getClass());
    }

    /** Encodes the head of a CBOR item: its major type and its value, length or tag. */
    static byte[] head(int major, long n) {
        if (n < 24) {
            return new byte[] {(byte) (major << 5 | n)};
        }

        int size = n < 1L << 8 ? 0 : n < 1L << 16 ? 1 : n < 1L << 32 ? 2 : 3;
        return join(new byte[] {(byte) (major << 5 | 24 + size)}, bigEndian(n, 1 << size));
    }

    /** Wraps data in a zlib stream with a single uncompressed block, as HT1 issuers do. */
    static byte[] zlibStored(byte[] data) {
        Adler32 checksum = new Adler32();
        checksum.update(data);
        int n = data.length;
        byte[] lengths = {(byte) n, (byte) (n >> 8), (byte) ~n, (byte) (~n >> 8)};
        return join(new byte[] {0x78, 1, 1}, lengths, data, bigEndian(checksum.getValue(), 4));
    }

    /** Encodes data in base45 (RFC 9285). */
    static String base45(byte[] data) {
        StringBuilder text = new StringBuilder();
        for (int i = 0; i < data.length; i += 2) {
            int count = Math.min(2, data.length - i);
            int n = new BigInteger(1, Arrays.copyOfRange(data, i, i + count)).intValue();
            for (int j = 0; j <= count; j++, n /= 45) {
                text.append(BASE45.charAt(n % 45));
            }
        }

        return text.toString();
    }
}
