package org.hutong.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.hutong.client.Check.equal;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.util.Base64;
import java.util.regex.Pattern;

/**
 * Plays the golden exchanges on standard input like an existing platform, with Java's default
 * headers. Argument: node.
 */
final class SharingTest {
    public static void main(String[] args) throws IOException {
        String[] lines = new String(Exchange.readAll(System.in, Integer.MAX_VALUE), UTF_8).split("\n");
        for (int i = 0; i < lines.length; i += 2) {
            String[] request = lines[i].split(" ", 2);
            String got = new String(send(args[0] + request[0], request[1]), UTF_8).trim();
            if (!got.matches(Pattern.quote(lines[i + 1]).replace("…", "\\E[^\"]*\\Q"))) {
                throw new AssertionError(request[0] + ": got " + got + ", want " + lines[i + 1]);
            }

            if (got.contains("\"content\"")) {
                String content = Json.parse(got).object("data").text("content");
                byte[] file = content.startsWith("http:") ? send(content, null) : Base64.getDecoder().decode(content);
                Verdict v = new HutongClient(args[0], null).verify(file);
                equal(
                    request[0] + " gives a valid copy",
                    v.result() == Verdict.Result.VALID && v.object("credential").object("copy") != null,
                    true);
            }
        }
    }

    private static byte[] send(String url, String body) throws IOException {
        HttpURLConnection c = (HttpURLConnection) URI.create(url).toURL().openConnection();
        if (body != null) {
            c.setDoOutput(true);
            c.getOutputStream().write(body.getBytes(UTF_8));
        }

        return Exchange.readAll(c.getInputStream(), Integer.MAX_VALUE);
    }
}
