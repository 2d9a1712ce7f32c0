package org.hutong.client;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.hutong.client.Endpoint.Health;

/**
 * Tracks a client's endpoints and chooses among them in the same way as the Go client. Probes are
 * started only by calls, so an idle client sends no traffic.
 */
final class EndpointPool {
    private static final String MIRROR_PREFIX = "mirror:";
    private static final int MAX_DISCOVERED = 64;
    private static final long MAX_LIST_AGE_MILLIS = Duration.ofHours(24).toMillis();
    // Round-trip times in the same bucket count as equal, so that small variations do not make the
    // client switch between endpoints.
    private static final int RTT_BUCKET_MILLIS = 5;
    // The following three factors are multiplied by probeTimeout.
    private static final int PROBE_READ_FACTOR = 10;
    private static final int REPROBE_FACTOR = 10;
    private static final int LIST_REFRESH_FACTOR = 60;
    private static final long EPOCH = System.nanoTime();

    /** The requirements of one call, and the endpoints that the call has already tried. */
    static final class Search {
        final long startedAt = now();
        final List<Endpoint> tried = new ArrayList<>();
        boolean mirrorAllowed;
        // A call that already has a response waits only briefly for endpoints that were down.
        boolean hasResponse;
        boolean preferNodes; // set when a mirror was missing data
        // Set when the call has a decision from a stale endpoint, because a second stale endpoint
        // would be no better.
        boolean onlyFresh;
    }

    final int probeTimeout; // milliseconds
    int readTimeoutMillis = Exchange.READ_TIMEOUT_MILLIS; // overridden by tests before the first call
    final Workers workers = new Workers();
    private final String region;
    private final Allowlist allowlist;
    private final Map<String, Endpoint> endpoints = new LinkedHashMap<>(); // configured first, then discovered
    private final Endpoint firstEndpoint;
    private final boolean hasSingleEndpoint;
    private final boolean prefersNearest; // if false, endpoints are tried in the configured order
    private boolean listIsFromNode; // whether the current address list came from a node
    private long listExpiresAt = -1; // when the discovered endpoints are dropped

    EndpointPool(String addresses, String region, String discover, int probeTimeout) {
        for (String part : addresses.split(",", -1)) {
            boolean mirror = part.trim().startsWith(MIRROR_PREFIX);
            String baseUrl = part.trim().substring(mirror ? MIRROR_PREFIX.length() : 0).replaceAll("/+$", "");
            if (!baseUrl.matches("https?://[^?#\\s]+")) {
                throw new IllegalArgumentException("invalid address: expected the form https://host:port");
            }

            endpoints.computeIfAbsent(baseUrl, b -> new Endpoint(b, true)).untrusted |= mirror;
        }

        if (endpoints.values().stream().map(Endpoint::scheme).distinct().count() > 1) {
            throw new IllegalArgumentException("mixed URL schemes: either all addresses or none must use https");
        }

        if (region != null && !region.matches("\\d{6}")) {
            throw new IllegalArgumentException("invalid region: must be a six-digit code such as 330100");
        }

        this.region = region;
        this.probeTimeout = probeTimeout;
        allowlist = new Allowlist(discover);
        firstEndpoint = endpoints.values().iterator().next();
        hasSingleEndpoint = endpoints.size() == 1 && allowlist.isEmpty();
        prefersNearest = region != null || !allowlist.isEmpty();
    }

    /** Returns the time of a monotonic clock, in milliseconds. */
    static long now() {
        return (System.nanoTime() - EPOCH) / 1_000_000;
    }

    /** Returns the endpoint if there is only one and discovery is off, or null otherwise. */
    Endpoint soleEndpoint() {
        return hasSingleEndpoint ? firstEndpoint : null;
    }

