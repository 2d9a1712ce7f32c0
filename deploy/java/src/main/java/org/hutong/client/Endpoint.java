package org.hutong.client;

import java.io.IOException;

/**
 * A node or mirror. Its AddressBook guards the fields that change. Times are those of
 * AddressBook.now.
 */
final class Endpoint {
    /**
     * In the order of preference. AWAITED is only a rank: the probe is late, or the address was
     * down and is being probed.
     */
    enum Health { FRESH, STALE, PROBE_PENDING, DOWN }

    final String baseUrl;
    final boolean configured; // by the caller; otherwise learnt from a list

    boolean untrusted; // the caller or a list says that it is no node
    Boolean claimsMirror; // null until it has said what it is
    String region;
    Health health = Health.FRESH;
    IOException error; // why it is down, or has not said what it is
    long rttMillis = Integer.MAX_VALUE;
    long checkedAt = -1;
    long nextProbeAt = Long.MAX_VALUE; // of the next probe
    long probeStartedAt = -1; // start of the running probe

    Endpoint(String baseUrl, boolean configured) {
        this.baseUrl = baseUrl;
        this.configured = configured;
    }

    String scheme() {
        return baseUrl.substring(0, baseUrl.indexOf(':'));
    }

    boolean isMirror() {
        return untrusted || Boolean.TRUE.equals(claimsMirror);
    }

    boolean isNode() {
        return claimsMirror != null && !isMirror();
    }

    /** Orders regions as seen from own: the same one, the same city, an unknown one, any other. */
    static int regionDistance(String local, String other) {
        if (local == null || local.equals(other)) {
            return 0;
        }

        return other == null ? 2 : other.startsWith(local.substring(0, 4)) ? 1 : 3;
    }
}
