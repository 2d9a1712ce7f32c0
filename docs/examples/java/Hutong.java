import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.math.BigInteger;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;

/**
 * An issuing authority and a verifier, written from docs/formats with Java's standard library and
 * BouncyCastle.
 *
 * <p>The file authority.properties holds private keys in clear text. In production, keep them in a
 * cryptographic module.
 */
final class Hutong {
    static final String USAGE = """
        Hutong request PROVINCE AUTHORITY ID NAME   creates keys in authority.properties and prints an enrolment request
        Hutong issue TYPE NAME=VALUE...             prints a credential as the text of a QR code, followed by its handle
        Hutong list NODE HANDLE                     lists a credential, which makes it valid, using the access token in HUTONG_TOKEN
        Hutong revoke NODE HANDLE                   revokes a credential, using the same token
        Hutong check NODE DIGEST                    checks the lists and heads that a node serves, starting from the digest of the national list
        """;
    static final long VALID = 1;
    static final long REVOKED = 7;
    /** 1970-01-02, the effective time of a listing. With a later time, the event would lift a suspension. */
    static final long LISTING_TIME = 86400;
    static final String MEDIA_PREFIX = "application/vnd.hutong.";
    static final Path STATE_FILE = Path.of("authority.properties");
    static final HexFormat HEX = HexFormat.of();

    public static void main(String[] args) throws Exception {
        String command = args.length == 0 ? "" : args[0];
        switch (command) {
            case "request" -> request(args[1], args[2], args[3], args[4]);
            case "issue" -> issue(args[1], Arrays.asList(args).subList(2, args.length));
            case "list" -> sendStatus(args[1], HEX.parseHex(args[2]), VALID, LISTING_TIME);
            case "revoke" -> sendStatus(args[1], HEX.parseHex(args[2]), REVOKED, Instant.now().getEpochSecond());
            case "check" -> check(args[1], args[2]);
            default -> {
                System.err.print(USAGE);
                System.exit(3);
            }
        }
    }

    // The authority.

    static void request(String province, String authority, String id, String name) throws IOException {
        Properties state = new Properties();
        BigInteger credentialKey = Sm2.newKey();
        BigInteger statusKey = Sm2.newKey();
        state.putAll(Map.of(
            "province", province,
            "authority", authority,
            "id", id,
            "batches", "0",
            "credentialKey", credentialKey.toString(16),
            "statusKey", statusKey.toString(16)));
        save(state);
        // Codes and ids need no JSON escaping. This example assumes that the name contains no quotes.
        byte[] payload = """
            {"formatVersion":3,"province":"%s","authority":"%s","name":"%s","id":"%s","credentialKey":"%s","statusKey":"%s"}"""
            .formatted(
                province,
                authority,
                name,
                id,
                base64(Sm2.publicKey(credentialKey)),
                base64(Sm2.publicKey(statusKey)))
            .getBytes(StandardCharsets.UTF_8);
        String mediaType = MEDIA_PREFIX + "issuer-request+json";
        List<String> signatures = new ArrayList<>();
        for (BigInteger key : List.of(credentialKey, statusKey)) {
            signatures.add("{\"keyid\":\"%s\",\"sig\":\"%s\"}".formatted(
                HEX.formatHex(Sm2.sm3(Sm2.publicKey(key))),
                base64(Sm2.sign(key, signedText(mediaType, payload), Sm2.DER))));
        }

        System.out.printf(
            "{\"payloadType\":\"%s\",\"payload\":\"%s\",\"signatures\":[%s]}%n",
            mediaType,
            base64(payload),
            String.join(",", signatures));
    }

    static void issue(String type, List<String> claims) throws IOException {
        Properties state = load();
        long now = Instant.now().getEpochSecond();
        byte[] handle = new byte[16];
        new SecureRandom().nextBytes(handle);
        List<Object> fields = new ArrayList<>();
        for (String claim : claims) {
            fields.add(List.of(claim.split("=", 2)));
        }

        byte[] payload = Bytes.cbor(Map.of(
            1L, state.getProperty("province"),
            4L, now + 365 * 86400,
            6L, now,
            -70001L, List.of(1L, 0L, state.getProperty("id"), type, state.getProperty("authority"), handle, fields)));
        byte[] token = signCose(key(state, "credentialKey"), MEDIA_PREFIX + "qr+cwt", payload, 8);
        System.out.println("HT1:" + Bytes.base45(Bytes.zlibStored(token)));
        System.out.println(HEX.formatHex(handle));
    }

