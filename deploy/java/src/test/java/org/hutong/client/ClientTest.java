package org.hutong.client;

import static java.util.Collections.singletonList;
import static org.hutong.client.Check.equal;
import static org.hutong.client.Check.fails;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.hutong.client.StatusEvent.Status;
import org.hutong.client.Verdict.Result;

/**
 * Tests the client against the demo, without BouncyCastle. Arguments: node, another node of its
 * cluster, authority, documents.
 */
final class ClientTest {
    private static final String PROVINCE = "310000";
    private static final String HANDLE = "000102030405060708090a0b0c0d0e0f";

    public static void main(String[] args) throws Exception {
        json();
        busy();
        String token = System.getenv("HUTONG_TOKEN");
        HutongClient anonymous = new HutongClient(args[0], null);
        verify(anonymous, args[3]);
        equal(
            "no token",
            fails("no token", ProblemException.class, () -> anonymous.feed(PROVINCE, null, 0)).code,
            "unauthorized");
        pushAndFollow(new HutongClient(args[0], token), new HutongClient(args[1], token), args[2]);
    }

    private static void json() {
        String deep = String.join("", Collections.nCopies(100_000, "{\"a\":"));
        for (String bad : new String[] {
                "", "<html>", "{}x", "{\"a\":1,\"a\":2}", "{\"a\":1,}", "{\"a\":[1 2]}", "{\"a\":\"\\x\"}", deep}) {
            fails("malformed JSON", IllegalArgumentException.class, () -> Json.parse(bad));
        }

        String good = "{\"a\":[1,true,{}],\"b\":\"𠮷\\n\\u0022\"}";
        equal("escapes", Json.parse(good).text("b"), "𠮷\n\"");
        for (String bad : new String[] {"{\"a\":null,\"a\":1}", "{\"a\":01}", "{\"a\":1.}", "{\"a\":-}"}) {
            fails("malformed JSON", IllegalArgumentException.class, () -> Json.parse(bad));
        }

        String added = "\"added\":{\"a\":[null,-1.5e3],\"b\":null},\"Result\":\"valid\"";
        Verdict later = new Verdict(
            Json.parse("{" + added + ",\"result\":\"probable\",\"reasons\":[{" + added + ",\"code\":\"new\"}]}"));
        equal("an unknown result", later.result(), Verdict.Result.INDETERMINATE);
        equal("an unknown reason", later.reasons().get(0).text("code"), "new");
        Random random = new Random(1);
        for (int i = 0; i < 20_000; i++) {
            char[] text = good.toCharArray();
            text[random.nextInt(text.length)] = (char) random.nextInt(128);
            Json parsed;
            try {
                parsed = Json.parse(new String(text));
            } catch (IllegalArgumentException rejected) {
                continue;
            }

            equal("round trip", Json.parse(parsed.toString()).members, parsed.members);
        }
    }

    private static void busy() throws IOException {
        AtomicInteger calls = new AtomicInteger();
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            boolean accept =
                calls.incrementAndGet() == 3 && "k".equals(exchange.getRequestHeaders().getFirst("Idempotency-Key"));
            exchange.getResponseHeaders().set("Retry-After", "0");
            exchange.sendResponseHeaders(accept ? 200 : 503, 0);
            exchange.getResponseBody().write((accept ? "{\"position\":7}" : "{\"code\":\"busy\"}").getBytes("UTF-8"));
            exchange.close();
        });

        server.start();
        try {
            HutongClient node = new HutongClient("http://127.0.0.1:" + server.getAddress().getPort(), null);
            equal(
                "busy twice",
                node.push("a", "k", singletonList(StatusEvent.ofHandle(HANDLE, Status.REVOKED))).number("position"),
                7L);
            equal("always busy", fails("push", ProblemException.class, () -> node.push(new byte[1])).code, "busy");
            equal("attempts", calls.get(), 3 + 15);
        } finally {
            server.stop(0);
        }
    }

    private static void verify(HutongClient node, String documents) throws IOException {
        equal("a file", node.verify(Files.readAllBytes(Paths.get(documents, "sealed.ofd"))).result(), Result.VALID);
        byte[] photo = Files.readAllBytes(Paths.get(documents, "photo.jpg"));
        equal("a photo", node.verify(photo).result(), Result.VALID);
        equal(
            "before its issue",
            node.verify(photo, Collections.singletonMap("validAt", "2001-01-01T00:00:00Z")).result(),
            Result.INVALID);
        fails(
            "a blank holder",
            ProblemException.class,
            () -> node.verify(photo, Collections.singletonMap("holderName", "")));
        Verdict forged = node.verify(Files.readAllBytes(Paths.get(documents, "altered.ofd")));
        equal("a forgery", forged.result() + " " + forged.reasons().get(0).text("code"), "INVALID signature-invalid");
        equal("its cause", forged.reasons().get(0).text("en"), "A signed part of the file was altered or removed.");
        equal("a text", node.verify("不是证照").result(), Result.NOT_READ);
    }

    private static void pushAndFollow(HutongClient node, HutongClient other, String authority) throws Exception {
        FeedPage first = node.feed(PROVINCE, null, 0);
        equal("the first page resets and is current", first.requiresReset() && first.isCurrent(), true);
        FutureTask<FeedPage> poll = new FutureTask<>(() -> other.feed(PROVINCE, first.next(), 30));
        new Thread(poll).start();
        equal("a poll without changes", node.feed(PROVINCE, first.next(), 1).next(), first.next());

        String reason = "材料虚假";
        List<StatusEvent> revoke =
            singletonList(StatusEvent.ofHandle(HANDLE, Status.REVOKED).reason(reason).effective(Instant.now()));
        Json receipt = node.push(authority, "java-1", revoke);
        equal(
            "a repeated push", other.push(authority, "java-1", revoke).number("position"), receipt.number("position"));
        equal("another node accepts the cursor", poll.get().requiresReset(), false);
        equal("the change", poll.get().changes().get(0).text("reason"), reason);
        equal("the status", other.status(PROVINCE, HANDLE).objects("statuses").get(0).text("statusZh"), "吊销");

        StatusEvent lift = StatusEvent.ofHandle(HANDLE, Status.VALID);
        equal(
            "a reused key",
            fails("push", ProblemException.class, () -> node.push(authority, "java-1", singletonList(lift))).code,
            "key-reused");
        node.push(authority, "java-2", singletonList(lift));
        FeedPage page = other.feed(PROVINCE, poll.get().next(), 30);
        equal("a revocation is final", page.changes().get(0).text("status"), "revoked");
        node.push(
            authority, "java-3", singletonList(lift.corrects(receipt.number("position"), receipt.number("first"))));
        page = other.feed(PROVINCE, page.next(), 30);
        equal("a correction", page.changes().get(0).text("status"), "valid");

        StatusEvent pause = StatusEvent.ofIdentifier("verbatim:JAVA.1", Status.NOT_ACTIVE).reason("伪造\"材料\"");
        node.push(authority, "java-4", singletonList(pause));
        Json change = other.feed(PROVINCE, page.next(), 30).changes().get(0);
        equal("free text is dropped", change.text("reason"), null);
        String subject = change.text("subject");
        equal("by identifier", other.statusByIdentifier(PROVINCE, "verbatim:JAVA.1").text("subject"), subject);
    }
}
