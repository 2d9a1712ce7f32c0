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
import org.hutong.client.Address.Health;

/**
 * Knows a client's addresses and chooses among them, like the Go client. Only calls start probes,
 * so an idle client sends nothing.
 */
final class AddressBook {
    private static final String MIRROR = "mirror:";
    private static final int MAX_LEARNT = 64;
    private static final long LIST_MILLIS = Duration.ofHours(24).toMillis();
    // within one step the order of the addresses decides, so a client does not hop
    private static final int SAME_TRIP_MILLIS = 5;
    private static final int PROBE_LIMIT = 10; // these three are multiples of probeTimeout
    private static final int RECHECK_BAD = 10;
    private static final int RELIST = 60;
    private static final long EPOCH = System.nanoTime();

    /** What one call needs, and what it has tried. */
    static final class Search {
        final long start = now();
        final List<Address> tried = new ArrayList<>();
        boolean anywhere;
        boolean answered; // the call has a response, so it waits only briefly for addresses that were down
        boolean nodesNext; // a mirror lacked data
        // the call has a decision from an address that is not fresh, and another such address is no
        // better
        boolean onlyFresh;
    }

    final int probeTimeout; // milliseconds
    int readMillis = Exchange.READ_MILLIS; // only tests change it, before the first call
    final Workers workers = new Workers();
    private final String region;
    private final Fence fence;
    private final Map<String, Address> all = new LinkedHashMap<>(); // the given ones, then the learnt ones
    private final Address first;
    private final boolean single;
    private final boolean locates; // the client looks for the nearest address; otherwise it keeps the caller's order
    private boolean fromNode; // the source of the learnt addresses
    private long expires = -1; // of the learnt addresses

    AddressBook(String addresses, String region, String discover, int probeTimeout) {
        for (String part : addresses.split(",", -1)) {
            boolean mirror = part.trim().startsWith(MIRROR);
            String base = part.trim().substring(mirror ? MIRROR.length() : 0).replaceAll("/+$", "");
            if (!base.matches("https?://[^?#\\s]+")) {
                throw new IllegalArgumentException("want an address such as https://host:port");
            }

            all.computeIfAbsent(base, b -> new Address(b, true)).untrusted |= mirror;
        }

        if (all.values().stream().map(Address::scheme).distinct().count() > 1) {
            throw new IllegalArgumentException("want https in all addresses or in none");
        }

        if (region != null && !region.matches("\\d{6}")) {
            throw new IllegalArgumentException("region: want six digits such as 330100");
        }

        this.region = region;
        this.probeTimeout = probeTimeout;
        fence = new Fence(discover);
        first = all.values().iterator().next();
        single = all.size() == 1 && fence.isEmpty();
        locates = region != null || !fence.isEmpty();
    }

    /** Returns milliseconds that never go back. */
    static long now() {
        return (System.nanoTime() - EPOCH) / 1_000_000;
    }

    /** Returns the address if there is never a choice, and otherwise null. */
    Address only() {
        return single ? first : null;
    }

    /**
     * Returns the best address that s has not tried. If there is none by the deadline, it throws
     * the cause.
     */
    synchronized Address pick(Search s, long deadline) throws IOException, InterruptedException {
        survey(s);
        for (long entered = now(), now = entered; now < deadline; now = now()) {
            Address a = all.values().stream().filter(x -> offers(s, x)).min(order(s, now)).orElse(null);
            if (a == null) {
                boolean listOnItsWay = !s.onlyFresh && !fence.isEmpty() && expires < now
                    && all.values().stream().anyMatch(x -> x.probing >= 0);
                if (!listOnItsWay) {
                    throw new IOException("this call needs a node, and found only mirrors");
                }
            } else if (s.answered && a.health == Health.DOWN && now - entered > 2L * probeTimeout) {
                break;
            } else if (a.probing < 0 && usable(s, a)) {
                return a;
            } else if (a.probing < 0 && a.checked > s.start) {
                throw new IOException("no address can take the call: " + a.base + ": " + a.error, a.error);
            } else if (a.probing < 0) { // nothing works, so look again at what failed earlier
                all.values().stream().filter(x -> offers(s, x) && x.checked <= s.start).forEach(this::probe);
            }

            wait(probeTimeout / 2 + 1);
        }

        throw new IOException("no address has responded in time");
    }

    private boolean offers(Search s, Address a) {
        if (s.onlyFresh && a.health != Health.FRESH && (a.probing < 0 || now() - a.probing >= probeTimeout)) {
            return false;
        }

        return !s.tried.contains(a) && (s.anywhere || !a.isMirror());
    }

    private static boolean usable(Search s, Address a) {
        return a.health != Health.DOWN && (s.anywhere || a.isNode());
    }

    private Comparator<Address> order(Search s, long now) {
        return Comparator.comparing((Address a) -> rank(s, a, now))
            .thenComparing(a -> rank(s, a, now) == Health.DOWN && a.checked > s.start)
            .thenComparing(a -> s.nodesNext && a.isMirror())
            .thenComparing(a -> Address.distance(region, a.region))
            .thenComparing(a -> a.tripMillis / SAME_TRIP_MILLIS);
    }

