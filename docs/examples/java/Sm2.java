import java.math.BigInteger;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.HexFormat;
import org.bouncycastle.asn1.gm.GMNamedCurves;
import org.bouncycastle.asn1.x9.X9ECParameters;
import org.bouncycastle.crypto.CryptoException;
import org.bouncycastle.crypto.digests.SM3Digest;
import org.bouncycastle.crypto.params.ECDomainParameters;
import org.bouncycastle.crypto.params.ECPrivateKeyParameters;
import org.bouncycastle.crypto.params.ECPublicKeyParameters;
import org.bouncycastle.crypto.signers.DSAEncoding;
import org.bouncycastle.crypto.signers.PlainDSAEncoding;
import org.bouncycastle.crypto.signers.SM2Signer;
import org.bouncycastle.crypto.signers.StandardDSAEncoding;

/**
 * SM2 signatures with SM3 (GB/T 32918.2, GB/T 32905) by BouncyCastle, whose default user id is the
 * one that Hutong uses.
 */
final class Sm2 {
    /** r and s as a DER sequence, as envelopes carry them. */
    static final DSAEncoding DER = StandardDSAEncoding.INSTANCE;
    /** r and s of 32 bytes each, as COSE carries them. */
    static final DSAEncoding RAW = PlainDSAEncoding.INSTANCE;

    private static final X9ECParameters CURVE = GMNamedCurves.getByName("sm2p256v1");
    private static final ECDomainParameters DOMAIN =
        new ECDomainParameters(CURVE.getCurve(), CURVE.getG(), CURVE.getN(), CURVE.getH());
    /** The bytes before the point in the canonical SubjectPublicKeyInfo. */
    private static final byte[] SPKI = HexFormat.of().parseHex("3059301306072a8648ce3d020106082a811ccf5501822d034200");

    private Sm2() {}

    static byte[] sm3(byte[]... parts) {
        SM3Digest digest = new SM3Digest();
        for (byte[] part : parts) {
            digest.update(part, 0, part.length);
        }

        byte[] sum = new byte[32];
        digest.doFinal(sum, 0);
        return sum;
    }

    /** Generates a private key, which is a number from 1 to n - 2. */
    static BigInteger newKey() {
        BigInteger key;
        do {
            key = new BigInteger(256, new SecureRandom());
        } while (key.signum() == 0 || key.compareTo(DOMAIN.getN().subtract(BigInteger.TWO)) > 0);

        return key;
    }

    /** Returns the public key as a 91-byte SubjectPublicKeyInfo. Its SM3 digest is the key ID. */
    static byte[] publicKey(BigInteger key) {
        return Bytes.join(SPKI, DOMAIN.getG().multiply(key).normalize().getEncoded(false));
    }

    static byte[] sign(BigInteger key, byte[] message, DSAEncoding encoding) {
        SM2Signer signer = new SM2Signer(encoding);
        signer.init(true, new ECPrivateKeyParameters(key, DOMAIN));
        signer.update(message, 0, message.length);
        try {
            return signer.generateSignature();
        } catch (CryptoException e) {
            throw new IllegalStateException(e);
        }
    }

    static boolean verify(byte[] publicKey, byte[] message, byte[] signature, DSAEncoding encoding) {
        if (publicKey.length != 91 || !Arrays.equals(publicKey, 0, SPKI.length, SPKI, 0, SPKI.length)) {
            return false;
        }

        SM2Signer signer = new SM2Signer(encoding);
        byte[] point = Arrays.copyOfRange(publicKey, SPKI.length, publicKey.length);
        signer.init(false, new ECPublicKeyParameters(CURVE.getCurve().decodePoint(point), DOMAIN));
        signer.update(message, 0, message.length);
        return signer.verifySignature(signature);
    }
}
