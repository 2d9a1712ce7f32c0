package org.hutong.client;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.hutong.client.Endpoint.Health;
import org.hutong.client.Request.RetryPolicy;
import org.hutong.client.Request.Grade;

/**
 * Runs one call, failing over between endpoints as described in docs/formats/addresses.md. It also
 * supervises large uploads when there is only one endpoint.
 */
final class Failover {
    /**
     * The problem codes which guarantee that the request had no effect, and after which a different
     * endpoint may succeed.
     */
    private static final List<String> NO_EFFECT_CODES = Arrays.asList(
        "no-leader", "busy", "not-ready", "stopping", "audit-unavailable", "subject-key-missing", "home-unreachable");

    private final EndpointPool pool;
    private final Request request;
    private final EndpointPool.Search search = new EndpointPool.Search();
    private final long timeoutMillis;
    private long deadline; // extended while an upload is making progress
    private long probeTimeout;

    private Json fallback; // the best response so far
    private Grade fallbackGrade = Grade.MISSING_DATA;
    private int nodesMissingData;
    private IOException unknownOutcomeError; // from the first write that may have taken effect
    private ProblemException firstRefusal;
    private IOException firstFailure; // the first error that is not a ProblemException

    Failover(EndpointPool pool, Request request) {
        this.pool = pool;
        this.request = request;
        search.mirrorAllowed = request.mirrorAllowed && request.token == null;
        timeoutMillis = pool.readTimeoutMillis + 1000L * request.waitSeconds;
        deadline = search.startedAt + timeoutMillis;
        probeTimeout = pool.probeTimeout;
    }

    Json run() throws IOException, InterruptedException {
        while (true) {
            Endpoint endpoint;
            search.hasResponse = fallback != null || firstRefusal != null;
            try {
                endpoint = pool.pick(search, deadline);
            } catch (IOException noEndpoint) {
                return fallbackOrThrow(
                    firstRefusal != null ? firstRefusal : firstFailure != null ? firstFailure : noEndpoint);
            }

            search.tried.add(endpoint);
            Exchange exchange = new Exchange(endpoint.baseUrl, request, pool.readTimeoutMillis);
            try {
                if (recordResponse(endpoint, sendWithProbes(endpoint, exchange))) {
                    return fallback;
                }
            } catch (IOException e) {
                if (!recordFailure(endpoint, exchange.preventSending(), e)) {
                    return fallbackOrThrow(e);
                }
            }
        }
    }

    /**
     * Records a response and reports whether the call is finished. If the endpoint's data is not
     * fresh, the endpoint is marked as stale so that later calls avoid it.
     */
    private boolean recordResponse(Endpoint endpoint, Json response) throws IOException {
        Grade grade = gradeOf(response);
        boolean notFresh = response.flag("notFresh");
        boolean isFinal = grade == Grade.ADVERSE || grade != Grade.MISSING_DATA && !notFresh;
        if (notFresh) {
            pool.setHealth(endpoint, Health.STALE, null);
        }

        if (isFinal || grade.compareTo(fallbackGrade) >= 0) {
            fallback = response;
            fallbackGrade = grade;
        }

        search.preferNodes = true;
        search.onlyFresh |= grade != Grade.MISSING_DATA;
        return isFinal
            || request.retry != RetryPolicy.READ_ONLY
            // If two nodes are missing the data, assume that the whole province is.
            || grade == Grade.MISSING_DATA && pool.isNode(endpoint) && ++nodesMissingData == 2;
    }

    private Grade gradeOf(Json response) throws IOException {
        try {
            return request.grade.apply(response);
        } catch (RuntimeException malformed) { // a member has the wrong type
            throw new IOException("the response is not from a Hutong node", malformed);
        }
    }

    /**
     * Returns the best response so far, or throws if there is none. An unknown outcome of a write
     * takes precedence over e, because a refusal would wrongly imply that nothing happened.
     */
    private Json fallbackOrThrow(IOException e) throws IOException {
        if (fallback != null) {
            return fallback;
        }

        throw unknownOutcomeError != null ? unknownOutcomeError : e;
    }

