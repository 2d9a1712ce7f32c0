package org.hutong.client;

import static org.hutong.client.Check.equal;
import static org.hutong.client.Check.fails;

import java.math.BigInteger;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.Security;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import org.bouncycastle.jce.ECNamedCurveTable;
import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.bouncycastle.jce.spec.ECParameterSpec;
import org.bouncycastle.jce.spec.ECPrivateKeySpec;
import org.bouncycastle.jce.spec.ECPublicKeySpec;
import org.hutong.client.StatusEvent.Status;

/**
 * Pushes signed batches into an empty log. Arguments: node, authority, a throwaway status key in
 * hexadecimal.
 */
final class SignerTest {
    public static void main(String[] args) throws Exception {
        byte[] padded = new byte[64];
        padded[31] = 1;
        padded[63] = -1;
        equal(
            "short r and s",
            Arrays.equals(BatchSigner.derToRaw(new byte[] {0x30, 7, 2, 1, 1, 2, 2, 0, -1}), padded),
            true);

        Security.addProvider(new BouncyCastleProvider());
        HutongClient node = new HutongClient(args[0], System.getenv("HUTONG_TOKEN"));
        BatchSigner signer = new BatchSigner("310000", args[1], key(new BigInteger(args[2], 16)));
        String handle = "000102030405060708090a0b0c0d0e0f";
        String successor = BatchSigner.subjectOfHandle("101112131415161718191a1b1c1d1e1f");
        List<StatusEvent> events = Arrays.asList(
            StatusEvent.ofHandle(handle, Status.SUPERSEDED)
                .reason("换证")
                .sourceStatusCode("unlisted")
                .successor("310000", successor),
            StatusEvent.ofSubject(successor, Status.VALID)
                .expires(Instant.parse("2200-01-01T00:00:00Z")));
        byte[] batch = signer.sign(1, events);
        equal("a repeated batch", node.push(batch).number("position"), node.push(batch).number("position"));
        equal("the status", node.status("310000", handle).objects("statuses").get(0).text("status"), "superseded");
        equal("a gap", fails("a gap", ProblemException.class, () -> node.push(signer.sign(7, events))).expected, 2L);
        node.push(signer.sign(2, Arrays.asList(StatusEvent.ofHandle(handle, Status.VALID).corrects(0, 0))));
        equal("a correction", node.status("310000", handle).objects("statuses").get(0).text("status"), "valid");
    }

    private static KeyPair key(BigInteger secret) throws Exception {
        ECParameterSpec curve = ECNamedCurveTable.getParameterSpec("sm2p256v1");
        KeyFactory keys = KeyFactory.getInstance("EC", "BC");
        return new KeyPair(
            keys.generatePublic(new ECPublicKeySpec(curve.getG().multiply(secret), curve)),
            keys.generatePrivate(new ECPrivateKeySpec(secret, curve)));
    }
}
