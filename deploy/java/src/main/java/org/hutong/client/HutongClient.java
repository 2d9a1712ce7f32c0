package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.URLEncoder;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import org.hutong.client.Request.RetryPolicy;
import org.hutong.client.Request.Grade;

/**
 * A client for the nodes and mirrors of one province (docs/integrate/http.md). It is safe for
 * concurrent use.
 *
 * <p>Error responses are thrown as ProblemException. An IOException always means that the result is
 * unknown, never that the credential is invalid. Every call can be retried with the same arguments,
 * except verify with a purpose, because the home province may already have consumed the live code.
 * If the node is busy, push waits for Retry-After and makes up to 15 attempts, which takes about a
 * minute.
 *
 * <p>An upload has no time limit as long as it is making progress. If it stalls, the call throws an
 * IOException, or a ProblemException with the code upload-stalled.
 *
 * <p>If there are several addresses, a call goes to the nearest one that has fresh data, and fails
 * over to the next if it is safe to retry. A client that has a token then uses only nodes.
 */
public final class HutongClient implements AutoCloseable {
    /**
     * The size of the largest file that a node verifies. For a larger file, verify throws a
     * ProblemException with the code too-large without sending the file.
     */
    public static final int MAX_FILE_BYTES = 16 << 20;

    private static final int PROBE_TIMEOUT_MILLIS = 500;
    private static final int MAX_BUSY_ATTEMPTS = 15;
    private static final int MAX_PAUSE_SECONDS = 10;
    private static final List<String> OUTDATED_STANDINGS = Arrays.asList("stale", "expired", "unavailable");

    private final EndpointPool pool;
    private final String token;

    /**
     * Creates a client without opening a connection.
     *
     * @param addresses a comma-separated list of addresses of the form https://host:port, or
     *     mirror:https://host:port for a mirror
     * @param token the access token; may be null if you call only verify and status
     */
    public HutongClient(String addresses, String token) {
        this(addresses, token, null, null);
    }

    /**
     * Creates a client that prefers the nearest address. 就近访问
     *
     * @param region the caller's location, as a GB/T 2260 code such as 330100; may be null
     * @param discover a comma-separated list of the province's domains or IP ranges, or null to
     *     disable discovery. The client also uses the matching entries of the province's address
     *     list.
     */
    public HutongClient(String addresses, String token, String region, String discover) {
        this(new EndpointPool(addresses, region, discover, PROBE_TIMEOUT_MILLIS), token);
    }

    HutongClient(EndpointPool pool, String token) {
        this.pool = pool;
        this.token = token == null ? null : token.trim();
    }

    /** Verifies the text of a code. 核验证照 */
    public Verdict verify(String credential) throws IOException {
        return verify(credential.getBytes(UTF_8));
    }

    /** Verifies a file, or an image of a code. */
    public Verdict verify(byte[] credential) throws IOException {
        return verify(credential, Collections.emptyMap());
    }

    /** Verifies with parameters such as validAt and disclose. */
    public Verdict verify(byte[] credential, Map<String, String> parameters) throws IOException {
        if (credential.length > MAX_FILE_BYTES) {
            throw new ProblemException(
                413,
                new Json(Json.map("code", "too-large", "detail", "the file exceeds " + MAX_FILE_BYTES + " bytes")),
                0);
        }

        Request request =
            new Request("/v1/verify" + encodeQuery(parameters), "result").post("application/octet-stream", credential);
        if (!parameters.containsKey("purpose")) { // with a purpose, the home province may consume a live code
            request.retry = RetryPolicy.READ_ONLY;
            request.mirrorAllowed =
                !parameters.containsKey("index") && !"linearizable".equals(parameters.get("consistency"));
            request.grade = response -> new Verdict(response).grade();
        }

        return new Verdict(call(request));
    }

    /**
     * Looks up a credential's status. The response has the members "standing" and "statuses", the
     * latter with one entry per authority. An empty list does not prove validity. 查询状态
     */
    public Json status(String province, String handle) throws IOException {
        return lookUpStatus(Json.map("province", province, "handle", handle), true);
    }

    /**
     * Looks up a status by credential identifier (证照标识). This requires the token of an authority or
     * an operator.
     */
    public Json statusByIdentifier(String province, String identifier) throws IOException {
        return lookUpStatus(Json.map("province", province, "identifier", identifier), false);
    }

