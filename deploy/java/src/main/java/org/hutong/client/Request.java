package org.hutong.client;

import java.util.function.Function;

/** Describes a call. By default, a request goes only to nodes and is never sent twice. */
final class Request {
    /** Determines when a request may be retried on another endpoint. */
    enum RetryPolicy { IF_UNSENT, IDEMPOTENT, READ_ONLY }

    /**
     * Ranks responses, so that the best one can serve as the fallback. MISSING_DATA means that an
     * endpoint with newer data or with subject keys might reach a decision. FORKED means that the
     * endpoint has proof of a fork. ADVERSE is always final, because the next endpoint may report
     * fresh data and still be missing a revocation from the last few seconds.
     */
    enum Grade { MISSING_DATA, DECIDED, FORKED, ADVERSE }

    final String path; // includes the query string
    // The response must contain this member. Some gateways report their own errors with status 200.
    final String requiredMember;

    String contentType;
    byte[] body; // null for a GET
    String idempotencyKey;
    String token;
    int waitSeconds; // how long the node may hold a long poll
    int maxResponseBytes = 32 << 20;
    boolean mirrorAllowed; // ignored if the request has a token
    RetryPolicy retry = RetryPolicy.IF_UNSENT;
    Function<Json, Grade> grade = response -> Grade.DECIDED;

    Request(String path, String requiredMember) {
        this.path = path;
        this.requiredMember = requiredMember;
    }

    /** Reports whether the body is so large that the upload is excluded from the timeout. */
    boolean hasLargeBody() {
        return body != null && body.length > Exchange.CHUNK_BYTES;
    }

    Request post(String contentType, byte[] body) {
        this.contentType = contentType;
        this.body = body;
        return this;
    }
}