    /**
     * Returns the best endpoint that the search has not tried yet. If none is available by the
     * deadline, it throws an IOException that explains why.
     */
    synchronized Endpoint pick(Search search, long deadline) throws IOException, InterruptedException {
        startDueProbes(search);
        for (long enteredAt = now(), now = enteredAt; now < deadline; now = now()) {
            Endpoint endpoint = endpoints.values()
                .stream()
                .filter(x -> isCandidate(search, x))
                .min(preferenceOrder(search, now))
                .orElse(null);
            if (endpoint == null) {
                boolean listPending = !search.onlyFresh && !allowlist.isEmpty() && listExpiresAt < now
                    && endpoints.values().stream().anyMatch(x -> x.probeStartedAt >= 0);
                if (!listPending) {
                    throw new IOException("no node is available: this call cannot be sent to a mirror");
                }
            } else if (search.hasResponse && endpoint.health == Health.DOWN && now - enteredAt > 2L * probeTimeout) {
                break;
            } else if (endpoint.probeStartedAt < 0 && isUsable(search, endpoint)) {
                return endpoint;
            } else if (endpoint.probeStartedAt < 0 && endpoint.checkedAt > search.startedAt) {
                throw new IOException(
                    "no endpoint is available: " + endpoint.baseUrl + ": " + endpoint.error, endpoint.error);
            } else if (endpoint.probeStartedAt < 0) { // nothing is usable, so probe the failed endpoints again
                endpoints.values()
                    .stream()
                    .filter(x -> isCandidate(search, x) && x.checkedAt <= search.startedAt)
                    .forEach(this::startProbe);
            }

            wait(probeTimeout / 2 + 1);
        }

        throw new IOException("timed out waiting for an endpoint to respond");
    }

    private boolean isCandidate(Search search, Endpoint endpoint) {
        if (search.onlyFresh && endpoint.health != Health.FRESH
            && (endpoint.probeStartedAt < 0 || now() - endpoint.probeStartedAt >= probeTimeout)) {
            return false;
        }

        return !search.tried.contains(endpoint) && (search.mirrorAllowed || !endpoint.isMirror());
    }

    private static boolean isUsable(Search search, Endpoint endpoint) {
        return endpoint.health != Health.DOWN && (search.mirrorAllowed || endpoint.isNode());
    }

    private Comparator<Endpoint> preferenceOrder(Search search, long now) {
        return Comparator.comparing((Endpoint endpoint) -> rank(search, endpoint, now))
            .thenComparing(
                endpoint -> rank(search, endpoint, now) == Health.DOWN && endpoint.checkedAt > search.startedAt)
            .thenComparing(endpoint -> search.preferNodes && endpoint.isMirror())
            .thenComparing(endpoint -> Endpoint.regionDistance(region, endpoint.region))
            .thenComparing(endpoint -> endpoint.rttMillis / RTT_BUCKET_MILLIS);
    }

    private Health rank(Search search, Endpoint endpoint, long now) {
        if (endpoint.probeStartedAt < 0) {
            return isUsable(search, endpoint) ? endpoint.health : Health.DOWN;
        }

        return endpoint.health == Health.DOWN || now - endpoint.probeStartedAt >= probeTimeout / 2
            ? Health.PROBE_PENDING
            : endpoint.health;
    }

    /**
     * Drops the endpoints of an expired address list and starts the probes that are due. An untried
     * endpoint is probed only if the client needs to know its location or whether it is a node.
     * Freshness does not require a probe, because responses report it.
     */
    private void startDueProbes(Search search) {
        endpoints.values().removeIf(endpoint -> !endpoint.configured && listExpiresAt < now());
        endpoints.values()
            .stream()
            .filter(endpoint -> endpoint.nextProbeAt <= now()
                || endpoint.checkedAt < 0 && (prefersNearest || !search.mirrorAllowed))
            .forEach(this::startProbe);
    }

    /** Starts a probe unless one is running. Probes never include the caller's token or data. */
    private void startProbe(Endpoint endpoint) {
        if (endpoint.probeStartedAt >= 0) {
            return;
        }

        Request r = new Request("/v1/addresses", "self");
        r.maxResponseBytes = 1 << 20;
        try {
            Exchange exchange = new Exchange(endpoint.baseUrl, r, PROBE_READ_FACTOR * probeTimeout);
            workers.start(exchange, (list, error) -> recordProbe(endpoint, list, exchange.rttMillis, error));
            endpoint.probeStartedAt = now();
        } catch (IOException | IllegalArgumentException e) {
            setHealth(endpoint, Health.DOWN, new IOException(e));
        }
    }

