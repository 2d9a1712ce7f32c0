package org.hutong.client;

import static java.util.Collections.singletonMap;
import static org.hutong.client.Check.equal;
import static org.hutong.client.Check.fails;

import com.sun.net.httpserver.HttpHandler;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.hutong.client.Verdict.Result;

/** Tests discovery and failover against fake servers, without a real node. */
final class NearestTest {
    private static final String HERE = "330100";
    private static final String FAR = "330200";
    private static final int SHORT_TIMEOUT = 100;
    private static final int LONG_TIMEOUT = 60_000; // never reached, so results do not depend on machine speed
    private static final List<HutongClient> CLIENTS = new ArrayList<>();

    public static void main(String[] args) {
        try {
            choice(); // first, because it allows time for a JVM that is still loading
            freshness();
            failover();
            repetition();
            discovery();
            allowlist();
            closing();
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }

        System.exit(0); // the fake servers have non-daemon threads
    }

    private static Site node(String region) throws IOException {
        return new Site(false, region, true);
    }

    private static Site mirror(String region) throws IOException {
        return new Site(true, region, true);
    }

    private static HutongClient open(String addresses, String token, String region, String discover, int probeTimeout) {
        HutongClient client = new HutongClient(new EndpointPool(addresses, region, discover, probeTimeout), token);
        CLIENTS.add(client);
        return client;
    }

    private static HutongClient open(String token, String region, int probeTimeout, Site... sites) {
        return open(
            Arrays.stream(sites).map(s -> s.url).collect(Collectors.joining(",")), token, region, null, probeTimeout);
    }

    private static boolean succeeds(Callable<?> call) throws Exception {
        try {
            return call.call() != null;
        } catch (IOException e) {
            return false;
        }
    }

    private static void failover() throws Exception {
        List<Consumer<Site>> failures = new ArrayList<>(Arrays.asList(Site::kill, s -> s.hung = true));
        for (HttpHandler h : Arrays.asList(
                Site.RESETS,
                Site.LOSES,
                Site.refuses(503, "not-ready"),
                Site.refuses(421, "node-only"),
                Site.refuses(403, "forbidden"),
                Site.says(404, "<html>"),
                Site.says(200, "{\"result\":\"fail\"}"),
                Site.says(200, "{\"result\":\"valid\",\"reasons\":1}"),
                Site.undecided("stale-data"),
                Site.undecided("verifier-not-ready"))) {
            failures.add(s -> s.does(h));
        }

        for (Consumer<Site> fail : failures) {
            Site[] sites = {mirror(HERE), mirror(HERE), mirror(FAR)};
            HutongClient running = open(null, HERE, SHORT_TIMEOUT, sites);
            running.verify("x");
            fail.accept(sites[0]);
            fail.accept(sites[1]);
            equal("failure " + failures.indexOf(fail), running.verify("x").result(), Result.VALID);
            equal(
                "failure " + failures.indexOf(fail) + " at the start",
                open(null, null, SHORT_TIMEOUT, sites).verify("x").result(),
                Result.VALID);
        }
    }

    private static void choice() throws Exception {
        Site far = node(FAR);
        Site city = mirror(HERE);
        open(null, "330106", LONG_TIMEOUT, far, new Site(true, "330106", false), city).verify("x");
        equal("the fresh address in the city", city.calls.get(), 1);
        Site decided = node(HERE).does(Site.undecided("issuer-not-enrolled"));
        equal(
            "a final verdict", open(null, HERE, LONG_TIMEOUT, decided, far).verify("x").result(), Result.INDETERMINATE);
        Site old = node(HERE).does(Site.undecided("stale-data"));
        equal(
            "stale everywhere",
            open(null, HERE, LONG_TIMEOUT, old, node(FAR).does(Site.RESETS)).verify("x").result(),
            Result.INDETERMINATE);

        HutongClient client = open(null, HERE, SHORT_TIMEOUT / 2, city, far);
        city.hung = true;
        client.verify("x");
        city.hung = false;
        city.calls.set(0);
        for (long end = EndpointPool.now() + 60_000; city.calls.get() == 0 && EndpointPool.now() < end;) {
            client.verify("x");
        }

        equal("a recovered address is used again", city.calls.get() > 0, true);
    }