    static void sendStatus(String node, byte[] handle, long status, long effective)
            throws IOException, InterruptedException {
        Properties state = load();
        sendPendingBatch(node, state);
        long now = Instant.now().getEpochSecond();
        byte[] subject = Sm2.sm3("hutong/handle/v1\0".getBytes(StandardCharsets.US_ASCII), handle);
        byte[] batch = Bytes.cbor(Map.of(
            1L, 1L,
            2L, state.getProperty("province"),
            3L, state.getProperty("authority"),
            4L, Long.parseLong(state.getProperty("batches")) + 1,
            5L, now,
            6L, false,
            7L, List.of(Map.of(1L, 1L, 2L, subject, 3L, status, 4L, effective))));
        state.setProperty(
            "unconfirmed", base64(signCose(key(state, "statusKey"), MEDIA_PREFIX + "status-batch+cbor", batch, 32)));
        save(state);
        sendPendingBatch(node, state);
    }

    /**
     * Sends the pending batch, if any. It stays on disk until a receipt arrives, because a retry
     * must send the same bytes.
     */
    static void sendPendingBatch(String node, Properties state) throws IOException, InterruptedException {
        if (!state.containsKey("unconfirmed")) {
            return;
        }

        Map<?, ?> receipt = (Map<?, ?>) execute(
            HttpRequest.newBuilder(URI.create(node + "/v1/status-batches"))
                .header("Content-Type", "application/cose")
                .header("Authorization", "Bearer " + System.getenv("HUTONG_TOKEN"))
                .POST(HttpRequest.BodyPublishers.ofByteArray(decodeBase64(state.getProperty("unconfirmed")))));
        state.remove("unconfirmed");
        state.setProperty("batches", receipt.get("number").toString());
        save(state);
        System.out.printf("batch %s is at position %s%n", receipt.get("number"), receipt.get("position"));
    }

    /**
     * Returns a COSE_Sign1 message signed with SM2 and SM3. The media type is included both in the
     * protected header and as external_aad.
     */
    static byte[] signCose(BigInteger key, String mediaType, byte[] payload, int idBytes) {
        byte[] id = Arrays.copyOf(Sm2.sm3(Sm2.publicKey(key)), idBytes);
        byte[] head = Bytes.cbor(Map.of(1L, -70001L, 4L, id, 16L, mediaType));
        byte[] signed = Bytes.cbor(List.of("Signature1", head, mediaType.getBytes(StandardCharsets.US_ASCII), payload));
        return Bytes.join(
            Bytes.head(6, 18), Bytes.cbor(List.of(head, Map.of(), payload, Sm2.sign(key, signed, Sm2.RAW))));
    }

    static BigInteger key(Properties state, String name) {
        return new BigInteger(state.getProperty(name), 16);
    }

    static Properties load() throws IOException {
        Properties state = new Properties();
        try (InputStream in = Files.newInputStream(STATE_FILE)) {
            state.load(in);
        }

        return state;
    }

