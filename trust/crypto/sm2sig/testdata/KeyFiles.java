import java.io.FileReader;
import java.io.FileWriter;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.security.PrivateKey;
import java.security.Security;
import java.security.Signature;

import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.PKCS8Generator;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.openssl.jcajce.JcaPEMWriter;
import org.bouncycastle.openssl.jcajce.JcaPKCS8Generator;
import org.bouncycastle.openssl.jcajce.JceOpenSSLPKCS8DecryptorProviderBuilder;
import org.bouncycastle.openssl.jcajce.JceOpenSSLPKCS8EncryptorBuilder;
import org.bouncycastle.pkcs.PKCS8EncryptedPrivateKeyInfo;
import org.bouncycastle.pkcs.jcajce.JcePKCSPBEInputDecryptorProviderBuilder;

/**
 * Opens ours.pem with both of BouncyCastle's decryptors, signs the byte 1, and writes the key again
 * in two forms.
 */
public class KeyFiles {
    public static void main(String[] args) throws Exception {
        Security.addProvider(new BouncyCastleProvider());
        char[] passphrase = Files.readString(Paths.get("passphrase")).toCharArray();
        PKCS8EncryptedPrivateKeyInfo file =
            (PKCS8EncryptedPrivateKeyInfo) new PEMParser(new FileReader("ours.pem")).readObject();
        file.decryptPrivateKeyInfo(new JcePKCSPBEInputDecryptorProviderBuilder().setProvider("BC").build(passphrase));
        PrivateKey key = new JcaPEMKeyConverter().setProvider("BC").getPrivateKey(file.decryptPrivateKeyInfo(
            new JceOpenSSLPKCS8DecryptorProviderBuilder().setProvider("BC").build(passphrase)));

        Signature signer = Signature.getInstance("SM3withSM2", "BC");
        signer.initSign(key);
        signer.update((byte) 1);
        Files.write(Paths.get("signature"), signer.sign());

        write("sha256.pem", key, encryptor().setPRF(PKCS8Generator.PRF_HMACSHA256).setPassword(passphrase));
        write("default.pem", key, encryptor().setPassword("secret".toCharArray()));
    }

    static JceOpenSSLPKCS8EncryptorBuilder encryptor() {
        return new JceOpenSSLPKCS8EncryptorBuilder(PKCS8Generator.AES_256_CBC).setProvider("BC");
    }

    static void write(String name, PrivateKey key, JceOpenSSLPKCS8EncryptorBuilder encryptor) throws Exception {
        try (JcaPEMWriter out = new JcaPEMWriter(new FileWriter(name))) {
            out.writeObject(new JcaPKCS8Generator(key, encryptor.build()));
        }
    }
}