    /** Records a failed attempt and reports whether to try another endpoint. */
    private boolean recordFailure(Endpoint endpoint, boolean unsent, IOException e) {
        if (e instanceof ProblemException) {
            ProblemException problem = (ProblemException) e;
            // The JDK may drop the body of a 401 response, and with it the problem code.
            boolean fromGateway = problem.code == null && problem.status != 429 && problem.status != 401;
            if (problem.status < 500 && problem.status != 421 && !fromGateway
                && !(search.mirrorAllowed && (problem.status == 401 || problem.status == 403))) {
                // Other endpoints would refuse the request too, and failover must not bypass a rate
                // limit.
                return fallback != null;
            }

            unsent = problem.status == 421 || NO_EFFECT_CODES.contains(problem.code);
            firstRefusal = firstRefusal == null ? problem : firstRefusal;
            if (problem.status != 421 && !"busy".equals(problem.code)) {
                pool.setHealth(endpoint, Health.STALE, null);
            }
        } else {
            firstFailure = firstFailure == null ? e : firstFailure;
            pool.setHealth(endpoint, Health.DOWN, e);
        }

        if (!unsent && request.retry != RetryPolicy.READ_ONLY && unknownOutcomeError == null) {
            unknownOutcomeError = e;
        }

        return unsent || request.retry != RetryPolicy.IF_UNSENT;
    }

    /**
     * Runs the exchange, using probes to distinguish a slow response from a dead endpoint. This
     * avoids sending a large file or a long poll twice.
     */
    Json sendWithProbes(Endpoint endpoint, Exchange exchange) throws IOException, InterruptedException {
        CompletableFuture<Json> future = new CompletableFuture<>();
        pool.workers.start(exchange, (response, error) -> {
            if (error == null) {
                future.complete(response);
            } else {
                future.completeExceptionally(error);
            }
        });

        long startedAt = EndpointPool.now();
        try {
            for (long pause = probeTimeout; EndpointPool.now() < deadlineOf(exchange);
                 pause = Math.min(2 * pause, 8 * probeTimeout)) {
                try {
                    return future.get(pause, TimeUnit.MILLISECONDS);
                } catch (ExecutionException e) {
                    throw (IOException) e.getCause();
                } catch (TimeoutException e) {
                    // An upload that saturates the network link also delays the probes, and would
                    // not be faster to a different endpoint.
                    if (pool.soleEndpoint() != null || EndpointPool.now() < exchange.inTransitUntil) {
                        continue;
                    }

                    boolean unresponsive = !pool.respondsWithin(endpoint, probeTimeout);
                    long halfwayAt = (Math.max(startedAt, exchange.inTransitUntil) + deadlineOf(exchange)
                        + 1000L * request.waitSeconds) / 2;
                    // Check again, because the exchange may have made progress during the probe.
                    boolean waiting = !future.isDone() && EndpointPool.now() >= exchange.inTransitUntil;
                    if (waiting && (unresponsive || EndpointPool.now() > halfwayAt)
                        && pool.hasAlternative(search, endpoint)
                        && prepareToResend(exchange)) {
                        requeueIfUnresponsive(endpoint, unresponsive);
                        break;
                    }
                }
            }

            throw new IOException(
                exchange.isPartlySent()
                    ? "the upload to " + endpoint.baseUrl + " has stalled"
                    : "no response from " + endpoint.baseUrl);
        } finally {
            deadline = deadlineOf(exchange);
            if (!future.isDone()) {
                pool.workers.cancel(exchange);
            }
        }
    }

    private long deadlineOf(Exchange exchange) {
        return Math.max(deadline, exchange.inTransitUntil + timeoutMillis);
    }

    private boolean prepareToResend(Exchange exchange) {
        return request.retry != RetryPolicy.IF_UNSENT || exchange.preventSending();
    }

    /**
     * Makes an unresponsive endpoint eligible again once it answers a probe, because it may just be
     * slow.
     */
    private void requeueIfUnresponsive(Endpoint endpoint, boolean unresponsive) {
        if (unresponsive) {
            search.tried.remove(endpoint);
            probeTimeout *= 2;
            pool.reprobeAll();
        }
    }
}
