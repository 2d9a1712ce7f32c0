package org.hutong.client;

import java.io.IOException;

/**
 * An error response from a node or a proxy (docs/formats/http.md, Problem codes). It says nothing
 * about a credential.
 */
public final class ProblemException extends IOException {
    private static final long serialVersionUID = 1;

    /** The HTTP status. */
    public final int status;
    /** The node's code, such as wrong-number, or null if the response has none. */
    public final String code;
    /** The batch number that the node expects if the code is wrong-number, or null otherwise. */
    public final Long expected;

    final int retryAfterSeconds; // seconds

    ProblemException(int status, Json problem, int retryAfterSeconds) {
        super("HTTP " + status + " " + problem);
        this.status = status;
        this.retryAfterSeconds = retryAfterSeconds;
        this.code = problem.members.get("code") instanceof String ? problem.text("code") : null;
        this.expected = "wrong-number".equals(code) ? problem.number("expected") : null;
    }

    /** Reports whether the same request may succeed later. */
    public boolean isTemporary() {
        return status == 408 || status == 429 || status >= 500;
    }
}