    /**
     * Pushes events for the cluster to sign, and returns the receipt once they are durable. 提交状态变更
     *
     * @param idempotencyKey 1 to 64 visible ASCII characters; requests with the same key are
     *     applied only once within 24 hours
     */
    public Json push(String authority, String idempotencyKey, List<StatusEvent> events) throws IOException {
        if (!idempotencyKey.matches("[!-~]{1,64}")) {
            throw new IllegalArgumentException("invalid idempotency key: must be 1 to 64 visible ASCII characters");
        }

        List<Object> encoded = events.stream().map(StatusEvent::json).collect(Collectors.toList());
        return pushWithRetry(
            "application/json",
            idempotencyKey,
            Json.write(Json.map("authority", authority, "events", encoded)).getBytes(UTF_8));
    }

    /** Pushes a batch from BatchSigner, and returns the receipt once it is durable. */
    public Json push(byte[] signedBatch) throws IOException {
        return pushWithRetry("application/cose", null, signedBatch);
    }

    /**
     * Returns the changes after the cursor. Pass null as the cursor in the first call. The node
     * waits up to waitSeconds (0 to 30) for a change. 订阅状态变更
     */
    public FeedPage feed(String province, String cursor, int waitSeconds) throws IOException {
        Request request =
            new Request(
                "/v1/feed/" + escape(province) + encodeQuery(Json.map("after", cursor, "wait", waitSeconds)), "next");
        request.retry = RetryPolicy.READ_ONLY;
        request.waitSeconds = waitSeconds;
        return new FeedPage(call(request));
    }

    /**
     * Stops the background threads used for failover and large uploads, and waits for them to exit.
     * This can take up to 5 s if a connection is being opened.
     */
    @Override
    public void close() {
        try {
            pool.workers.close();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private Json lookUpStatus(Object body, boolean mirrorAllowed) throws IOException {
        Request request = new Request("/v1/credentials/status", "statuses")
            .post("application/json", Json.write(body).getBytes(UTF_8));
        request.retry = RetryPolicy.READ_ONLY;
        request.mirrorAllowed = mirrorAllowed;
        request.grade = response -> OUTDATED_STANDINGS.contains(response.text("standing")) ? Grade.MISSING_DATA
            : response.objects("statuses").stream().allMatch(s -> "valid".equals(s.text("status"))) ? Grade.DECIDED
            : Grade.ADVERSE;
        return call(request);
    }

    private Json pushWithRetry(String contentType, String idempotencyKey, byte[] body) throws IOException {
        Request request = new Request("/v1/status-batches", "position").post(contentType, body);
        request.retry = RetryPolicy.IDEMPOTENT; // the node detects duplicates by key or by content
        request.idempotencyKey = idempotencyKey;
        for (int attempt = 1;; attempt++) {
            int seconds;
            try {
                return call(request);
            } catch (ProblemException problem) {
                if (!"busy".equals(problem.code) || attempt == MAX_BUSY_ATTEMPTS) {
                    throw problem;
                }

                seconds = Math.max(0, Math.min(problem.retryAfterSeconds, MAX_PAUSE_SECONDS));
            }

            try {
                Thread.sleep((long) (seconds * (1000 + 500 * Math.random())));
            } catch (InterruptedException e) {
                throw restoreInterrupt();
            }
        }
    }

    private Json call(Request request) throws IOException {
        request.token = token;
        Endpoint endpoint = pool.soleEndpoint();
        try {
            // If the only endpoint is a mirror, Failover reports an error instead of sending it the
            // token.
            if (endpoint == null || token != null && endpoint.untrusted) {
                return new Failover(pool, request).run();
            }

            Exchange exchange = new Exchange(endpoint.baseUrl, request, pool.readTimeoutMillis);
            // Socket writes have no timeout, so a large upload must be supervised.
            return request.hasLargeBody()
                ? new Failover(pool, request).sendWithProbes(endpoint, exchange)
                : exchange.call();
        } catch (InterruptedException e) {
            throw restoreInterrupt();
        }
    }

    private static InterruptedIOException restoreInterrupt() {
        Thread.currentThread().interrupt();
        return new InterruptedIOException("interrupted while waiting for a node");
    }

    private static String encodeQuery(Map<?, ?> parameters) throws IOException {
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
