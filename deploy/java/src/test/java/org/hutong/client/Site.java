package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/** A fake node or mirror on a real socket. It misbehaves on demand. */
final class Site {
    static final HttpHandler VALID = says(200, "{\"result\":\"valid\",\"position\":7,\"statuses\":[],\"next\":\"n\"}");
    static final HttpHandler HANGS = exchange -> {};
    static final HttpHandler LOSES = HttpExchange::close; // the request has arrived, and no response follows
    static final HttpHandler RESETS = exchange -> {
        exchange.sendResponseHeaders(200, 100);
        exchange.getResponseBody().write("{\"result\":\"val".getBytes(UTF_8));
        exchange.getResponseBody().flush();
        throw new IOException("the server closes the connection");
    };

    final String url;
    final AtomicInteger calls = new AtomicInteger();
    final AtomicInteger probes = new AtomicInteger();
    volatile HttpHandler handler = VALID;
    volatile boolean hung; // probes hang too
    volatile int pauseMillis; // after each chunk of a body
    private final Map<Object, Object> list;
    private final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);

    Site(boolean mirror, String region, boolean fresh) throws IOException {
        list = Json.map("self", Json.map("mirror", mirror, "region", region, "fresh", fresh));
        server.createContext("/", exchange -> {
            read(exchange.getRequestBody());
            boolean probe = exchange.getRequestURI().getPath().equals("/v1/addresses");
            (probe ? probes : calls).incrementAndGet();
            (hung ? HANGS : probe ? says(200, Json.write(list)) : handler).handle(exchange);
        });

        server.start();
        url = "http://127.0.0.1:" + server.getAddress().getPort();
    }

    private void read(InputStream body) throws IOException {
        byte[] buffer = new byte[8192];
        for (int total = 0, n = body.read(buffer); n >= 0; total += n, n = body.read(buffer)) {
            if (total % Exchange.CHUNK_BYTES + n >= Exchange.CHUNK_BYTES) {
                LockSupport.parkNanos(pauseMillis * 1_000_000L);
            }
        }
    }

    Site does(HttpHandler handler) {
        this.handler = handler;
        return this;
    }

    /** Sets the address list, before the first request. */
    Site names(int hours, Object... entries) {
        list.put("expires", Instant.now().truncatedTo(ChronoUnit.SECONDS).plus(hours, ChronoUnit.HOURS).toString());
        list.put("addresses", Arrays.asList(entries));
        return this;
    }

    static Object entry(String url, boolean mirror, String region) {
        return Json.map("name", "x", "url", url, "mirror", mirror, "region", region);
    }

    void kill() {
        server.stop(0);
    }

    static HttpHandler says(int status, String body) {
        return exchange -> {
            exchange.sendResponseHeaders(status, 0);
            exchange.getResponseBody().write(body.getBytes(UTF_8));
            exchange.close();
        };
    }

    static HttpHandler refuses(int status, String code) {
        return says(status, "{\"code\":\"" + code + "\"}");
    }

    static HttpHandler notFresh(String result) {
        return says(200, "{\"result\":\"" + result + "\",\"notFresh\":true}");
    }

    static HttpHandler undecided(String reason) {
        return says(200, "{\"result\":\"indeterminate\",\"reasons\":[{\"code\":\"" + reason + "\"}]}");
    }
}
