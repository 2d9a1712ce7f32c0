package org.hutong.client;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.hutong.client.Address.Health;
import org.hutong.client.Request.Again;
import org.hutong.client.Request.Grade;

/** One call of a client with several addresses, or with a large body (docs/formats/addresses.md). */
final class Failover {
    /**
     * The problems with which an address says that it did nothing, and that another one may not have.
     */
    private static final List<String> NO_EFFECT = Arrays.asList(
        "no-leader", "busy", "not-ready", "stopping", "audit-unavailable", "subject-key-missing", "home-unreachable",
        "counting");

    private final AddressBook book;
    private final Request request;
    private final AddressBook.Search search = new AddressBook.Search();
    private final long limitMillis;
    private long deadline; // an upload postpones it while it moves
    private long probeTimeout;

    private Json fallback; // the best response so far
    private Grade fallbackGrade = Grade.LACKING;
    private int lackingNodes;
    private IOException doubt; // of the first write whose outcome is unknown
    private ProblemException refusal; // the first problem
    private IOException failure; // the first other error

    Failover(AddressBook book, Request request) {
        this.book = book;
        this.request = request;
        search.anywhere = request.anywhere && request.token == null;
        limitMillis = book.readMillis + 1000L * request.waitSeconds;
        deadline = search.start + limitMillis;
        probeTimeout = book.probeTimeout;
    }

    Json run() throws IOException, InterruptedException {
        while (true) {
            Address a;
            search.answered = fallback != null || refusal != null;
            try {
                a = book.pick(search, deadline);
            } catch (IOException none) {
                return result(refusal != null ? refusal : failure != null ? failure : none);
            }

            search.tried.add(a);
            Exchange exchange = new Exchange(a.base, request, book.readMillis);
            try {
                if (settles(a, watched(a, exchange))) {
                    return fallback;
                }
            } catch (IOException e) {
                if (!goesOn(a, exchange.withhold(), e)) {
                    return result(e);
                }
            }
        }
    }

    /**
     * Records a response, and reports whether no other address is worth asking. Later calls avoid
     * an address that is not fresh.
     */
    private boolean settles(Address a, Json response) throws IOException {
        Grade grade = gradeOf(response);
        boolean notFresh = response.flag("notFresh");
        boolean isFinal = grade == Grade.ADVERSE || grade != Grade.LACKING && !notFresh;
        if (notFresh) {
            book.set(a, Health.STALE, null);
        }

        if (isFinal || grade.compareTo(fallbackGrade) >= 0) {
            fallback = response;
            fallbackGrade = grade;
        }

        search.nodesNext = true;
        search.onlyFresh |= grade != Grade.LACKING;
        return isFinal
            || request.again != Again.HARMLESS
            // if two nodes lack it, the province does
            || grade == Grade.LACKING && book.isNode(a) && ++lackingNodes == 2;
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
    private Json result(IOException e) throws IOException {
        if (fallback != null) {
            return fallback;
        }

        throw doubt != null ? doubt : e;
    }

    /** Records a failed attempt, and reports whether another address may get the request. */
    private boolean goesOn(Address a, boolean unsent, IOException e) {
        if (e instanceof ProblemException) {
            ProblemException p = (ProblemException) e;
            // the JDK may drop the body of a 401
            boolean gateway = p.code == null && p.status != 429 && p.status != 401;
            if (p.status < 500 && p.status != 421 && !gateway
                && !(search.anywhere && (p.status == 401 || p.status == 403))) {
                return fallback != null; // another address would say the same, and a rate limit is the caller's to obey
            }

            unsent = p.status == 421 || NO_EFFECT.contains(p.code);
            refusal = refusal == null ? p : refusal;
            if (p.status != 421 && !"busy".equals(p.code)) {
                book.set(a, Health.STALE, null);
            }
        } else {
            failure = failure == null ? e : failure;
            book.set(a, Health.DOWN, e);
        }

        if (!unsent && request.again != Again.HARMLESS && doubt == null) {
            doubt = e;
        }

        return unsent || request.again != Again.IF_UNSENT;
    }

    /**
     * Tells a slow response from a dead address by probes. So a large file or a long poll is not
     * sent twice.
     */
    Json watched(Address a, Exchange exchange) throws IOException, InterruptedException {
        CompletableFuture<Json> done = new CompletableFuture<>();
        book.workers.start(exchange, (response, error) -> {
            if (error == null) {
                done.complete(response);
            } else {
                done.completeExceptionally(error);
            }
        });

        long start = AddressBook.now();
        try {
            for (long pause = probeTimeout; AddressBook.now() < deadlineOf(exchange);
                 pause = Math.min(2 * pause, 8 * probeTimeout)) {
                try {
                    return done.get(pause, TimeUnit.MILLISECONDS);
                } catch (ExecutionException e) {
                    throw (IOException) e.getCause();
                } catch (TimeoutException e) {
                    // An upload that fills the line delays the probes too, and would be no faster
                    // to another address.
                    if (book.only() != null || AddressBook.now() < exchange.movingUntil) {
                        continue;
                    }

                    boolean silent = !book.responds(a, probeTimeout);
                    long halfTime = (Math.max(start, exchange.movingUntil) + deadlineOf(exchange)
                        + 1000L * request.waitSeconds) / 2;
                    // the probe took time
                    boolean waiting = !done.isDone() && AddressBook.now() >= exchange.movingUntil;
                    if (waiting && (silent || AddressBook.now() > halfTime) && book.hasOther(search, a)
                        && mayLeave(exchange)) {
                        giveAnotherTurn(a, silent);
                        break;
                    }
                }
            }

            throw new IOException(
                exchange.partlySent() ? "the upload to " + a.base + " has stalled" : "no response from " + a.base);
        } finally {
            deadline = deadlineOf(exchange);
            if (!done.isDone()) {
                book.workers.abandon(exchange);
            }
        }
    }

    private long deadlineOf(Exchange exchange) {
        return Math.max(deadline, exchange.movingUntil + limitMillis);
    }

    private boolean mayLeave(Exchange exchange) {
        return request.again != Again.IF_UNSENT || exchange.withhold();
    }

    /** A silent address may be only slow. It gets the request again once its probe returns. */
    private void giveAnotherTurn(Address a, boolean silent) {
        if (silent) {
            search.tried.remove(a);
            probeTimeout *= 2;
            book.doubtAll();
        }
    }
}
