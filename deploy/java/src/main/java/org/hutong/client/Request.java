package org.hutong.client;

import java.util.function.Predicate;

/** Describes a call. The defaults are the strictest. */
final class Request {
    /** When a request may go to a second address. */
    enum Again { IF_UNSENT, IDEMPOTENT, HARMLESS }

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
    Predicate<Json> lacking = response -> false; // an address with better data might improve the response

    Request(String path, String required) {
        this.path = path;
        this.required = required;
    }

    Request post(String type, byte[] body) {
        this.type = type;
        this.body = body;
        return this;
    }
}
