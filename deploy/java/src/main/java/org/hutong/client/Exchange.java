package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.concurrent.Callable;

/** Sends one request to one endpoint. The exchange can be cancelled from another thread. */
final class Exchange implements Callable<Json> {
    static final int CONNECT_TIMEOUT_MILLIS = 5_000;
    static final int READ_TIMEOUT_MILLIS = 35_000; // the node responds within 30 s
    static final int CHUNK_BYTES = 64 << 10; // a node allows 10 s for each chunk
    private static final int MAX_TRANSIT_MILLIS = 60_000; // sockets and proxies can buffer a few MiB

    private final HttpURLConnection connection;
    private final Request request;
    private boolean sent; // sent and cancelled are guarded by this
    private boolean cancelled;
    private volatile int bytesWritten; // counted only for a large body
    volatile long inTransitUntil; // the EndpointPool.now time by which a large body should have arrived
    long rttMillis; // set by call; excludes the handshakes

    Exchange(String baseUrl, Request request, int readTimeoutMillis) throws IOException {
        this.request = request;
        connection = (HttpURLConnection) URI.create(baseUrl + request.path).toURL().openConnection();
        connection.setConnectTimeout(CONNECT_TIMEOUT_MILLIS);
        connection.setReadTimeout(
            readTimeoutMillis + 1000 * request.waitSeconds
                + (request.hasLargeBody() ? transitMillis(request.body.length) : 0));
        connection.setInstanceFollowRedirects(false); // a redirect could send the token elsewhere
        connection.setRequestProperty("Accept", "application/json");
        if (request.token != null) {
            connection.setRequestProperty("Authorization", "Bearer " + request.token);
        }

        if (request.idempotencyKey != null) {
            connection.setRequestProperty("Idempotency-Key", request.idempotencyKey);
        }

        if (request.body != null) {
            connection.setDoOutput(true);
            connection.setRequestProperty("Content-Type", request.contentType);
            // Without streaming mode, the JDK silently retries a POST whose response is lost, and
            // the progress of the upload cannot be observed.
            if (request.retry == Request.RetryPolicy.IF_UNSENT || request.hasLargeBody()) {
                connection.setFixedLengthStreamingMode(request.body.length);
            }
        }
    }

    @Override
    public Json call() throws IOException {
        connection.connect();
        if (!tryMarkSent()) {
            connection.disconnect();
            throw new IOException("the request was cancelled");
        }

        long start = System.nanoTime();
        if (request.hasLargeBody()) {
            upload();
        } else if (request.body != null) {
            try (OutputStream out = connection.getOutputStream()) {
                out.write(request.body);
            }
        }

        Json response = readResponse();
        rttMillis = (System.nanoTime() - start) / 1_000_000;
        return response;
    }

    private void upload() throws IOException {
        OutputStream out = connection.getOutputStream();
        try {
            while (bytesWritten < request.body.length) {
                int n = Math.min(CHUNK_BYTES / 4, request.body.length - bytesWritten);
                out.write(request.body, bytesWritten, n);
                bytesWritten += n;
                inTransitUntil = EndpointPool.now() + transitMillis(bytesWritten);
            }

            out.close();
        } catch (IOException e) {
            // The JDK discards a response, such as a 408, that arrives before the upload is
            // complete.
            connection.disconnect();
            throw new IOException(
                "the upload stalled or was cut off after " + bytesWritten + " of " + request.body.length + " bytes", e);
        }
    }

    /**
     * Returns the time allowed for written bytes to reach the server. A successful write shows only
     * that they have entered the network's buffers.
     */
    private static int transitMillis(int bytes) {
        return (int) Math.min(1000L * bytes / CHUNK_BYTES, MAX_TRANSIT_MILLIS);
    }

    /** Reports whether only a part of a large body has been sent. */
    boolean isPartlySent() {
        return bytesWritten > 0 && bytesWritten < request.body.length;
    }

    private synchronized boolean tryMarkSent() {
        sent = !cancelled;
        return sent;
    }

    /** Prevents the request from being sent. Returns false if sending has already started. */
    synchronized boolean preventSending() {
        cancelled = true;
        return !sent;
    }

    /** Cancels the exchange. This blocks if a read has stalled in the middle of a response. */
    void cancel() {
        if (!preventSending()) {
            connection.disconnect();
        }
    }

    private Json readResponse() throws IOException {
        int status = connection.getResponseCode();
        Json json;
        try (InputStream in = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            json = Json.parse(in == null ? "" : new String(readAll(in, request.maxResponseBytes), UTF_8));
        } catch (IllegalArgumentException notJson) {
            json = new Json(Json.map());
        }

        if (status != HttpURLConnection.HTTP_OK) {
            throw new ProblemException(status, json, connection.getHeaderFieldInt("Retry-After", 1));
        }

        if (!json.members.containsKey(request.requiredMember)) {
            throw new IOException("the response is truncated or not from a Hutong node");
        }

        return json;
    }

    static byte[] readAll(InputStream in, int limit) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        byte[] buffer = new byte[8192];
        for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
            out.write(buffer, 0, n);
            if (out.size() > limit) {
                throw new IOException("the response is too large: the limit is " + limit + " bytes");
            }
        }

        return out.toByteArray();
    }
}
