package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URLEncoder;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.stream.Collectors;

/**
 * Calls a Hutong node (docs/reference/http-api.md). It is safe for concurrent use.
 *
 * <p>An error response throws ProblemException. Any IOException means "unknown", never "invalid". Every call may be repeated with the
 * same arguments. While the node responds with busy, a push waits for Retry-After and tries up to 15 times, about a minute.
 */
public final class HutongClient {
    private static final int CONNECT_MILLIS = 5_000;
    private static final int READ_MILLIS = 35_000; // the node responds within 30 s
    private static final int MAX_RESPONSE = 32 << 20;
    private static final int BUSY_ATTEMPTS = 15;
    private static final int MAX_PAUSE_SECONDS = 10;

    private final String base;
    private final String token;

    /** The address has the form https://host:port. The token may be null for verify and status. */
    public HutongClient(String address, String token) {
        if (!address.matches("https?://[^?#]+")) {
            throw new IllegalArgumentException("want an address such as https://host:port");
        }
        this.base = address.replaceAll("/+$", "");
        this.token = token == null ? null : token.trim();
    }

    /** Verifies the text of a code, or an SD-JWT. 核验证照 */
    public Verdict verify(String credential) throws IOException {
        return verify(credential.getBytes(UTF_8));
    }

    /** Verifies a file, or an image of a code. */
    public Verdict verify(byte[] credential) throws IOException {
        return verify(credential, Collections.emptyMap());
    }

    /** Verifies with parameters such as validAt, disclose, nonce and audience. */
    public Verdict verify(byte[] credential, Map<String, String> parameters) throws IOException {
        return new Verdict(post(open("/v1/verify" + query(parameters)), "application/octet-stream", credential, "result"));
    }

    /** Returns standing and statuses, which has one entry per authority. An empty list does not prove validity. 查询状态 */
    public Json status(String province, String handle) throws IOException {
        return postJson(open("/v1/credentials/status"), Json.map("province", province, "handle", handle), "statuses");
    }

    /** Returns the same for a 证照标识. It needs the token of an authority or an operator. */
    public Json statusByIdentifier(String province, String identifier) throws IOException {
        return postJson(open("/v1/credentials/status"), Json.map("province", province, "identifier", identifier), "statuses");
    }

    /**
     * Pushes events for the cluster to sign, and returns the receipt once they are durable. 提交状态变更
     *
     * @param key 1 to 64 visible ASCII characters; requests with the same key count once within 24 hours
     */
    public Json push(String authority, String key, List<StatusEvent> events) throws IOException {
        if (!key.matches("[!-~]{1,64}")) {
            throw new IllegalArgumentException("key: want 1 to 64 visible ASCII characters");
        }
        List<Object> encoded = events.stream().map(StatusEvent::json).collect(Collectors.toList());
        return pushWhileBusy("application/json", key, Json.write(Json.map("authority", authority, "events", encoded)).getBytes(UTF_8));
    }

    /** Pushes a batch from BatchSigner, and returns the receipt once it is durable. */
    public Json push(byte[] signedBatch) throws IOException {
        return pushWhileBusy("application/cose", null, signedBatch);
    }

    /** Returns the changes after a cursor, which is null at first. The node waits 0 to 30 seconds for a change. 订阅状态变更 */
    public FeedPage feed(String province, String after, int waitSeconds) throws IOException {
        HttpURLConnection c = open("/v1/feed/" + escape(province) + query(Json.map("after", after, "wait", waitSeconds)));
        c.setReadTimeout(READ_MILLIS + 1000 * waitSeconds);
        return new FeedPage(response(c, "next"));
    }

    private Json pushWhileBusy(String type, String key, byte[] body) throws IOException {
        for (int attempt = 1; ; attempt++) {
            HttpURLConnection c = open("/v1/status-batches");
            if (key != null) {
                c.setRequestProperty("Idempotency-Key", key);
            }
            try {
                return post(c, type, body, "position");
            } catch (ProblemException problem) {
                if (!"busy".equals(problem.code) || attempt == BUSY_ATTEMPTS) {
                    throw problem;
                }
            }
            int seconds = Math.max(0, Math.min(c.getHeaderFieldInt("Retry-After", 1), MAX_PAUSE_SECONDS));
            try {
                Thread.sleep((long) (seconds * (1000 + 500 * Math.random())));
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("interrupted while the node was busy");
            }
        }
    }

    private HttpURLConnection open(String path) throws IOException {
        HttpURLConnection c = (HttpURLConnection) URI.create(base + path).toURL().openConnection();
        c.setConnectTimeout(CONNECT_MILLIS);
        c.setReadTimeout(READ_MILLIS);
        c.setInstanceFollowRedirects(false); // a redirect could send the token elsewhere
        c.setRequestProperty("Accept", "application/json");
        if (token != null) {
            c.setRequestProperty("Authorization", "Bearer " + token);
        }
        return c;
    }

    private static Json postJson(HttpURLConnection c, Object body, String required) throws IOException {
        return post(c, "application/json", Json.write(body).getBytes(UTF_8), required);
    }

    private static Json post(HttpURLConnection c, String type, byte[] body, String required) throws IOException {
        c.setDoOutput(true);
        c.setRequestProperty("Content-Type", type);
        try (OutputStream out = c.getOutputStream()) {
            out.write(body);
        }
        return response(c, required);
    }

    /** Demands a member, because gateways report their own errors with status 200. */
    private static Json response(HttpURLConnection c, String required) throws IOException {
        int status = c.getResponseCode();
        Json json;
        try (InputStream in = status < 400 ? c.getInputStream() : c.getErrorStream()) {
            json = Json.parse(in == null ? "" : new String(readAll(in), UTF_8));
        } catch (IllegalArgumentException notJson) {
            json = new Json(Json.map());
        }
        if (status != HttpURLConnection.HTTP_OK) {
            throw new ProblemException(status, json);
        }
        if (!json.members.containsKey(required)) {
            throw new IOException("the response is truncated or not from a Hutong node");
        }
        return json;
    }

    static byte[] readAll(InputStream in) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        byte[] buffer = new byte[8192];
        for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
            out.write(buffer, 0, n);
            if (out.size() > MAX_RESPONSE) {
                throw new IOException("the response has more than " + MAX_RESPONSE + " bytes");
            }
        }
        return out.toByteArray();
    }

    private static String query(Map<?, ?> parameters) throws IOException {
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        for (Map.Entry<?, ?> p : parameters.entrySet()) {
            query.add(escape(p.getKey()) + "=" + escape(p.getValue()));
        }
        return query.toString();
    }

    private static String escape(Object value) throws IOException {
        return URLEncoder.encode(value.toString(), "UTF-8");
    }
}