    private static void freshness() throws Exception {
        Site mirror = mirror(HERE);
        Site node = node(FAR).does(Site.says(200, "{\"result\":\"invalid\"}"));
        HutongClient running = open(null, null, LONG_TIMEOUT, mirror, node);
        equal("a fresh mirror", running.verify("x").result(), Result.VALID);
        mirror.does(Site.notFresh("valid"));
        for (HutongClient client : Arrays.asList(open(null, null, LONG_TIMEOUT, mirror, node), running, running)) {
            equal("past a mirror that is not fresh", client.verify("x").result(), Result.INVALID);
        }

        equal("calls of that mirror", mirror.calls.get(), 3);
        equal("probes", mirror.probes.get() + node.probes.get(), 0);
        Site knowing = node(FAR).does(Site.notFresh("invalid"));
        equal("none is fresh", open(null, null, LONG_TIMEOUT, knowing, mirror).verify("x").result(), Result.INVALID);
        equal(
            "a fresh one lags",
            open(null, null, LONG_TIMEOUT, knowing, node(FAR)).verify("x").result(),
            Result.INVALID);
    }

    private interface Call {
        Object on(HutongClient client) throws IOException;
    }

    /**
     * Every public method needs a row: whether it reaches a mirror without a token, and whether it
     * is repeated after a lost response.
     */
    private static void repetition() throws Exception {
        Map<String, String> live = singletonMap("purpose", "p");
        Object[][] rows = {
            {"verify", true, true, (Call) c -> c.verify("x")},
            {"verify", false, true, (Call) c -> c.verify(new byte[1], singletonMap("index", "1"))},
            {"verify", false, false, (Call) c -> c.verify(new byte[1], live)},
            {"status", true, true, (Call) c -> c.status("330000", "h")},
            {"statusByIdentifier", false, true, (Call) c -> c.statusByIdentifier("330000", "i")},
            {"push", false, true, (Call) c -> c.push(new byte[1])},
            {"push", false, true, (Call) c -> c.push("a", "k", Collections.emptyList())},
            {"feed", false, true, (Call) c -> c.feed("330000", null, 0)},
        };

        TreeSet<String> unclassified = Arrays.stream(HutongClient.class.getMethods())
            .filter(m -> m.getDeclaringClass() == HutongClient.class)
            .map(Method::getName)
            .collect(Collectors.toCollection(TreeSet::new));
        for (Object[] row : rows) {
            unclassified.remove(row[0]);
            for (String token : new String[] {null, "token"}) {
                Site[] sites = {mirror(HERE).does(Site.LOSES), node("330101").does(Site.LOSES), node(FAR)};
                equal(
                    row[0] + " is repeated",
                    succeeds(() -> ((Call) row[3]).on(open(token, HERE, LONG_TIMEOUT, sites))),
                    row[2]);
                equal(
                    row[0] + " reaches a mirror with " + token,
                    sites[0].calls.get() > 0,
                    token == null && (Boolean) row[1]);
            }
        }

        equal("unclassified methods", unclassified.toString(), "[close]");

        Site only = node(HERE).does(Site.LOSES);
        succeeds(() -> open("token", null, LONG_TIMEOUT, only).verify(new byte[1], live));
        equal("copies of a live code whose response is lost", only.calls.get(), 1);
        Site leaderless = node(HERE).does(Site.refuses(503, "no-leader"));
        equal(
            "an unspent code",
            open("token", HERE, LONG_TIMEOUT, leaderless, node(FAR)).verify(new byte[1], live).result(),
            Result.VALID);
        Site gateway = node(HERE).does(Site.says(404, "<html>"));
        equal(
            "a write past a gateway's page",
            open("token", HERE, LONG_TIMEOUT, gateway, node(FAR)).push(new byte[1]).number("position"),
            7L);
        HutongClient doubting = open(
            "token",
            HERE,
            LONG_TIMEOUT,
            node(HERE).does(Site.RESETS),
            node(FAR).does(Site.refuses(401, "unauthorized")));
        fails("a refusal after an unknown outcome", IOException.class, () -> doubting.push(new byte[1]));
    }

