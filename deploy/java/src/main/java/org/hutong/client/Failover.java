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

/** One call of a client with several addresses, or with a large body (docs/formats/addresses.md). */
final class Failover {
    /**
     * The problems with which an address says that it did nothing, and that another one may not have.
     */
    private static final List<String> NO_EFFECT_CODES = Arrays.asList(
        "no-leader", "busy", "not-ready", "stopping", "audit-unavailable", "subject-key-missing", "home-unreachable",
        "counting");

    private final EndpointPool pool;
    private final Request request;
    private final EndpointPool.Search search = new EndpointPool.Search();
    private final long timeoutMillis;
    private long deadline; // an upload postpones it while it moves
    private long probeTimeout;

    private Json fallback; // the best response so far
    private Grade fallbackGrade = Grade.MISSING_DATA;
    private int nodesMissingData;
    private IOException unknownOutcomeError; // of the first write whose outcome is unknown
    private ProblemException firstRefusal; // the first problem
    private IOException firstFailure; // the first other error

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
                return fallbackOrThrow(firstRefusal != null ? firstRefusal : firstFailure != null ? firstFailure : noEndpoint);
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
     * Records a response, and reports whether no other address is worth asking. Later calls avoid
     * an address that is not fresh.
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
            // if two nodes lack it, the province does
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
     * After a write with an unknown outcome it never throws a refusal, which would say that nothing
     * happened.
     */
    private Json fallbackOrThrow(IOException e) throws IOException {
        if (fallback != null) {
            return fallback;
        }

        throw unknownOutcomeError != null ? unknownOutcomeError : e;
    }

    /** Records a failed attempt, and reports whether another address may get the request. */
    private boolean recordFailure(Endpoint endpoint, boolean unsent, IOException e) {
        if (e instanceof ProblemException) {
            ProblemException problem = (ProblemException) e;
            // the JDK may drop the body of a 401
            boolean fromGateway = problem.code == null && problem.status != 429 && problem.status != 401;
            if (problem.status < 500 && problem.status != 421 && !fromGateway
                && !(search.mirrorAllowed && (problem.status == 401 || problem.status == 403))) {
                return fallback != null; // another address would say the same, and a rate limit is the caller's to obey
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
     * Tells a slow response from a dead address by probes. So a large file or a long poll is not
     * sent twice.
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
                    // An upload that fills the line delays the probes too, and would be no faster
                    // to another address.
                    if (pool.soleEndpoint() != null || EndpointPool.now() < exchange.inTransitUntil) {
                        continue;
                    }

                    boolean unresponsive = !pool.respondsWithin(endpoint, probeTimeout);
                    long halfwayAt = (Math.max(startedAt, exchange.inTransitUntil) + deadlineOf(exchange)
                        + 1000L * request.waitSeconds) / 2;
                    // the probe took time
                    boolean waiting = !future.isDone() && EndpointPool.now() >= exchange.inTransitUntil;
                    if (waiting && (unresponsive || EndpointPool.now() > halfwayAt) && pool.hasAlternative(search, endpoint)
                        && prepareToResend(exchange)) {
                        requeueIfUnresponsive(endpoint, unresponsive);
                        break;
                    }
                }
            }

            throw new IOException(
                exchange.isPartlySent() ? "the upload to " + endpoint.baseUrl + " has stalled" : "no response from " + endpoint.baseUrl);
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

    /** A silent address may be only slow. It gets the request again once its probe returns. */
    private void requeueIfUnresponsive(Endpoint endpoint, boolean unresponsive) {
        if (unresponsive) {
            search.tried.remove(endpoint);
            probeTimeout *= 2;
            pool.reprobeAll();
        }
    }
}
