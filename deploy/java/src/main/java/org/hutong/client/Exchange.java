package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.concurrent.Callable;

/** Sends one request to one address. Another thread may abandon it. */
final class Exchange implements Callable<Json> {
    static final int CONNECT_MILLIS = 5_000;
    static final int READ_MILLIS = 35_000; // the node responds within 30 s
    static final int CHUNK = 64 << 10; // bytes; a node allows 10 s for each
    private static final int MAX_TRANSIT_MILLIS = 60_000; // the buffers of sockets and proxies hold a few MiB

    private final HttpURLConnection connection;
    private final Request request;
    private boolean sent; // guarded by this, like abandoned
    private boolean abandoned;
    private volatile int written; // bytes of a large body
    volatile long movingUntil; // until when a large body may still be on its way, by AddressBook.now
    long tripMillis; // without the handshakes; set by call

    Exchange(String base, Request request, int readMillis) throws IOException {
        this.request = request;
        connection = (HttpURLConnection) URI.create(base + request.path).toURL().openConnection();
        connection.setConnectTimeout(CONNECT_MILLIS);
        connection.setReadTimeout(
            readMillis + 1000 * request.waitSeconds + (request.large() ? transitMillis(request.body.length) : 0));
        connection.setInstanceFollowRedirects(false); // a redirect could send the token elsewhere
        connection.setRequestProperty("Accept", "application/json");
        if (request.token != null) {
            connection.setRequestProperty("Authorization", "Bearer " + request.token);
        }

        if (request.key != null) {
            connection.setRequestProperty("Idempotency-Key", request.key);
        }

        if (request.body != null) {
            connection.setDoOutput(true);
            connection.setRequestProperty("Content-Type", request.type);
            // Without streaming, the JDK repeats a POST whose response is lost, and hides the
            // progress of the body.
            if (request.again == Request.Again.IF_UNSENT || request.large()) {
                connection.setFixedLengthStreamingMode(request.body.length);
            }
        }
    }

    @Override
    public Json call() throws IOException {
        connection.connect();
        if (!begin()) {
            connection.disconnect();
            throw new IOException("the request was abandoned");
        }

        long start = System.nanoTime();
        if (request.large()) {
            upload();
        } else if (request.body != null) {
            try (OutputStream out = connection.getOutputStream()) {
                out.write(request.body);
            }
        }

        Json response = response();
        tripMillis = (System.nanoTime() - start) / 1_000_000;
        return response;
    }

    private void upload() throws IOException {
        OutputStream out = connection.getOutputStream();
        try {
            while (written < request.body.length) {
                int n = Math.min(CHUNK / 4, request.body.length - written);
                out.write(request.body, written, n);
                written += n;
                movingUntil = AddressBook.now() + transitMillis(written);
            }

            out.close();
        } catch (IOException e) {
            // the JDK does not show a response that comes before the end of the body, such as a 408
            connection.disconnect();
            throw new IOException(
                "the upload stalled or was cut off after " + written + " of " + request.body.length + " bytes", e);
        }
    }

    /**
     * A write only shows that bytes have entered the buffers of the network. This is the time
     * allowed for them to drain.
     */
    private static int transitMillis(int bytes) {
        return (int) Math.min(1000L * bytes / CHUNK, MAX_TRANSIT_MILLIS);
    }

    /** Reports whether only a part of a large body has been sent. */
    boolean partlySent() {
        return written > 0 && written < request.body.length;
    }

    private synchronized boolean begin() {
        sent = !abandoned;
        return sent;
    }

    /** Makes sure that the request is not sent from now on, and reports whether it never was. */
    synchronized boolean withhold() {
        abandoned = true;
        return !sent;
    }

    /** Ends the exchange. It blocks while a read stalls in the middle of a response. */
    void abandon() {
        if (!withhold()) {
            connection.disconnect();
        }
    }

    private Json response() throws IOException {
        int status = connection.getResponseCode();
        Json json;
        try (InputStream in = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            json = Json.parse(in == null ? "" : new String(readAll(in, request.limit), UTF_8));
        } catch (IllegalArgumentException notJson) {
            json = new Json(Json.map());
        }

        if (status != HttpURLConnection.HTTP_OK) {
            throw new ProblemException(status, json, connection.getHeaderFieldInt("Retry-After", 1));
        }

        if (!json.members.containsKey(request.required)) {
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
                throw new IOException("the response has more than " + limit + " bytes");
            }
        }

        return out.toByteArray();
    }
}