    private synchronized void recordProbe(Endpoint endpoint, Json list, long rttMillis, IOException error) {
        endpoint.probeStartedAt = -1;
        notifyAll();
        int status = error instanceof ProblemException ? ((ProblemException) error).status : 0;
        if (status == 429 && endpoint.claimsMirror != null && endpoint.health != Health.DOWN) {
            setHealth(endpoint, endpoint.health, null);
        } else if (error != null) {
            // A 404 may come from a gateway that forwards only some routes.
            setHealth(endpoint, status == 429 || status == 404 ? Health.STALE : Health.DOWN, error);
        } else {
            try {
                Json self = list.object("self");
                endpoint.claimsMirror = !Boolean.FALSE.equals(self.members.get("mirror"));
                endpoint.region = self.text("region") == null ? endpoint.region : self.text("region");
                if (prefersNearest) {
                    // Limit the increase, so that one slow probe does not make an endpoint seem
                    // distant.
                    endpoint.rttMillis = Math.min(rttMillis, endpoint.rttMillis * 3 / 2 + 1);
                }

                setHealth(endpoint, self.flag("fresh") ? Health.FRESH : Health.STALE, null);
                applyAddressList(endpoint, list);
            } catch (RuntimeException malformed) { // a member has the wrong type
                setHealth(endpoint, Health.DOWN, new IOException("the address list is malformed", malformed));
            }
        }
    }

    /**
     * Replaces the discovered endpoints with those in an address list. Lists are accepted only from
     * configured endpoints, and a listed endpoint is never trusted more than the source of the
     * list.
     */
    private void applyAddressList(Endpoint source, Json list) {
        long lifetime = list.text("expires") == null
            ? 0
            : Duration.between(Instant.now(), Instant.parse(list.text("expires"))).toMillis();
        if (!source.configured || lifetime <= 0 || !source.isNode() && listIsFromNode && listExpiresAt > now()) {
            return;
        }

        List<Json> entries = list.objects("addresses");
        entries.removeIf(entry -> !allowlist.allows(source.scheme(), entry.text("url")));
        Collections.shuffle(entries); // spread clients across equally good endpoints
        entries.sort(Comparator.comparing((Json entry) -> entry.flag("mirror"))
            .thenComparing(entry -> Endpoint.regionDistance(region, entry.text("region"))));
        List<Endpoint> discovered = new ArrayList<>();
        for (Json entry : entries.subList(0, Math.min(entries.size(), MAX_DISCOVERED))) {
            Endpoint endpoint = endpoints.computeIfAbsent(entry.text("url"), url -> new Endpoint(url, false));
            if (!endpoint.configured) {
                endpoint.untrusted = !source.isNode() || !Boolean.FALSE.equals(entry.members.get("mirror"));
                endpoint.region = entry.text("region");
                discovered.add(endpoint);
            }
        }

        endpoints.values().removeIf(endpoint -> !endpoint.configured && !discovered.contains(endpoint));
        listIsFromNode = source.isNode();
        listExpiresAt = now() + Math.min(lifetime, MAX_LIST_AGE_MILLIS);
    }

    synchronized void setHealth(Endpoint endpoint, Health health, IOException error) {
        endpoint.health = health;
        endpoint.error = error;
        endpoint.checkedAt = now();
        if (health != Health.FRESH) {
            endpoint.nextProbeAt = endpoint.checkedAt + (long) probeTimeout * REPROBE_FACTOR;
        } else {
            endpoint.nextProbeAt = endpoint.configured && !allowlist.isEmpty()
                ? endpoint.checkedAt + (long) probeTimeout * LIST_REFRESH_FACTOR
                : Long.MAX_VALUE;
        }
    }

    /**
     * Makes the next selection probe all endpoints, because a failure that affects one endpoint may
     * affect others too.
     */
    synchronized void reprobeAll() {
        endpoints.values()
            .stream()
            .filter(endpoint -> endpoint.checkedAt < 0 || now() - endpoint.checkedAt > probeTimeout)
            .forEach(endpoint -> endpoint.nextProbeAt = 0);
    }

    /**
     * Reports whether the endpoint answers a probe within timeout milliseconds. A recent answer is
     * accepted without a new probe.
     */
    synchronized boolean respondsWithin(Endpoint endpoint, long timeout) throws InterruptedException {
        long deadline = now() + timeout;
        if (endpoint.checkedAt < 0 || now() - endpoint.checkedAt >= timeout || endpoint.health == Health.DOWN) {
            startProbe(endpoint);
        }

        for (long remaining = timeout; endpoint.probeStartedAt >= 0 && remaining > 0; remaining = deadline - now()) {
            wait(remaining);
        }

        return endpoint.probeStartedAt < 0 && endpoint.health != Health.DOWN;
    }

    /** Reports whether the search has another candidate that is not known to be down. */
    synchronized boolean hasAlternative(Search search, Endpoint endpoint) {
        startDueProbes(search);
        return endpoints.values()
            .stream()
            .anyMatch(other -> other != endpoint && other.health != Health.DOWN && isCandidate(search, other));
    }

    synchronized boolean isNode(Endpoint endpoint) {
        return endpoint.isNode();
    }
}
