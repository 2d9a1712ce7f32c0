package org.hutong.client;

import java.util.function.Function;

/** Describes a call. The defaults are the strictest. */
final class Request {
    /** When a request may go to a second address. */
    enum RetryPolicy { IF_UNSENT, IDEMPOTENT, READ_ONLY }

    /**
     * Orders the responses that are not final. LACKING: an address with newer data or with subject
     * keys might decide. FORKED: proof of a fork. ADVERSE is always final: the next address may
     * call itself fresh and still lack a revocation of the last seconds.
     */
    enum Grade { MISSING_DATA, DECIDED, FORKED, ADVERSE }

    final String path; // with the query
    final String requiredMember; // a member of the response, because gateways report their own errors with status 200

    String contentType;
    byte[] body; // null for a GET
    String idempotencyKey;
    String token;
    int waitSeconds; // for which a healthy node may be silent
    int maxResponseBytes = 32 << 20; // bytes of the response
    boolean mirrorAllowed; // a mirror may get it, unless it has a token
    RetryPolicy retry = RetryPolicy.IF_UNSENT;
    Function<Json, Grade> grade = response -> Grade.DECIDED;

    Request(String path, String requiredMember) {
        this.path = path;
        this.requiredMember = requiredMember;
    }

    /** Reports whether the call's time limit leaves out the time in which the body moves. */
    boolean hasLargeBody() {
        return body != null && body.length > Exchange.CHUNK_BYTES;
    }

    Request post(String contentType, byte[] body) {
        this.contentType = contentType;
        this.body = body;
        return this;
    }
}
