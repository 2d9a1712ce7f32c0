package org.hutong.client;

import java.io.IOException;

/**
 * A node or mirror that the client can call. The mutable fields are guarded by the lock of the
 * EndpointPool, and all times come from EndpointPool.now.
 */
final class Endpoint {
    /**
     * The health of an endpoint, from most to least preferred. PROBE_PENDING is used only for
     * ranking: either a probe is overdue, or the endpoint was down and is being probed again.
     */
    enum Health { FRESH, STALE, PROBE_PENDING, DOWN }

    final String baseUrl;
    final boolean configured; // false if the endpoint was discovered from an address list

    boolean untrusted; // the caller or an address list says that this is not a node
    Boolean claimsMirror; // null until the endpoint has reported its role
    String region;
    Health health = Health.FRESH;
    IOException error; // why the endpoint is down, or why its role is unknown
    long rttMillis = Integer.MAX_VALUE;
    long checkedAt = -1;
    long nextProbeAt = Long.MAX_VALUE;
    long probeStartedAt = -1; // -1 if no probe is running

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

    /**
     * Ranks a region by its distance from the local region: 0 for the same region, 1 for the same
     * city, 2 for an unknown region, and 3 for any other.
     */
    static int regionDistance(String local, String other) {
        if (local == null || local.equals(other)) {
            return 0;
        }

        return other == null ? 2 : other.startsWith(local.substring(0, 4)) ? 1 : 3;
    }
}
