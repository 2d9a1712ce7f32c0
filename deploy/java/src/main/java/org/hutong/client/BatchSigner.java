package org.hutong.client;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.MessageDigest;
import java.security.Signature;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * Signs status batches with an authority's own status key (docs/spec.md). It is safe for concurrent
 * use.
 *
 * <p>Only this class needs a registered security provider with SM3 and SM3withSM2, such as
 * BouncyCastle.
 */
public final class BatchSigner {
    private static final String MEDIA_TYPE = "application/vnd.hutong.status-batch+cbor";
    private static final int SM2_WITH_SM3 = -70001;
    private static final int COSE_SIGN1 = 18;

    private final String province;
    private final String authority;
    private final KeyPair key;

    /**
     * Creates a signer for an authority, which is identified by its unified social credit code
     * (统一社会信用代码). The key must be on the named curve sm2p256v1 and must appear in the province's
     * trust list.
     */
    public BatchSigner(String province, String authority, KeyPair key) {
        this.province = province;
        this.authority = authority;
        this.key = key;
    }

    /** Returns the subject that the log and the feed use for a handle. Both are hexadecimal. */
    public static String subjectOfHandle(String handle) throws GeneralSecurityException {
        MessageDigest sm3 = MessageDigest.getInstance("SM3");
        sm3.update("hutong/handle/v1\0".getBytes(US_ASCII));
        return String.format("%064x", new BigInteger(1, sm3.digest(decodeHex(handle, 16))));
    }

    /**
     * Signs a batch of 1 to 4,096 events. Batch numbers start at 1 and increase by one. Store the
     * result before you send it, because a retry must send the same bytes.
     */
    public byte[] sign(long number, List<StatusEvent> events) throws GeneralSecurityException {
        long now = Instant.now().getEpochSecond();
        List<Object> encoded = new ArrayList<>();
        for (StatusEvent event : events) {
            encoded.add(encode(event, now));
        }

        byte[] payload =
            Cbor.encode(Json.map(1, 1, 2, province, 3, authority, 4, number, 5, now, 6, false, 7, encoded));
        byte[] keyId = MessageDigest.getInstance("SM3").digest(key.getPublic().getEncoded());
        byte[] header = Cbor.encode(Json.map(1, SM2_WITH_SM3, 4, keyId, 16, MEDIA_TYPE));
        Signature sm2 = Signature.getInstance("SM3withSM2");
        sm2.initSign(key.getPrivate());
        sm2.update(Cbor.encode(Arrays.asList("Signature1", header, MEDIA_TYPE.getBytes(US_ASCII), payload)));
        return Cbor.encodeTagged(COSE_SIGN1, Arrays.asList(header, Json.map(), payload, derToRaw(sm2.sign())));
    }

    private static Map<Object, Object> encode(StatusEvent e, long now) throws GeneralSecurityException {
        if (e.idMember.equals("identifier")) {
            throw new IllegalArgumentException(
                "cannot sign an event that uses an identifier; use a handle, or the subject from statusByIdentifier");
        }

        String subject = e.idMember.equals("handle") ? subjectOfHandle(e.credentialId) : e.credentialId;
        return Json.map(
            1, 1,
            2, decodeHex(subject, 32),
            3, e.status.number,
            4, e.effective == null ? now : e.effective.getEpochSecond(),
            5, e.expires == null ? null : e.expires.getEpochSecond(),
            6, e.reason,
            7, e.sourceStatusCode,
            9, encodeLink(e.successor),
            10, e.corrects == null ? null : new ArrayList<>(e.corrects.values()));
    }

    private static List<Object> encodeLink(Map<Object, Object> link) {
        return link == null ? null : Arrays.asList(link.get("province"), decodeHex((String) link.get("subject"), 32));
    }

    /** Converts DER SEQUENCE {r, s} to two numbers of 32 bytes each. */
    static byte[] derToRaw(byte[] der) {
        byte[] raw = new byte[64];
        for (int offset = 2, end = 32; end <= 64; end += 32) {
            int length = Math.min(der[offset + 1], 32);
            offset += 2 + der[offset + 1];
            System.arraycopy(der, offset - length, raw, end - length, length);
        }

        return raw;
    }

    private static byte[] decodeHex(String text, int size) {
        if (text.length() != 2 * size || !text.matches("[0-9a-fA-F]*")) {
            throw new IllegalArgumentException(
                "invalid handle or subject: expected " + 2 * size + " hexadecimal digits");
        }

        byte[] bytes = new byte[size];
        for (int i = 0; i < size; i++) {
            bytes[i] = (byte) Integer.parseInt(text.substring(2 * i, 2 * i + 2), 16);
        }

        return bytes;
    }
}