    static void save(Properties state) throws IOException {
        Path tempFile = Files.createTempFile(
            Path.of("."),
            "authority",
            "",
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        try (OutputStream out = Files.newOutputStream(tempFile)) {
            state.store(out, null);
        }

        Files.move(tempFile, STATE_FILE, StandardCopyOption.ATOMIC_MOVE);
    }

    // The verifier.

    static void check(String node, String pinnedDigest) throws IOException, InterruptedException {
        Envelope list = new Envelope((Map<?, ?>) get(node + "/v1/national-list"));
        if (!list.digest().equals(pinnedDigest)) {
            throw new IllegalStateException(
                "national list digest mismatch: got " + list.digest() + ", want " + pinnedDigest);
        }

        Map<?, ?> national = list.value();
        list.verify(MEDIA_PREFIX + "national-list+json", national.get("keys"), (Long) national.get("threshold"));
        checkNotExpired("national list", national);
        System.out.printf("national list %s: good%n", national.get("sequence"));
        Map<Object, Map<?, ?>> provinces = new HashMap<>();
        for (Object province : (List<?>) national.get("provinces")) {
            provinces.put(((Map<?, ?>) province).get("code"), (Map<?, ?>) province);
        }

        for (Object headEntry : (List<?>) get(node + "/v1/heads")) {
            Map<?, ?> province = provinces.get(((Map<?, ?>) headEntry).get("province"));
            Object code = province.get("code");
            Envelope signedHead = new Envelope((Map<?, ?>) ((Map<?, ?>) headEntry).get("envelope"));
            signedHead.verify(MEDIA_PREFIX + "head+json", province.get("headKeys"), 1);
            Envelope signedList = new Envelope((Map<?, ?>) get(node + "/v1/trust-lists/" + code));
            signedList.verify(
                MEDIA_PREFIX + "trust-list+json", province.get("listKeys"), (Long) province.get("listThreshold"));
            Map<?, ?> head = signedHead.value();
            Map<?, ?> trustList = signedList.value();
            for (Map<?, ?> statement : List.of(head, trustList)) {
                if (!code.equals(statement.get("province")) || !province.get("epoch").equals(statement.get("epoch"))) {
                    throw new IllegalStateException(code + ": province or epoch mismatch in the head or trust list");
                }
            }

            if (!signedList.digest().equals(((Map<?, ?>) head.get("trustList")).get("digest"))) {
                throw new IllegalStateException(code + ": the trust list does not match the digest in the head");
            }

            checkNotExpired(code, trustList);
            System.out.printf(
                "%s: trust list %s with %d anchors, %s batches in the log: good%n",
                code,
                trustList.get("version"),
                ((List<?>) trustList.get("anchors")).size(),
                ((Map<?, ?>) head.get("log")).get("size"));
        }
    }

    static void checkNotExpired(Object what, Map<?, ?> statement) {
        if (Instant.parse((String) statement.get("nextUpdate")).isBefore(Instant.now())) {
            throw new IllegalStateException(what + ": expired at " + statement.get("nextUpdate"));
        }
    }

    /** A signed statement: docs/spec.md. */
    record Envelope(Map<?, ?> members) {
        byte[] payload() {
            return decodeBase64((String) members.get("payload"));
        }

        Map<?, ?> value() {
            return (Map<?, ?>) Json.parse(new String(payload(), StandardCharsets.UTF_8));
        }

        String digest() {
            return HEX.formatHex(Sm2.sm3(payload()));
        }

        /**
         * Throws an exception unless the envelope has the given media type and is signed by at
         * least `threshold` of the keys.
         */
        void verify(String mediaType, Object keys, long threshold) {
            Map<String, byte[]> keysById = new HashMap<>();
            for (Object key : (List<?>) keys) {
                byte[] bytes = decodeBase64((String) ((Map<?, ?>) key).get("key"));
                keysById.put(HEX.formatHex(Sm2.sm3(bytes)), bytes);
            }

            Set<Object> validSigners = new HashSet<>();
            for (Object entry : (List<?>) members.get("signatures")) {
                Map<?, ?> signature = (Map<?, ?>) entry;
                byte[] key = keysById.get(signature.get("keyid"));
                if (key != null
                    && Sm2.verify(
                        key, signedText(mediaType, payload()), decodeBase64((String) signature.get("sig")), Sm2.DER)) {
                    validSigners.add(signature.get("keyid"));
                }
            }

            if (!mediaType.equals(members.get("payloadType")) || threshold < 1 || threshold > keysById.size()
                || validSigners.size() < threshold) {
                throw new IllegalStateException("cannot verify %s: %d valid signatures, %d required"
                    .formatted(mediaType, validSigners.size(), threshold));
            }
        }
    }

    /** Returns the bytes that an envelope signature covers (DSSE's PAE). */
    static byte[] signedText(String mediaType, byte[] payload) {
        return Bytes.join(
            "DSSEv1 %d %s %d "
                .formatted(mediaType.length(), mediaType, payload.length)
                .getBytes(StandardCharsets.US_ASCII),
            payload);
    }

    static Object get(String url) throws IOException, InterruptedException {
        return execute(HttpRequest.newBuilder(URI.create(url)));
    }

    static Object execute(HttpRequest.Builder request) throws IOException, InterruptedException {
        HttpResponse<String> response =
            HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException(response.statusCode() + " " + response.body());
        }

        return Json.parse(response.body());
    }

    static String base64(byte[] data) {
        return Base64.getEncoder().encodeToString(data);
    }

    /** Decodes base64 and requires the canonical encoding. */
    static byte[] decodeBase64(String text) {
        byte[] data = Base64.getDecoder().decode(text);
        if (!base64(data).equals(text)) {
            throw new IllegalArgumentException("non-canonical base64 encoding");
        }

        return data;
    }
}
