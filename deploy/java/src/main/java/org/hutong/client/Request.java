package org.hutong.client;

import java.util.function.Function;

/** Describes a call. The defaults are the strictest. */
final class Request {
    /** When a request may go to a second address. */
    enum Again { IF_UNSENT, IDEMPOTENT, HARMLESS }

    /**
     * Orders the responses that are not final. LACKING: an address with newer data or with subject
     * keys might decide. FORKED: proof of a fork. ADVERSE is always final: the next address may
     * call itself fresh and still lack a revocation of the last seconds.
     */
    enum Grade { LACKING, DECIDED, FORKED, ADVERSE }

    final String path; // with the query
    final String required; // a member of the response, because gateways report their own errors with status 200

    String type;
    byte[] body; // null for a GET
    String key;
    String token;
    int waitSeconds; // for which a healthy node may be silent
    int limit = 32 << 20; // bytes of the response
    boolean anywhere; // a mirror may get it, unless it has a token
    Again again = Again.IF_UNSENT;
    Function<Json, Grade> grade = response -> Grade.DECIDED;

    Request(String path, String required) {
        this.path = path;
        this.required = required;
    }

    /** Reports whether the call's time limit leaves out the time in which the body moves. */
    boolean large() {
        return body != null && body.length > Exchange.CHUNK;
    }

    Request post(String type, byte[] body) {
        this.type = type;
        this.body = body;
        return this;
    }
}