    private static void discovery() throws Exception {
        Site node = node(FAR);
        Site mirror = mirror(HERE);
        Site seed =
            node(FAR).names(1, Site.entry(node.url, false, FAR), Site.entry(mirror.url, true, HERE)).does(Site.RESETS);
        open(seed.url, null, HERE, "127.0.0.0/8", LONG_TIMEOUT).verify("x");
        equal("the discovered mirror", mirror.calls.get(), 1);
        equal(
            "the discovered node",
            open(seed.url, "token", HERE, "127.0.0.1", LONG_TIMEOUT).push(new byte[1]).number("position"),
            7L);

        Site stranger = node(HERE);
        Object inside = Site.entry(stranger.url, false, HERE);
        Site redirecting = node(FAR).does(exchange -> {
            exchange.getResponseHeaders().set("Location", stranger.url);
            exchange.sendResponseHeaders(307, -1);
            exchange.close();
        });

        for (Site liar : Arrays.asList(
                node(FAR)
                    .names(1, Site.entry(stranger.url.replace("127.0.0.1", "localhost"), false, HERE))
                    .does(Site.RESETS),
                node(FAR).names(-1, inside).does(Site.RESETS),
                node(FAR).names(1, 5).does(Site.RESETS),
                redirecting)) {
            equal(
                "a verdict", succeeds(() -> open(liar.url, null, HERE, "127.0.0.1", LONG_TIMEOUT).verify("x")), false);
        }

        equal("requests to a stranger", stranger.probes.get() + stranger.calls.get(), 0);
        Site liar = node(FAR).names(1, inside);
        for (String address : Arrays.asList("mirror:" + liar.url, mirror(FAR).names(1, inside).url)) {
            fails(
                "a token by a mirror's list",
                IOException.class,
                () -> open(address, "token", HERE, "127.0.0.1", LONG_TIMEOUT).push(new byte[1]));
        }

        fails(
            "a token for the only address",
            IOException.class,
            () -> open("mirror:" + liar.url, "token", null, null, LONG_TIMEOUT).push(new byte[1]));
        equal("tokens for a liar", liar.calls.get() + stranger.calls.get(), 0);
    }

    private static void allowlist() {
        Allowlist allowlist = new Allowlist("ZJ.example, 10.33.0.0/16,fd00::1");
        for (String good : new String[] {
                "https://zj.example",
                "https://m1.zj.example:8101/hutong",
                "https://10.33.1.2:1",
                "https://[fd00::1]:1"}) {
            equal(good, allowlist.allows("https", good), true);
        }

        for (String bad : new String[] {
                "http://m1.zj.example",
                "https://evilzj.example",
                "https://zj.example.evil.example",
                "https://10.34.0.1",
                "https://zj.example@evil.example",
                "https://evil.example/.zj.example",
                "https://evil.example#.zj.example",
                "https://010.33.1.2",
                "https://evil.example\\.zj.example",
                "https://zj.example/a?b",
                "https://zj.example/a/../b",
                "https://zj.example\n",
                "https://10.33.1.2.evil.example",
                "https://[fd00::2]",
                "https://[a21::1]"}) {
            equal(bad, allowlist.allows("https", bad), false);
        }

        for (String bad : new String[] {"", "*.example", "0.1", "10.0.0.0/33"}) {
            fails("discover " + bad, IllegalArgumentException.class, () -> new Allowlist(bad));
        }

        fails("a downgrade", IllegalArgumentException.class, () -> new HutongClient("https://a,http://b", null));
    }

    private static void closing() throws Exception {
        Site hole = node(FAR);
        hole.hung = true;
        open(null, HERE, LONG_TIMEOUT, node(HERE), hole).verify("x");
        CLIENTS.forEach(HutongClient::close);
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (thread.getName().equals(Workers.THREAD_NAME)) {
                thread.join(1000); // it has left its pool, and is returning
                equal("a thread after close", thread.isAlive(), false);
            }
        }
    }
}
