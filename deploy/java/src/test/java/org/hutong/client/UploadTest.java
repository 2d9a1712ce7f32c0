package org.hutong.client;

import static org.hutong.client.Check.equal;
import static org.hutong.client.Check.fails;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.hutong.client.Verdict.Result;

/** Tests slow and stalled uploads against fake servers, without a real node. */
final class UploadTest {
    private static final String HERE = "330100";
    private static final int READ_TIMEOUT_MILLIS = 3000;

    public static void main(String[] args) {
        try {
            refusals();
            moving();
            stalled();
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }

        System.exit(0); // the fake servers have non-daemon threads
    }

    private static HutongClient open(String addresses) {
        EndpointPool pool = new EndpointPool(addresses, HERE, null, 200);
        pool.readTimeoutMillis = READ_TIMEOUT_MILLIS;
        return new HutongClient(pool, null);
    }

    private static void refusals() throws Exception {
        Site site = new Site(false, HERE, true).does(Site.refuses(408, "upload-stalled"));
        HutongClient client = new HutongClient(site.url, null);
        equal(
            "too large",
            fails("too large", ProblemException.class, () -> client.verify(new byte[HutongClient.MAX_FILE_BYTES + 1]))
                .code,
            "too-large");
        equal("requests for it", site.calls.get(), 0);
        ProblemException stalled = fails("408", ProblemException.class, () -> client.verify(new byte[1 << 20]));
        equal("408", stalled.code + " " + stalled.isTemporary(), "upload-stalled true");
    }

    /**
     * The upload takes at least twice the time limit, and meanwhile the first address answers no
     * probe.
     */
    private static void moving() throws Exception {
        Site first = new Site(false, HERE, true);
        Site second = new Site(false, "330200", true);
        HutongClient client = open(first.url + "," + second.url);
        for (long end = EndpointPool.now() + 60_000; first.calls.get() == 0 && EndpointPool.now() < end;) {
            client.verify("x");
        }

        second.calls.set(0);
        // A site has one thread.
        first.pauseMillis = 2 * READ_TIMEOUT_MILLIS / (HutongClient.MAX_FILE_BYTES / Exchange.CHUNK_BYTES) + 1;
        equal("two addresses", client.verify(new byte[HutongClient.MAX_FILE_BYTES]).result(), Result.VALID);
        equal("calls of the second", second.calls.get(), 0);
        equal("one address", open(first.url).verify(new byte[HutongClient.MAX_FILE_BYTES]).result(), Result.VALID);
    }

    /** Takes up to a minute, which is how long the client waits for socket buffers to drain. */
    private static void stalled() throws Exception {
        try (ServerSocket deaf = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            HutongClient client = open("http://127.0.0.1:" + deaf.getLocalPort());
            String error =
                fails("nobody reads", IOException.class, () -> client.verify(new byte[HutongClient.MAX_FILE_BYTES]))
                    .getMessage();
            equal(error, error.endsWith("has stalled"), true);
        }
    }
}