    private Health rank(Search s, Address a, long now) {
        if (a.probing < 0) {
            return usable(s, a) ? a.health : Health.DOWN;
        }

        return a.health == Health.DOWN || now - a.probing >= probeTimeout / 2 ? Health.AWAITED : a.health;
    }

    /**
     * Forgets an expired list and starts the probes that are due. An address that has not been
     * tried needs one only if the client must know where it is, or whether it is a node. Whether it
     * is fresh comes with its response.
     */
    private void survey(Search s) {
        all.values().removeIf(a -> !a.given && expires < now());
        all.values()
            .stream()
            .filter(a -> a.due <= now() || a.checked < 0 && (locates || !s.anywhere))
            .forEach(this::probe);
    }

    /** Starts a probe, unless one is running. It carries nothing of the caller's. */
    private void probe(Address a) {
        if (a.probing >= 0) {
            return;
        }

        Request r = new Request("/v1/addresses", "self");
        r.limit = 1 << 20;
        try {
            Exchange exchange = new Exchange(a.base, r, PROBE_LIMIT * probeTimeout);
            workers.start(exchange, (list, error) -> probed(a, list, exchange.tripMillis, error));
            a.probing = now();
        } catch (IOException | IllegalArgumentException e) {
            set(a, Health.DOWN, new IOException(e));
        }
    }

    private synchronized void probed(Address a, Json list, long tripMillis, IOException error) {
        a.probing = -1;
        notifyAll();
        int status = error instanceof ProblemException ? ((ProblemException) error).status : 0;
        if (status == 429 && a.saysMirror != null && a.health != Health.DOWN) {
            set(a, a.health, null);
        } else if (error != null) {
            // 404: a gateway passes only some routes
            set(a, status == 429 || status == 404 ? Health.STALE : Health.DOWN, error);
        } else {
            try {
                Json self = list.object("self");
                a.saysMirror = !Boolean.FALSE.equals(self.members.get("mirror"));
                a.region = self.text("region") == null ? a.region : self.text("region");
                if (locates) {
                    // one slow probe does not make an address far
                    a.tripMillis = Math.min(tripMillis, a.tripMillis * 3 / 2 + 1);
                }

                set(a, self.flag("fresh") ? Health.FRESH : Health.STALE, null);
                learn(a, list);
            } catch (RuntimeException malformed) { // a member has the wrong type
                set(a, Health.DOWN, new IOException("the address list is malformed", malformed));
            }
        }
    }

    /**
     * A list gives no address more trust than its source has, and only the caller's own addresses
     * are sources.
     */
    private void learn(Address source, Json list) {
        long lifetime = list.text("expires") == null
            ? 0
            : Duration.between(Instant.now(), Instant.parse(list.text("expires"))).toMillis();
        if (!source.given || lifetime <= 0 || !source.isNode() && fromNode && expires > now()) {
            return;
        }

        List<Json> named = list.objects("addresses");
        named.removeIf(n -> !fence.admits(source.scheme(), n.text("url")));
        Collections.shuffle(named); // equal addresses share the clients
        named.sort(Comparator.comparing((Json n) -> n.flag("mirror"))
            .thenComparing(n -> Address.distance(region, n.text("region"))));
        List<Address> learnt = new ArrayList<>();
        for (Json n : named.subList(0, Math.min(named.size(), MAX_LEARNT))) {
            Address a = all.computeIfAbsent(n.text("url"), url -> new Address(url, false));
            if (!a.given) {
                a.untrusted = !source.isNode() || !Boolean.FALSE.equals(n.members.get("mirror"));
                a.region = n.text("region");
                learnt.add(a);
            }
        }

        all.values().removeIf(a -> !a.given && !learnt.contains(a));
        fromNode = source.isNode();
        expires = now() + Math.min(lifetime, LIST_MILLIS);
    }

    synchronized void set(Address a, Health health, IOException error) {
        a.health = health;
        a.error = error;
        a.checked = now();
        if (health != Health.FRESH) {
            a.due = a.checked + (long) probeTimeout * RECHECK_BAD;
        } else {
            a.due = a.given && !fence.isEmpty() ? a.checked + (long) probeTimeout * RELIST : Long.MAX_VALUE;
        }
    }

    /**
     * Has the next choice probe all addresses, because what has silenced one may have silenced
     * others.
     */
    synchronized void doubtAll() {
        all.values().stream().filter(a -> a.checked < 0 || now() - a.checked > probeTimeout).forEach(a -> a.due = 0);
    }

    /** Reports whether a answers a probe within limit milliseconds. A recent answer counts. */
    synchronized boolean responds(Address a, long limit) throws InterruptedException {
        long end = now() + limit;
        if (a.checked < 0 || now() - a.checked >= limit || a.health == Health.DOWN) {
            probe(a);
        }

        for (long left = limit; a.probing >= 0 && left > 0; left = end - now()) {
            wait(left);
        }

        return a.probing < 0 && a.health != Health.DOWN;
    }

    /** Reports whether s has an address besides a that is not known to be down. */
    synchronized boolean hasOther(Search s, Address a) {
        survey(s);
        return all.values().stream().anyMatch(o -> o != a && o.health != Health.DOWN && offers(s, o));
    }

    synchronized boolean isNode(Address a) {
        return a.isNode();
    }
}
